"""Changes the pixels of one frame inside or outside a matte."""

import cv2
import numpy as np
from jaxtyping import Float32

from pipeline.editing.grade import LUMA, NODES, ColourTable
from pipeline.editing.things.following.outlines import Mask
from pipeline.io.images.pixels import Picture, as_levels, resized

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


def with_table(rgb: Picture, table: ColourTable, matte: Mask) -> Picture:
    result = rgb.copy()
    if matte.any():
        box = _box(matte, 0)
        result[box] = mixed(rgb[box], table(rgb[box]), matte[box])
    return result


def tint(colour: str, usual: float) -> ColourTable:
    """Returns a table that gives a colour, #rrggbb, to pixels of the `usual` brightness, and keeps shadows and highlights."""
    target, brightness = np.frombuffer(bytes.fromhex(colour[1:]), np.uint8).astype(np.float32), (NODES @ LUMA)[..., None]
    shade = np.minimum((brightness + DARKEST) / (usual + DARKEST), 1)
    highlight = HIGHLIGHTS * np.maximum(brightness - usual, 0) / max(255 - usual, 1)
    return ColourTable((target * shade + (255 - target) * highlight).astype(np.float32))


def blurred_inside(rgb: Picture, matte: Mask, least_area: float) -> Picture:
    """Hides a thing. The blur fades outside its outline, so nothing of it shows through. A half hidden thing counts as `least_area`."""
    result, size = rgb.copy(), max(cv2.countNonZero(matte), least_area) ** 0.5
    if matte.any():
        sigma, margin = max(BLUR * size, LEAST_BLUR), blur_margin(size)
        box = _box(matte, round(2 * margin + sigma))
        distance = cv2.distanceTransform((matte[box] == 0).astype(np.uint8), cv2.DIST_L2, 3)
        result[box] = mixed(rgb[box], _smooth(rgb[box].astype(np.float32), sigma), as_levels(255 * (2 - distance / margin)))
    return result


def blur_margin(size: float) -> float:
    """Returns how many pixels beyond its outline a thing of this size is wholly blurred."""
    return max(BLUR_MARGIN * size, 2)


def blurred_outside(rgb: Picture, matte: Mask) -> Picture:
    """The colours of the thing do not bleed into the background."""
    return mixed(rgb, _mean_around(rgb, ~matte, BACKGROUND_BLUR * max(matte.shape)), ~matte)


def as_rgba(rgb: np.ndarray, alpha: Mask) -> np.ndarray:
    """Returns a cut-out, whose colours are not multiplied by alpha. What has been cut away is black, so that nobody can bring it back."""
    rounded = as_levels(rgb)
    edge = np.where((alpha > 0)[..., None], _with_own_colours(rounded, alpha), _bleeding(rounded, alpha))
    return np.dstack([np.where((alpha == 255)[..., None], rgb, edge), alpha])


def _bleeding(rgb: Picture, alpha: Mask) -> Picture:
    """Returns the mean colours of the cut-out up to BLEED pixels around it, and black elsewhere."""
    result, is_near = np.zeros_like(rgb), cv2.dilate(alpha, np.ones((2 * BLEED + 1,) * 2, np.uint8))
    if is_near.any():
        box = _box(is_near, 0)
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
        box = _box(is_soft, round(2 * sigma))
        where = is_soft[box] > 0
        inside, outside = (_mean_around(rgb[box], weight, sigma)[where] for weight in (alpha[box], ~alpha[box]))
        share = alpha[box][where][:, None] / np.float32(255)
        result[box][where] = as_levels(inside + share * (rgb[box][where] - share * inside - (1 - share) * outside))
    return result


def deepest_point(mask: Mask) -> tuple[int, int]:
    """Returns x and y of the pixel that is furthest inside."""
    _, _, _, (x, y) = cv2.minMaxLoc(cv2.distanceTransform(np.pad(mask, 1), cv2.DIST_L2, 3))
    return x - 1, y - 1


def mixed(below: Picture, above: np.ndarray, matte: Mask) -> Picture:
    weight = matte / np.float32(255)
    return as_levels(cv2.blendLinear(below.astype(np.float32), above.astype(np.float32), 1 - weight, weight))


def _mean_around(rgb: Picture, weight: Mask, sigma: float) -> Float32[np.ndarray, "h w 3"]:
    share = cv2.merge([weight + np.float32(0.01)] * 3)
    return _smooth(rgb * share, sigma) / _smooth(share, sigma)


def _smooth(image: Float32[np.ndarray, "h w 3"], sigma: float) -> Float32[np.ndarray, "h w 3"]:
    """A Gaussian blur, computed at a small size. That is faster, and the detail cannot be computed back."""
    size, scale = image.shape[1::-1], max(sigma / 2, 1)
    small = resized(image, tuple(max(round(side / scale), 1) for side in size))
    return resized(cv2.GaussianBlur(small, (0, 0), sigma / scale), size)


def _box(mask: Mask, margin: int) -> tuple[slice, slice]:
    left, top, width, height = cv2.boundingRect(mask)
    return slice(max(top - margin, 0), top + height + margin), slice(max(left - margin, 0), left + width + margin)
