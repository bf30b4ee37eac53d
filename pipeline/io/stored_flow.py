"""Converts the arrays of optical_flow.zip. All flow is float16, in pixels of the frames.

optical_flow_K, confidence_K    at the size of the frames
coarse_flow_K                   in their place for `optical_flow.coarse_strides`, at a quarter of the width and height

With `optical_flow.store_scaled`, all arrays of a training clip have the resolution at which the flow was computed.
`arrays.reading` upscales them, and `arrays.read_flow` also the coarse flow.
"""

from math import ceil

import cv2
import numpy as np
from jaxtyping import Float, Float16, Float32

COARSE = "coarse_flow_"
SHRINKING = 4


def resize(values: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    """Resizes the flow or the confidence of a frame to this width and height. Vectors keep their lengths."""
    if values.shape[1::-1] == size:
        return values
    if values.dtype == np.uint8:
        return cv2.resize(values, size, interpolation=cv2.INTER_NEAREST_EXACT)
    return as_float16(cv2.resize(as_float32(values), size))


def shrink(flow: Float32[np.ndarray, "h w 2"]) -> Float32[np.ndarray, "_ _ 2"]:
    height, width = flow.shape[:2]
    return cv2.resize(flow, (ceil(width / SHRINKING), ceil(height / SHRINKING)), interpolation=cv2.INTER_AREA)


def as_float16(flow: Float32[np.ndarray, "h w 2"]) -> Float16[np.ndarray, "h w 2"]:
    """Gives the same values as `astype`, but faster. Adding 0 would lose the sign of -0."""
    return cv2.subtract(flow, 0, dtype=cv2.CV_16F)


def as_float32(flow: Float[np.ndarray, "h w 2"]) -> Float32[np.ndarray, "h w 2"]:
    return cv2.subtract(flow, 0, dtype=cv2.CV_32F) if flow.dtype == np.float16 else np.asarray(flow, np.float32)
