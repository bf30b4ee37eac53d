"""Learned edges: the outlines of objects, with less texture than Canny edges."""

import cv2
import numpy as np
from jaxtyping import Float32, UInt8

from pipeline.params import Fraction
from pipeline.preprocessing.backends.edges import Draw
from pipeline.weights.networks.hed import LARGEST, Hed

WEIGHTS = ("hed-bsds500",)

INTEGERS = 10_000
"""cv2.Canny needs integers: this is a probability of 1."""


def build(device: str, low: Fraction = 0.2, high: Fraction = 0.5) -> Draw:
    """Returns a function that draws the edges that the network HED finds in a frame.

    `low`, `high`: a line is drawn where edges are at least `low` probable, if they are `high` somewhere along the line.
    """
    network = Hed(device)

    def draw(rgb: UInt8[np.ndarray, "h w 3"]) -> UInt8[np.ndarray, "h w 1"]:
        height, width = rgb.shape[:2]
        scale = LARGEST / max(height, width)  # the edges of smaller pictures are blurred
        resized = cv2.resize(
            rgb,
            (round(width * scale), round(height * scale)),
            interpolation=cv2.INTER_AREA if scale < 1 else cv2.INTER_CUBIC,
        )
        (probability,) = network.edges(resized[None])
        back = cv2.INTER_LINEAR if scale <= 0.5 else cv2.INTER_AREA  # INTER_AREA would repeat pixels at twice the size
        return thin(cv2.resize(probability, (width, height), interpolation=back), low, high)[..., None]

    return draw


def thin(probability: Float32[np.ndarray, "h w"], low: float, high: float) -> UInt8[np.ndarray, "h w"]:
    """Returns lines of one pixel along the ridges. cv2.Canny finds them if its gradients point across the ridges."""
    smooth = cv2.GaussianBlur(probability, (0, 0), 1.0)
    dx, dy = cv2.Sobel(smooth, cv2.CV_32F, 1, 0), cv2.Sobel(smooth, cv2.CV_32F, 0, 1)
    xx, yy, xy = (cv2.GaussianBlur(product, (0, 0), 1.5) for product in (dx * dx, dy * dy, dx * dy))
    across = np.arctan2(2 * xy, xx - yy) / 2  # the main direction of the gradients on both sides of the ridge
    x, y = ((INTEGERS * probability * component).astype(np.int16) for component in (np.cos(across), np.sin(across)))
    return cv2.Canny(x, y, INTEGERS * low, INTEGERS * high, L2gradient=True)
