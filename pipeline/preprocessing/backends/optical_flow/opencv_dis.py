"""DIS (dense inverse search) of OpenCV. Needs no weights and no GPU."""

from typing import Literal

import cv2
import numpy as np
from jaxtyping import Float32, UInt8

from pipeline.preprocessing.backends.optical_flow import Measure


def build(preset: Literal["ultrafast", "fast", "medium"]) -> Measure:
    """Returns a function that measures the flow with DIS. Slower presets are more accurate."""
    dis = cv2.DISOpticalFlow.create(getattr(cv2, f"DISOPTICAL_FLOW_PRESET_{preset.upper()}"))

    def measure(
        source: UInt8[np.ndarray, "b h w 3"], target: UInt8[np.ndarray, "b h w 3"]
    ) -> Float32[np.ndarray, "b h w 2"]:
        pairs = zip(map(_grey, source), map(_grey, target), strict=True)
        return np.stack([dis.calc(start, end, None) for start, end in pairs])

    return measure


def _grey(rgb: UInt8[np.ndarray, "h w 3"]) -> UInt8[np.ndarray, "h w"]:
    return cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY)
