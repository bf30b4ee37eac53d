"""Chooses colours for the classes of a new palette."""

from collections.abc import Sequence

import cv2
import numpy as np
from jaxtyping import Float32, Integer

Colour = tuple[int, int, int]

APART = 28
"""Colours with this distance in CIELAB are easy to tell apart."""


def distinct_colours(count: int, taken: Sequence[Colour] = ()) -> list[Colour]:
    """Returns colours that people can tell apart, also from those that are `taken` and from black ("no label")."""
    candidates, lab = _pleasant_colours()
    nearest = np.linalg.norm(lab[:, None] - as_lab(np.array([(0, 0, 0), *taken])), axis=-1).min(axis=1)
    chosen: list[Colour] = []
    for _ in range(count):
        best = nearest.argmax()
        red, green, blue = candidates[best].tolist()
        chosen.append((red, green, blue))
        nearest = np.minimum(nearest, np.linalg.norm(lab - lab[best], axis=-1))
    return chosen


def resembling_colours(real: Integer[np.ndarray, "n 3"]) -> list[Colour]:
    """Returns colours that people can tell apart, and that remind them of the `real` ones.

    The first ones come nearest.
    """
    candidates, lab = _pleasant_colours()
    nearest = np.full(len(lab), np.inf)
    chosen: list[Colour] = []
    for wanted in as_lab(real):
        is_free = nearest >= min(APART, nearest.max())
        best = np.where(is_free, np.linalg.norm(lab - wanted, axis=-1), np.inf).argmin()
        chosen.append(tuple(candidates[best].tolist()))
        nearest = np.minimum(nearest, np.linalg.norm(lab - lab[best], axis=-1))
    return chosen


def voc_colour(index: int) -> Colour:
    """Returns a colour in the table of Pascal VOC. Many programs use it for the ids of any classes."""
    # The lowest nine bits of the index are dealt to red, green and blue in turn, and fill each from its highest bit.
    red, green, blue = (sum((index >> (3 * n + channel) & 1) << (7 - n) for n in range(3)) for channel in range(3))
    return red, green, blue


def _pleasant_colours() -> tuple[Integer[np.ndarray, "n 3"], Float32[np.ndarray, "n 3"]]:
    """Returns colours that are neither dark nor grey nor glaring, in RGB and in CIELAB."""
    levels = np.arange(0, 256, 17)
    candidates = np.stack(np.meshgrid(levels, levels, levels), axis=-1).reshape(-1, 3)
    lab = as_lab(candidates)
    chroma = np.hypot(lab[:, 1], lab[:, 2])
    pleasant = (lab[:, 0] > 35) & (lab[:, 0] < 92) & (chroma > 15) & (chroma < 70)
    return candidates[pleasant], lab[pleasant]


def as_lab(colours: Integer[np.ndarray, "n 3"]) -> Float32[np.ndarray, "n 3"]:
    """Converts RGB (0..255) to CIELAB, in which equal distances look equal."""
    return cv2.cvtColor(colours[None].astype(np.float32) / 255, cv2.COLOR_RGB2LAB)[0]
