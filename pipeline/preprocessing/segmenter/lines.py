"""Finds light lines, such as road markings, poles and window frames. They are too thin for the patches of DINOv2.

An edge map does not show that a line is light, so with edges alone, markings are generated hollow.
"""

from dataclasses import replace
from math import sqrt

import cv2
import numpy as np
from jaxtyping import Bool, UInt8

from pipeline.io.palettes import Class, Palette, colours

NAME = "light line"
WHITE = (255, 255, 255)

PIXELS = 240 * 176
"""The three lengths below are for frames of up to this many pixels. They grow with the sides of larger frames."""
WINDOW = 9
"""The side of the window whose median is the usual grey value, in pixels. Lines are less than half as wide."""
SURROUNDINGS = 15
"""The side of the window in which the texture is measured, in pixels: the median difference from the usual grey."""
SHORTEST = 5
"""The longer side of a line's bounding box has at least this many pixels."""

LEAST_CONTRAST = 22
"""On a plain surface, a line is lighter than the usual grey value by more than this many levels."""
TEXTURE_WEIGHT = 0.6
"""Each grey level of texture raises the contrast that a line needs by this many levels."""


def with_class(palette: Palette) -> Palette:
    """Adds a last class for lines."""
    taken = [class_.colour for class_ in palette.classes]
    colour = colours.distinct_colours(1, taken)[0] if WHITE in taken else WHITE
    return replace(palette, classes=(*palette.classes, Class(palette.num_labels, NAME, colour)))


def find(rgb: UInt8[np.ndarray, "h w 3"]) -> Bool[np.ndarray, "h w"]:
    """Returns the mask of the light lines in a frame."""
    grey = cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY)
    scale = max(1, sqrt(grey.size / PIXELS))
    # `| 1` makes a length odd, as medianBlur needs it
    window, surroundings, shortest = (round(length * scale) | 1 for length in (WINDOW, SURROUNDINGS, SHORTEST))
    usual = cv2.medianBlur(grey, window)
    texture = cv2.medianBlur(cv2.absdiff(grey, usual), surroundings)
    is_light = cv2.subtract(grey, usual) > LEAST_CONTRAST + TEXTURE_WEIGHT * texture
    _, piece, sizes, _ = cv2.connectedComponentsWithStats(is_light.view(np.uint8))
    is_long = sizes[:, [cv2.CC_STAT_WIDTH, cv2.CC_STAT_HEIGHT]].max(axis=1) >= shortest
    return np.asarray(is_light & is_long[piece])
