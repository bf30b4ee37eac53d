"""Turns a picture and a matte into RGBA without a fringe of the old background."""

import cv2
import numpy as np
from jaxtyping import Float32

from pipeline.io.images.pixels import Picture, resized, round_to_uint8
from pipeline.vision.boxes import Box
from pipeline.vision.masks import Mask

EDGE_REACH = 0.006
"""As a share of the longer side. The colours of a soft edge are estimated from this far around it."""
BLEED = 4
"""In pixels. Colours go on this far beyond a cut-out, so that its edge stays clean when it is scaled or compressed."""


def as_rgba(rgb: np.ndarray, alpha: Mask) -> np.ndarray:
    """Returns a cut-out, whose colours are not multiplied by alpha.

    What has been cut away is black, so that nobody can bring it back.
    """
    rounded = round_to_uint8(rgb)
    edge = np.where((alpha > 0)[..., None], _with_own_colours(rounded, alpha), _bleeding(rounded, alpha))
    return np.dstack([np.where((alpha == 255)[..., None], rgb, edge), alpha])


def _bleeding(rgb: Picture, alpha: Mask) -> Picture:
    """Returns the mean colours of the cut-out up to BLEED pixels around it, and black elsewhere."""
    result, is_near = np.zeros_like(rgb), cv2.dilate(alpha, np.ones((2 * BLEED + 1,) * 2, np.uint8))
    if is_near.any():
        box = Box.around_mask(is_near).slices
        share = cv2.merge([alpha[box].astype(np.float32)] * 3)
        means = round_to_uint8(fast_blur(rgb[box] * share, BLEED) / (fast_blur(share, BLEED) + 1e-6))
        result[box] = means * (is_near[box][..., None] > 0)
    return result


def _with_own_colours(rgb: Picture, alpha: Mask) -> Picture:
    """Takes the old background out of soft edges, where it would show as a fringe on a new one.
    With the means around a pixel:

    own = inside + alpha * (rgb - alpha * inside - (1 - alpha) * outside)
    """
    result, is_soft = rgb.copy(), cv2.inRange(alpha, np.array(1), np.array(254))
    if is_soft.any():
        sigma = max(EDGE_REACH * max(alpha.shape), 1)
        box = Box.around_mask(is_soft, round(2 * sigma)).slices
        where = is_soft[box] > 0
        inside, outside = (mean_around(rgb[box], weight, sigma)[where] for weight in (alpha[box], ~alpha[box]))
        share = alpha[box][where][:, None] / np.float32(255)
        unexplained = rgb[box][where] - share * inside - (1 - share) * outside
        result[box][where] = round_to_uint8(inside + share * unexplained)
    return result


def mean_around(rgb: Picture, weight: Mask, sigma: float) -> Float32[np.ndarray, "h w 3"]:
    share = cv2.merge([weight + np.float32(0.01)] * 3)
    return fast_blur(rgb * share, sigma) / fast_blur(share, sigma)


def fast_blur(image: Float32[np.ndarray, "h w 3"], sigma: float) -> Float32[np.ndarray, "h w 3"]:
    """Returns a Gaussian blur, computed at a small size. That is faster, and the detail cannot be computed back."""
    size, scale = image.shape[1::-1], max(sigma / 2, 1)
    small = resized(image, tuple(max(round(side / scale), 1) for side in size))
    return resized(cv2.GaussianBlur(small, (0, 0), sigma / scale), size)
