"""Changes the pixels of one frame inside or outside a matte."""

import cv2
import numpy as np
from jaxtyping import Float32

from pipeline.apps.edit.grade import LUMA, LUT, NODES
from pipeline.io.images.pixels import Picture, as_levels, resized
from pipeline.vision.boxes import Box
from pipeline.vision.masks import Mask, composited

BLUR, BLUR_MARGIN = 1 / 6, 1 / 16
"""As shares of a thing's size, the root of its area: the Gaussian that hides it, and how far that reaches beyond its outline."""
LEAST_BLUR = 4.0
"""In pixels."""
BACKGROUND_BLUR = 0.015
"""As a share of the longer side: the Gaussian for everything but a thing."""
EDGE_REACH = 0.006
"""As a share of the longer side. The colours of a soft edge are estimated from this far around it."""
BLEED = 4
"""In pixels. Colours go on this far beyond a cut-out, so that its edge stays clean when it is scaled or compressed."""
DARKEST = 12.0
"""In levels of 255. It is added to the brightness of a thing, so that the noise of a black one is not magnified."""
HIGHLIGHTS = 0.7
"""The brightest parts of a coloured thing go this far towards white."""
SQUARES, SQUARE_GREYS = 48, (200, 150)
"""What is transparent shows a chessboard with this many squares along the longer side."""


def with_lut(rgb: Picture, lut: LUT, matte: Mask) -> Picture:
    result = rgb.copy()
    if matte.any():
        box = Box.of(matte).slices
        result[box] = composited(rgb[box], lut(rgb[box]), matte[box])
    return result


def tint(colour: str, usual: float) -> LUT:
    """Returns a LUT that gives a colour, #rrggbb, to pixels of the `usual` brightness, and keeps shadows and highlights."""
    target, brightness = np.frombuffer(bytes.fromhex(colour[1:]), np.uint8).astype(np.float32), (NODES @ LUMA)[..., None]
    shade = np.minimum((brightness + DARKEST) / (usual + DARKEST), 1)
    highlight = HIGHLIGHTS * np.maximum(brightness - usual, 0) / max(255 - usual, 1)
    return LUT((target * shade + (255 - target) * highlight).astype(np.float32))


def blurred_inside(rgb: Picture, matte: Mask, least_area: float, strength: float) -> Picture:
    """Hides a thing. The blur fades outside its outline, so nothing of it shows through. A half hidden thing counts as `least_area`."""
    result, size = rgb.copy(), max(cv2.countNonZero(matte), least_area) ** 0.5
    if matte.any():
        sigma, margin = strength * max(BLUR * size, LEAST_BLUR), blur_margin(size)
        box = Box.of(matte, round(2 * margin + sigma)).slices
        distance = cv2.distanceTransform((matte[box] == 0).astype(np.uint8), cv2.DIST_L2, 3)
        result[box] = composited(rgb[box], _smooth(rgb[box].astype(np.float32), sigma), as_levels(255 * (2 - distance / margin)))
    return result


def blur_margin(size: float) -> float:
    """Returns how many pixels beyond its outline a thing of this size is wholly blurred."""
    return max(BLUR_MARGIN * size, 2)


def blurred_outside(rgb: Picture, matte: Mask, strength: float) -> Picture:
    """The colours of the thing do not bleed into the background."""
    return composited(rgb, _mean_around(rgb, ~matte, strength * BACKGROUND_BLUR * max(matte.shape)), ~matte)


def as_rgba(rgb: np.ndarray, alpha: Mask) -> np.ndarray:
    """Returns a cut-out, whose colours are not multiplied by alpha. What has been cut away is black, so that nobody can bring it back."""
    rounded = as_levels(rgb)
    edge = np.where((alpha > 0)[..., None], _with_own_colours(rounded, alpha), _bleeding(rounded, alpha))
    return np.dstack([np.where((alpha == 255)[..., None], rgb, edge), alpha])


def _bleeding(rgb: Picture, alpha: Mask) -> Picture:
    """Returns the mean colours of the cut-out up to BLEED pixels around it, and black elsewhere."""
    result, is_near = np.zeros_like(rgb), cv2.dilate(alpha, np.ones((2 * BLEED + 1,) * 2, np.uint8))
    if is_near.any():
        box = Box.of(is_near).slices
        share = cv2.merge([alpha[box].astype(np.float32)] * 3)
        result[box] = as_levels(_smooth(rgb[box] * share, BLEED) / (_smooth(share, BLEED) + 1e-6)) * (is_near[box][..., None] > 0)
    return result


def _with_own_colours(rgb: Picture, alpha: Mask) -> Picture:
    """Takes the old background out of soft edges, where it would show as a fringe on a new one. With the means around a pixel:

    own = inside + alpha * (rgb - alpha * inside - (1 - alpha) * outside)
    """
    result, is_soft = rgb.copy(), cv2.inRange(alpha, np.array(1), np.array(254))
    if is_soft.any():
        sigma = max(EDGE_REACH * max(alpha.shape), 1)
        box = Box.of(is_soft, round(2 * sigma)).slices
        where = is_soft[box] > 0
        inside, outside = (_mean_around(rgb[box], weight, sigma)[where] for weight in (alpha[box], ~alpha[box]))
        share = alpha[box][where][:, None] / np.float32(255)
        result[box][where] = as_levels(inside + share * (rgb[box][where] - share * inside - (1 - share) * outside))
    return result


def _mean_around(rgb: Picture, weight: Mask, sigma: float) -> Float32[np.ndarray, "h w 3"]:
    share = cv2.merge([weight + np.float32(0.01)] * 3)
    return _smooth(rgb * share, sigma) / _smooth(share, sigma)


def _smooth(image: Float32[np.ndarray, "h w 3"], sigma: float) -> Float32[np.ndarray, "h w 3"]:
    """A Gaussian blur, computed at a small size. That is faster, and the detail cannot be computed back."""
    size, scale = image.shape[1::-1], max(sigma / 2, 1)
    small = resized(image, tuple(max(round(side / scale), 1) for side in size))
    return resized(cv2.GaussianBlur(small, (0, 0), sigma / scale), size)


def on_chessboard(rgba: np.ndarray) -> Picture:
    height, width = rgba.shape[:2]
    side = max(max(height, width) // SQUARES, 4)
    squares = np.array(SQUARE_GREYS, np.uint8)[(np.arange(height)[:, None] // side + np.arange(width) // side) % 2]
    return composited(cv2.merge([squares] * 3), rgba[..., :3], rgba[..., 3])
