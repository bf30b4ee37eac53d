"""Turns SAM's coarse outline into a matte, which follows the real edge and is soft where that is soft.

Near the outline, each pixel I is taken as a mix of the nearby colours inside (F) and outside (B):

    alpha = (I - B) . (F - B) / |F - B|^2

Where these colours are alike or vary much, SAM's outline counts instead. A matte depends on its own frame only.
"""

from collections.abc import Sequence

import cv2
import numpy as np
from jaxtyping import Bool, Float

from pipeline.io.images.pixels import Picture
from pipeline.vision.boxes import Box
from pipeline.vision.masks import Mask
from vid2vid_apps.shared.tracking.coarse_mask import CoarseMask

SPECK = 0.01
"""A component or a hole is a speck if it has less than this share of the object's area."""
BAND = 0.7
"""How far the edge may be from SAM's outline, in cells of its logits."""
WIDEST_BAND = 0.006
"""The same at most, as a share of the frame's longer side."""
REACH = 1.2
"""In bands: the standard deviation of the area whose colours count as nearby."""
NOISE = 100.0
"""In levels squared: colours that differ by less than this are alike."""
VARIATION = 4.0
"""The colours count half if |F - B|^2 is this many times their variance."""
SHARP = 0.7
"""In pixels: the standard deviation of the blur of an edge that is in focus."""
PULL = 0.6
"""How far alpha is pulled to 0 and 1 at the two rims of the band. Without it, a textured background leaves a haze."""
GAIN = 1.2
"""Stretches alpha around 0.5, so that noise does not make the object transparent or its surroundings opaque."""


def matte(rgb: Picture, coarse: CoarseMask) -> Mask:
    result = np.zeros(rgb.shape[:2], np.uint8)
    pixels = coarse.pixels(rgb.shape)
    inner = Box.around_mask(pixels)
    if inner.width:
        cell = np.sqrt(coarse.window.size.prod() / coarse.logits.size)
        band = max(min(BAND * cell, WIDEST_BAND * max(rgb.shape)), 1.5)
        box = Box.around(inner.centre, inner.size + 8 * band, rgb.shape)
        result[box.slices] = 255 * _alpha(rgb[box.slices], pixels[box.slices], float(band)) + 0.5
    return result


def _alpha(rgb: Picture, pixels: Bool[np.ndarray, "h w"], band: float) -> Float[np.ndarray, "h w"]:
    """Returns the matte from 0 to 1. `band`: how many pixels the edge may be from the outline."""
    hard = pixels.astype(np.float32)
    outline = cv2.GaussianBlur(hard, (0, 0), max(SHARP, band / 4))
    soft = cv2.GaussianBlur(hard, (0, 0), band)  # 0 far outside, 0.5 on the outline, 1 far inside
    rows, columns = np.nonzero((soft > 0.02) & (soft < 0.98))
    if not len(rows):
        return outline
    inside, inside_variance = _local_colours(rgb, np.clip(soft - 0.5, 0, 1) ** 4, (rows, columns), band)
    outside, outside_variance = _local_colours(rgb, np.clip(0.5 - soft, 0, 1) ** 4, (rows, columns), band)
    difference = inside - outside
    contrast = np.einsum("nc,nc->n", difference, difference)
    mixed = np.einsum("nc,nc->n", rgb[rows, columns] - outside, difference) / (contrast + 1e-3)
    mixed = np.clip(0.5 + GAIN * (mixed - 0.5), 0, 1)
    trust = contrast / (contrast + VARIATION * (inside_variance + outside_variance) + NOISE)
    side = 2 * soft[rows, columns] - 1  # from -1 outside to 1 inside
    alpha = outline[rows, columns] + trust * (mixed - outline[rows, columns])
    outline[rows, columns] = np.clip(alpha + PULL * side**3, 0, 1)
    return outline


def _local_colours(
    rgb: Picture, weight: Float[np.ndarray, "h w"], at: tuple[np.ndarray, np.ndarray], band: float
) -> tuple[Float[np.ndarray, "n 3"], Float[np.ndarray, " n"]]:
    """Returns the weighted mean and variance of the colours around these rows and columns.

    They are smooth, so a coarse grid will do.
    """
    step = max(round(band / 2), 2)
    colours = np.ascontiguousarray(rgb[::step, ::step]).astype(np.float32)
    weight = weight[::step, ::step, None] + np.float32(1e-9)
    moments = np.dstack([colours, np.einsum("hwc,hwc->hw", colours, colours), np.ones_like(weight)]) * weight
    moments = cv2.GaussianBlur(moments, (0, 0), REACH * band / step)
    local = moments[at[0] // step, at[1] // step]
    mean = local[:, :3] / local[:, 4:]
    return mean, np.maximum(local[:, 3] / local[:, 4] - np.einsum("nc,nc->n", mean, mean), 0)


def without_specks(
    logits: Float[np.ndarray, "h w"], clicked: Sequence[tuple[float, float]] = ()
) -> Float[np.ndarray, "h w"]:
    """Removes tiny components and fills tiny holes, except at the clicked points.

    These are in fractions of the width and height.
    """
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
