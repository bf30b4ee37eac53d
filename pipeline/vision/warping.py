"""Optical flow between two small grey frames, and sampling pictures at other points, on a CPU.

A flow has (dx, dy) in pixels, and leads from the frame at hand to another one.
"""

from functools import lru_cache

import cv2
import numpy as np
from jaxtyping import Float, Float32, Integer, UInt8

from pipeline.io.images.pixels import Picture, fitting_size, resized
from pipeline.vision.masks import Area, Weight

Grey = UInt8[np.ndarray, "_ _"]
Flow = Float32[np.ndarray, "_ _ 2"]
Points = Float32[np.ndarray, "*_ 2"]
"""(x, y) in pixels."""
Homography = Float[np.ndarray, "3 3"]

SIDE = 480
"""Frames are shrunk until their longer side has this many pixels."""
BAND_PIXELS = 32_768
"""A band of rows with this many pixels fits into the processor's cache."""


def small_grey(rgb: Picture) -> Grey:
    return resized(cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY), fitting_size(rgb.shape[1::-1], SIDE))


def optical_flow(start: Grey, end: Grey) -> Flow:
    return cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_MEDIUM).calc(start, end, None)


def sample_at(
    image: np.ndarray, points: Points, interpolation: int = cv2.INTER_LINEAR, border: int = cv2.BORDER_REPLICATE
) -> np.ndarray:
    """Returns the value at each of an image of points. By default, the border of the image is repeated."""
    return cv2.remap(image, points, None, interpolation, borderMode=border)


def warped(image: np.ndarray, flow: Flow, interpolation: int = cv2.INTER_LINEAR) -> np.ndarray:
    """Takes each pixel from where the flow leads. The image may be larger than the flow."""
    if flow.shape[:2] != image.shape[:2]:
        scale = np.divide(image.shape[1::-1], flow.shape[1::-1], dtype=np.float32)
        flow = resized(flow * scale, image.shape[1::-1])
    return sample_at(image, flow + pixel_grid(*image.shape[:2]), interpolation)


def similarity(first: Grey, second: Grey, *, blur: float, levels: float) -> Weight:
    """Returns exp(-(difference / levels)^2): 1 where the images are equal.

    The difference is smoothed over `blur` pixels.
    """
    difference = cv2.GaussianBlur(cv2.absdiff(first, second).astype(np.float32), (0, 0), blur)
    return np.exp(-np.square(difference / np.float32(levels)))


def flow_is_right(warped_before: Grey, now: Grey) -> Weight:
    """Returns 1 where the frame before, warped along the flow, looks like this one: there, the flow is right."""
    return similarity(warped_before, now, blur=1.5, levels=6)


@lru_cache(maxsize=4)
def pixel_grid(height: int, width: int) -> Flow:
    """Returns x and y of each pixel. Do not change the result: it is shared."""
    return grid(np.arange(width), np.arange(height))


def bands(height: int, width: int) -> list[slice]:
    """Cuts a picture into bands of rows that fit into the processor's cache.

    Several operations in a row are then much faster.
    """
    rows = max(1, BAND_PIXELS // width)
    return [slice(top, top + rows) for top in range(0, height, rows)]


def grid(x: np.ndarray, y: np.ndarray) -> Points:
    return np.stack(np.meshgrid(x, y), axis=-1).astype(np.float32)


def apply_homography(points: Float[np.ndarray, "*n 2"], homography: Homography) -> Float[np.ndarray, "*n 2"]:
    return cv2.perspectiveTransform(points.reshape(-1, 1, 2), homography).reshape(points.shape)


def is_inside(points: Points, shape: tuple[int, ...]) -> np.ndarray:
    """Returns which points lie in a picture, which reaches half a pixel beyond the centres of its outer pixels."""
    x, y = points[..., 0], points[..., 1]
    return (x > -0.5) & (y > -0.5) & (x < shape[1] - 0.5) & (y < shape[0] - 0.5)


def stays_inside(flow: Flow) -> Area:
    height, width = flow.shape[:2]
    return cv2.inRange(flow + pixel_grid(height, width), (-0.5, -0.5), (width - 0.5, height - 0.5)) > 0


def inverse(flow: Flow) -> Flow:
    """Solves back(p) = -flow(p + back(p)) by iteration."""
    back = -flow
    for _ in range(3):
        back = -warped(flow, back)
    return back


def warped_ids(ids: Integer[np.ndarray, "h w"], flow: Float[np.ndarray, "h w 2"]) -> Integer[np.ndarray, "h w"]:
    """Warps label or instance ids without mixing them. Pixels that come from outside the frame are 0."""
    return sample_at(ids, flow + pixel_grid(*ids.shape), cv2.INTER_NEAREST, cv2.BORDER_CONSTANT)
