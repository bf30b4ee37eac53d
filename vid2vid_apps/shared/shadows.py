"""Finds shadows: areas that are darker than their background, but have its hue and its pattern."""

import cv2
import numpy as np

from pipeline.io.images.pixels import Picture
from pipeline.vision.masks import Area, Weight

BLACK = 8.0
"""In levels. It is added to both pictures, so that noise in dark areas does not count."""
TINT = 0.04, 0.3
"""The channels of a shadow may differ by this much, plus this share of its depth. Both are logarithms."""
SKY = 0.4
"""The sky makes shadows blue, so only this share of a blue tint counts."""
FAINTEST = 0.07
"""A shadow takes at least this share of the light."""


def darkening(rgb: Picture, background: Picture, blur: float) -> Weight:
    """Returns the share of the light that each pixel has lost. It is 0 where the hue differs. `blur` is in pixels."""
    now, lit = (
        cv2.GaussianBlur(image.astype(np.float32), (0, 0), blur) + np.float32(BLACK) for image in (rgb, background)
    )
    red, green, blue = cv2.split(np.log(lit / now))
    depth = (red + green + blue) / 3
    blue = np.maximum(blue, green + SKY * (blue - green))
    tint = np.maximum(np.maximum(red, green), blue) - np.minimum(np.minimum(red, green), blue)
    return (1 - np.exp(-depth.clip(0))) * (tint < TINT[0] + TINT[1] * depth)


def touching(area: Area, other: Area) -> Area:
    """Returns the connected pieces of an area that reach into another."""
    _, labels = cv2.connectedComponents(area.astype(np.uint8))
    return area & np.isin(labels, np.unique(labels[other]))
