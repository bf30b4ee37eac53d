"""Masks, how they grow and shrink, and how they mix two pictures."""

import cv2
import numpy as np
from jaxtyping import Bool, Float32, UInt8

from pipeline.io.images.pixels import Picture, round_to_uint8

Mask = UInt8[np.ndarray, "_ _"]
"""255 inside, and 0 outside. One with soft edges is called a matte."""
Area = Bool[np.ndarray, "_ _"]
Weight = Float32[np.ndarray, "_ _"]
"""A number from 0 to 1 for each pixel."""
Colours = Float32[np.ndarray, "_ _ 3"]
"""RGB in levels of 255."""


def dilated(image: np.ndarray, radius: int) -> np.ndarray:
    return cv2.dilate(image, cv2.getStructuringElement(cv2.MORPH_ELLIPSE, (2 * radius + 1, 2 * radius + 1)))


def eroded(image: np.ndarray, radius: int) -> np.ndarray:
    return cv2.erode(image, cv2.getStructuringElement(cv2.MORPH_ELLIPSE, (2 * radius + 1, 2 * radius + 1)))


def grown(area: Area, pixels: int) -> Area:
    if pixels > 8:  # faster for large distances
        return distance_to(area) <= pixels
    return dilated(area.astype(np.uint8), pixels) > 0


def within_distance(mask: Mask, pixels: float) -> Mask:
    """Grows a mask by any fraction of a pixel. `grown` rounds differently, and stored results depend on that."""
    distance = cv2.distanceTransform((mask == 0).astype(np.uint8), cv2.DIST_L2, 3)
    return (distance <= pixels) * np.uint8(255)


def distance_to(area: Area) -> Float32[np.ndarray, "_ _"]:
    """Returns the distance of each pixel to the area. If that is empty, it is larger than any picture."""
    return np.minimum(cv2.distanceTransform((~area).astype(np.uint8), cv2.DIST_L2, 5), np.float32(1e4))


def deepest_point(mask: Mask) -> tuple[int, int]:
    """Returns x and y of the pixel that is furthest inside."""
    _, _, _, (x, y) = cv2.minMaxLoc(cv2.distanceTransform(np.pad(mask, 1), cv2.DIST_L2, 3))
    return x - 1, y - 1


def blend(below: Colours, above: Colours, opacity: Weight) -> Colours:
    return cv2.blendLinear(below, above, 1 - opacity, opacity)


def composited(below: Picture, above: np.ndarray, matte: Mask) -> Picture:
    """Blends two pictures of 8 bits by a matte."""
    return round_to_uint8(blend(below.astype(np.float32), above.astype(np.float32), matte / np.float32(255)))
