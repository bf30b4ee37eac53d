"""Tests whether labels show a street, and whether measurements have the right unit. It needs only NumPy."""

from collections.abc import Sequence

import numpy as np

LEAST_ROAD = 0.25
"""A frame clearly shows a road if that covers this share of its lowest third."""
TELLING_CLASSES = 3
"""A frame with fewer classes, such as one that faces a wall, says nothing about the palette."""
MARGIN = 0.01
"""Interpolation and sensor noise exceed a range by up to this share of it."""


def share_at_bottom(label: np.ndarray, ids: Sequence[int]) -> float:
    return float(np.isin(label[2 * len(label) // 3 :], ids).mean())


def has_layout(labels: Sequence[np.ndarray], below: Sequence[int], above: Sequence[int]) -> bool:
    """Returns whether these ids cover most of the lowest third of the frames, and most of the highest."""
    labelled = [label for label in labels if label.min() < label.max()]
    if not labelled:
        return False
    at_bottom = np.mean([share_at_bottom(label, below) for label in labelled])
    at_top = np.mean([np.isin(label[: len(label) // 3 + 1], above).mean() for label in labelled])
    return bool(min(at_bottom, at_top) > 0.5)


def share_outside(values: np.ndarray, low: float, high: float) -> float:
    margin = MARGIN * (high - low)
    return float(np.mean((values < low - margin) | (values > high + margin)))


def check_unit(image: np.ndarray, low: float, high: float, *, has_sky: bool) -> bool:
    """Raises ValueError if most known values are outside the range. Returns False if no value is known.

    A simulator gives the sky the largest distance, and a sensor gives 0 for what it cannot measure.
    """
    known = image[np.isfinite(image) & (image != 0)]
    known = known[known < known.max(initial=0)] if has_sky else known
    if known.size and share_outside(known, low, high) > 0.5:
        raise ValueError(
            f"has values from {known.min():g} to {known.max():g}, but the model was trained on {low:g} to {high:g}: "
            "convert it to that unit, or add such recordings to the training data"
        )
    return bool(known.size)
