"""Finds light lines, such as road markings, poles and window frames. They are too thin for the patches of DINOv2."""

from dataclasses import replace
from math import sqrt

import cv2
import numpy as np
from jaxtyping import Bool, UInt8

from pipeline.io.palettes import Class, Palette, colours

NAME, WHITE = "light line", (255, 255, 255)

PIXELS = 240 * 176
WINDOW, SURROUNDINGS, SHORTEST = 9, 15, 5
"""Lengths in a frame of PIXELS pixels; they grow with it. Lines are less than half as wide as WINDOW."""

CONTRAST, TEXTURE = 22, 0.6
"""A line is lighter than its window by CONTRAST grey levels, plus TEXTURE times the usual difference in its
surroundings."""


def with_class(palette: Palette) -> Palette:
    """Adds a last class for lines."""
    taken = [class_.colour for class_ in palette.classes]
    colour = colours.distinct_colours(1, taken)[0] if WHITE in taken else WHITE
    return replace(palette, classes=(*palette.classes, Class(palette.num_labels, NAME, colour)))


def find(rgb: UInt8[np.ndarray, "h w 3"]) -> Bool[np.ndarray, "h w"]:
    """Returns the mask of the light lines in a frame."""
    grey = cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY)
    window, surroundings, shortest = (
        round(length * max(1, sqrt(grey.size / PIXELS))) | 1 for length in (WINDOW, SURROUNDINGS, SHORTEST)
    )
    usual = cv2.medianBlur(grey, window)
    is_light = cv2.subtract(grey, usual) > CONTRAST + TEXTURE * cv2.medianBlur(cv2.absdiff(grey, usual), surroundings)
    _, piece, sizes, _ = cv2.connectedComponentsWithStats(is_light.view(np.uint8))
    is_long = sizes[:, [cv2.CC_STAT_WIDTH, cv2.CC_STAT_HEIGHT]].max(axis=1) >= shortest
    return np.asarray(is_light & is_long[piece])
