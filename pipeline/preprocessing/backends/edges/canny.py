"""Canny edges. Needs no weights and no GPU."""

import cv2
import numpy as np
from jaxtyping import UInt8
from pydantic import NonNegativeFloat

from pipeline.preprocessing.backends.edges import Draw


def build(low: NonNegativeFloat = 100.0, high: NonNegativeFloat = 200.0) -> Draw:
    """Returns a function that draws the Canny edges of a frame.

    `low`, `high`: the two thresholds of cv2.Canny. Higher values give fewer edges.
    """

    def draw(rgb: UInt8[np.ndarray, "h w 3"]) -> UInt8[np.ndarray, "h w 1"]:
        return cv2.Canny(cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY), low, high)[..., None]

    return draw
