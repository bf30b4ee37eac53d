"""The pixels of strokes and placed pictures, and the outlines that the browser draws.

Points are in pixels of the footage.
"""

from collections.abc import Sequence

import cv2
import numpy as np
from jaxtyping import Float32

from pipeline.errors import InputError
from pipeline.io.images.pixels import resized, round_to_uint8
from pipeline.vision.masks import Mask
from vid2vid_apps.edit.keyframes.strokes import Strokes

Point = tuple[float, float]

SUBPIXEL_BITS = 4
MOST_CONTOURS = 30
"""An outline keeps at most this many contours, the longest ones."""
MOST_POINTS = 400
"""A contour is simplified with a tolerance of its length divided by this, which limits its number of points."""


def line(points: Sequence[Point], width: float, size: tuple[int, int]) -> Mask:
    """Returns the mask of a stroke with round ends and smooth edges. `size` is the width and height of the frame."""
    mask = np.zeros(size[::-1], np.uint8)
    path = np.rint(np.array([points[0], *points]) * 2**SUBPIXEL_BITS).astype(np.int32)
    return cv2.polylines(mask, [path], False, (255,), max(round(width) - 1, 1), cv2.LINE_AA, SUBPIXEL_BITS)


def in_colour(mask: Mask, colour: str) -> Strokes:
    """Returns strokes of one colour, #rrggbb, whose opacity is the mask."""
    return cv2.merge([*(np.full_like(mask, level) for level in bytes.fromhex(colour[1:])), mask])


def placed(picture: Strokes, corners: Sequence[Point], size: tuple[int, int]) -> Strokes:
    """Puts the corners of a picture on four points, clockwise from the top left."""
    target = np.array(corners, np.float32)
    if not cv2.isContourConvex(target) or cv2.contourArea(target) < 4:
        raise InputError("the corners of the image cross each other: drag them apart")
    top, right, bottom, left = np.linalg.norm(target - np.roll(target, -1, axis=0), axis=1).tolist()
    width, height = max(round(max(top, bottom)), 1), max(round(max(left, right)), 1)
    source = np.array([(0, 0), (width, 0), (width, height), (0, height)], np.float32) - 0.5
    with_new_width = resized(_premultiplied(picture), (width, len(picture)))
    scaled = resized(with_new_width.transpose(1, 0, 2), (height, width)).transpose(1, 0, 2)
    return _unpremultiplied(
        cv2.warpPerspective(np.ascontiguousarray(scaled), cv2.getPerspectiveTransform(source, target), size)
    )


def composite_over(top: Strokes, below: Strokes) -> Strokes:
    result, where = below.copy(), top[..., 3] > 0
    upper, lower = (_premultiplied(layer[where][:, None]) for layer in (top, below))
    if where.any():
        result[where] = _unpremultiplied(upper + lower * (1 - upper[..., 3:] / 255))[:, 0]
    return result


def erased(strokes: Strokes, mask: Mask) -> Strokes:
    alpha = cv2.min(strokes[..., 3], ~mask)
    return np.dstack([strokes[..., :3] * (alpha[..., None] > 0), alpha])


def outline(matte: Mask) -> list[list[int]]:
    """Returns each contour as x, y, x, y, ..."""
    contours, _ = cv2.findContours(
        cv2.threshold(matte, 127, 1, cv2.THRESH_BINARY)[1], cv2.RETR_LIST, cv2.CHAIN_APPROX_SIMPLE
    )
    longest = sorted(contours, key=len, reverse=True)[:MOST_CONTOURS]
    return [
        cv2.approxPolyDP(contour, max(0.8, len(contour) / MOST_POINTS), True).astype(int).ravel().tolist()
        for contour in longest
    ]


def _premultiplied(rgba: Strokes) -> Float32[np.ndarray, "h w 4"]:
    result = rgba.astype(np.float32)
    result[..., :3] *= result[..., 3:] / 255
    return result


def _unpremultiplied(premultiplied: Float32[np.ndarray, "h w 4"]) -> Strokes:
    alpha = premultiplied[..., 3:]
    return round_to_uint8(np.concatenate([premultiplied[..., :3] * 255 / np.maximum(alpha, 1e-3), alpha], axis=-1))
