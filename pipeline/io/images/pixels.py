"""Scales and rounds pictures."""

import cv2
import numpy as np
from jaxtyping import UInt8

Picture = UInt8[np.ndarray, "_ _ 3"]


def fitting_size(size: tuple[int, ...], longest: int) -> tuple[int, int]:
    """Shrinks width and height until none is above `longest`."""
    scale = min(1, longest / max(size))
    return max(16, round(size[0] * scale)), max(16, round(size[1] * scale))


def resized(image: np.ndarray, size: tuple[int, ...]) -> np.ndarray:
    """`size`: width and height."""
    if image.shape[1::-1] == size:
        return image.reshape(image.shape[:2]) if image.shape[2:] == (1,) else image  # as OpenCV would
    return cv2.resize(image, size, interpolation=cv2.INTER_AREA if size[0] < image.shape[1] else cv2.INTER_LINEAR)


def as_levels(values: np.ndarray) -> np.ndarray:
    return cv2.convertScaleAbs(np.maximum(values, 0))  # it rounds, and ends at 255
