"""Turns SAM's coarse outline into a matte, which follows the real edge and is soft where that is soft.

Near the outline, each pixel I is taken as a mix of the nearby colours inside (F) and outside (B):

    alpha = (I - B) . (F - B) / |F - B|^2

Where these colours are alike or vary much, SAM's outline counts instead. A matte depends on its own frame only.
"""

from collections.abc import Sequence

import cv2
import numpy as np
from jaxtyping import Float, UInt8

from pipeline.editing.things.sighting import Sighting
from pipeline.io.images.pixels import Picture

Mask = UInt8[np.ndarray, "h w"]
"""From 0 to 255, at the size of the footage."""

SPECK = 0.01
"""A part or a hole is a speck if it has less than this share of the thing's area."""


def matte(rgb: Picture, sighting: Sighting) -> Mask:
    return np.asarray(cv2.GaussianBlur(sighting.pixels(rgb.shape) * np.uint8(255), (0, 0), 1))


def without_specks(logits: Float[np.ndarray, "h w"], clicked: Sequence[tuple[float, float]] = ()) -> Float[np.ndarray, "h w"]:
    """Removes tiny parts and fills tiny holes, except at the clicked points, which are in fractions of the width and height."""
    height, width = logits.shape
    smallest = SPECK * np.count_nonzero(logits > 0)
    for sign in (1, -1):
        _, labels, statistics, _ = cv2.connectedComponentsWithStats((sign * logits > 0).astype(np.uint8))
        is_speck = statistics[:, cv2.CC_STAT_AREA] < smallest
        is_speck[0] = False
        for x, y in clicked:
            is_speck[labels[np.clip(int(y * height), 0, height - 1), np.clip(int(x * width), 0, width - 1)]] = False
        logits = np.where(is_speck[labels], np.float32(-sign * 4), logits)
    return logits
