"""The objects in a frame, and those that its labels alone give."""

from dataclasses import dataclass

import cv2
import numpy as np
from jaxtyping import UInt8, UInt16


@dataclass(frozen=True)
class DetectedObject:
    label: int
    """The label id of its class."""
    score: float
    """The confidence of the detector, from 0 to 1."""


@dataclass(frozen=True)
class Objects:
    """The objects in a frame."""

    instance: UInt16[np.ndarray, "h w"]
    """The number of the object at each pixel; 0 = none."""
    things: dict[int, DetectedObject]
    """Number in `instance` -> object."""
    linked: bool = False
    """Whether an object has the same number in all frames. If not, the stage tracks the objects."""


def components(label: UInt8[np.ndarray, "h w"], classes: list[int], min_pixels: int) -> Objects:
    """Returns an object for each connected region of one of these classes (label ids) with at least `min_pixels`."""
    instance = np.zeros(label.shape, np.uint16)
    things: dict[int, DetectedObject] = {}
    for class_ in classes:
        mask = (label == class_).view(np.uint8)
        left, top, width, height = cv2.boundingRect(mask)
        if not width:
            continue
        # OpenCV numbers regions by blocks of 2x2 pixels
        box = np.s_[top - top % 2 : top + height, left - left % 2 : left + width]
        count, regions, statistics, _ = cv2.connectedComponentsWithStats(mask[box], connectivity=8)
        large = [n for n in range(1, count) if statistics[n, cv2.CC_STAT_AREA] >= min_pixels]
        numbers = np.zeros(count, np.uint16)
        numbers[large] = np.arange(len(large)) + len(things) + 1
        instance[box] += numbers.take(regions)  # classes do not overlap
        things |= {int(numbers[n]): DetectedObject(class_, 1.0) for n in large}
    return Objects(instance, things)
