"""Labels large frames at a lower resolution: downscales the frames, and upscales their labels."""

import cv2
import numpy as np
from jaxtyping import UInt8

from pipeline.io.images.pixels import Picture, resized

SMOOTHING = 0.5
"""The standard deviation of the blur that removes steps from outlines, in pixels of the small labels.
With more, lines of one pixel would disappear."""


def limited_size(shape: tuple[int, ...], max_side: int | None) -> tuple[int, int]:
    """Returns the width and height of an image of this shape, with a shorter side of at most `max_side`."""
    height, width = shape[:2]
    scale = min(1, max_side / min(height, width)) if max_side else 1
    return round(width * scale), round(height * scale)


def limit_frame(rgb: Picture, max_side: int | None) -> Picture:
    return resized(rgb, limited_size(rgb.shape, max_side))


def upscale_labels(label: UInt8[np.ndarray, "h w"], shape: tuple[int, ...]) -> UInt8[np.ndarray, "height width"]:
    """Interpolates the mask of each class to this height and width, and gives each pixel the highest-scoring class."""
    if label.shape == shape:
        return label
    large, best = np.zeros(shape, np.uint8), np.zeros(shape, np.uint8)
    for class_id in np.unique(label):
        mask = cv2.GaussianBlur(np.uint8(255) * (label == class_id), (3, 3), SMOOTHING)
        score = cv2.resize(mask, shape[::-1], interpolation=cv2.INTER_CUBIC)
        np.copyto(large, class_id, where=score > best)
        np.maximum(best, score, out=best)
    return large
