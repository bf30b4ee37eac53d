"""Optical flow between two small grey frames, and warping along it, on a CPU. Edits and portraits compute it when they need it.

A flow has (dx, dy) in pixels, and leads from the frame at hand to another one.
"""

from functools import lru_cache

import cv2
import numpy as np
from jaxtyping import Float32, UInt8

from pipeline.io.images.pixels import Picture, fitting_size, resized

Grey = UInt8[np.ndarray, "_ _"]
Flow = Float32[np.ndarray, "_ _ 2"]
Weight = Float32[np.ndarray, "_ _"]
"""A number from 0 to 1 for each pixel."""

SIDE = 480
"""Frames are shrunk until their longer side has this many pixels."""


def small_grey(rgb: Picture) -> Grey:
    return resized(cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY), fitting_size(rgb.shape[1::-1], SIDE))


def optical_flow(start: Grey, end: Grey) -> Flow:
    return cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_MEDIUM).calc(start, end, None)  # type: ignore[call-overload]


def warped(image: np.ndarray, flow: Flow, interpolation: int = cv2.INTER_LINEAR) -> np.ndarray:
    """Takes each pixel from where the flow leads. The image may be larger than the flow."""
    if flow.shape[:2] != image.shape[:2]:
        scale = np.divide(image.shape[1::-1], flow.shape[1::-1], dtype=np.float32)
        flow = resized(flow * scale, image.shape[1::-1])
    coordinates = flow + pixel_grid(*image.shape[:2])
    return cv2.remap(image, coordinates, None, interpolation, borderMode=cv2.BORDER_REPLICATE)  # type: ignore[call-overload]


def similarity(one: Grey, other: Grey, *, blur: float, levels: float) -> Weight:
    """Returns exp(-(difference / levels)^2): 1 where the images are equal. The difference is smoothed over `blur` pixels."""
    difference = cv2.GaussianBlur(cv2.absdiff(one, other).astype(np.float32), (0, 0), blur)
    return np.exp(-np.square(difference / np.float32(levels)))


def flow_is_right(warped_before: Grey, now: Grey) -> Weight:
    """Returns 1 where the frame before, warped along the flow, looks like this one: there, the flow is right."""
    return similarity(warped_before, now, blur=1.5, levels=6)


@lru_cache(maxsize=4)
def pixel_grid(height: int, width: int) -> Flow:
    """Returns x and y of each pixel. Do not change the result: it is shared."""
    x, y = np.meshgrid(np.arange(width, dtype=np.float32), np.arange(height, dtype=np.float32))
    return np.stack([x, y], axis=-1)
