"""Changes the pixels of one frame inside or outside a matte."""

import cv2
import numpy as np

from pipeline.io.images.pixels import LUMA, Picture, round_to_uint8
from pipeline.vision.boxes import Box
from pipeline.vision.masks import Mask, composited
from vid2vid_apps.edit.grade import LUT, NODES
from vid2vid_apps.shared.cut_outs import fast_blur, mean_around

BLUR = 1 / 6
"""The Gaussian that hides a thing, as a share of the thing's size: the root of its area."""
BLUR_MARGIN = 1 / 16
"""How far the blur reaches beyond the thing's outline, as a share of the same size."""
LEAST_BLUR = 4.0
"""In pixels."""
BACKGROUND_BLUR = 0.015
"""As a share of the longer side: the Gaussian for everything but a thing."""
DARKEST = 12.0
"""In levels of 255. It is added to the brightness of a thing, so that the noise of a black one is not magnified."""
HIGHLIGHTS = 0.7
"""The brightest parts of a coloured thing go this far towards white."""
CHESSBOARD_SQUARES = 48
"""What is transparent shows a chessboard with this many squares along the longer side."""
SQUARE_GREYS = (200, 150)
"""In levels of 255: the greys of its light and dark squares."""


def with_lut(rgb: Picture, lut: LUT, matte: Mask) -> Picture:
    result = rgb.copy()
    if matte.any():
        box = Box.around_mask(matte).slices
        result[box] = composited(rgb[box], lut(rgb[box]), matte[box])
    return result


def tint_lut(colour: str, usual: float) -> LUT:
    """Returns a LUT that gives a colour, #rrggbb, to pixels of the `usual` brightness.

    It keeps shadows and highlights.
    """
    target = np.frombuffer(bytes.fromhex(colour[1:]), np.uint8).astype(np.float32)
    brightness = (NODES @ LUMA)[..., None]
    shade = np.minimum((brightness + DARKEST) / (usual + DARKEST), 1)
    highlight = HIGHLIGHTS * np.maximum(brightness - usual, 0) / max(255 - usual, 1)
    return LUT((target * shade + (255 - target) * highlight).astype(np.float32))


def blurred_inside(rgb: Picture, matte: Mask, least_area: float, strength: float) -> Picture:
    """Hides a thing. The blur fades outside its outline, so nothing of it shows through.

    A half hidden thing counts as `least_area`.
    """
    result, size = rgb.copy(), max(cv2.countNonZero(matte), least_area) ** 0.5
    if matte.any():
        sigma, margin = strength * max(BLUR * size, LEAST_BLUR), blur_margin(size)
        box = Box.around_mask(matte, round(2 * margin + sigma)).slices
        distance = cv2.distanceTransform((matte[box] == 0).astype(np.uint8), cv2.DIST_L2, 3)
        # the blur is opaque up to one margin from the thing, and gone at two
        result[box] = composited(
            rgb[box], fast_blur(rgb[box].astype(np.float32), sigma), round_to_uint8(255 * (2 - distance / margin))
        )
    return result


def blur_margin(size: float) -> float:
    """Returns how many pixels beyond its outline a thing of this size is wholly blurred."""
    return max(BLUR_MARGIN * size, 2)


def blurred_outside(rgb: Picture, matte: Mask, strength: float) -> Picture:
    """Blurs everything but a thing, whose colours do not bleed into the background."""
    return composited(rgb, mean_around(rgb, ~matte, strength * BACKGROUND_BLUR * max(matte.shape)), ~matte)


def on_chessboard(rgba: np.ndarray) -> Picture:
    height, width = rgba.shape[:2]
    side = max(max(height, width) // CHESSBOARD_SQUARES, 4)
    squares = np.array(SQUARE_GREYS, np.uint8)[(np.arange(height)[:, None] // side + np.arange(width) // side) % 2]
    return composited(cv2.merge([squares] * 3), rgba[..., :3], rgba[..., 3])
