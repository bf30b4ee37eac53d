"""Measures the black bars around a picture, in the mean of some frames."""

import numpy as np
from jaxtyping import Float, Integer

from pipeline.vision.boxes import Box

LIT_LEVELS = 8
"""Pixels that are more than this many grey levels brighter than a bar belong to the picture, or to a subtitle."""
LOGO = 0.2
"""A logo may cover this share of the length of a bar."""
SMALLEST = 0.2
"""The picture between the bars has at least this share of the width and of the height."""
EVEN_PERCENTILES = (5, 75)
"""The percentiles that show whether the outermost row of a bar is even. The brightest pixels may be a logo."""
EVEN_LEVELS = 3
"""In an even row, the EVEN_PERCENTILES differ by at most this many grey levels."""
TEXT_LINES = 12
"""The height of a subtitle is less than that of the frame divided by this."""
SMALLEST_TEXT = 3
"""In small frames, the limit for the height of a subtitle is this many pixels instead."""
LIT_ROW = 0.3
"""A row of the picture has more than this share of the lit pixels of the row that has most."""
THINNEST = 2
"""The least thickness of a bar, in pixels."""
EDGE_ROWS = 3
"""The two sides of an edge are compared at this distance from it."""
SHARP = 0.85
"""Just inside of a sharp edge, a row has this share of the lit pixels, and of the brightness, of a row further in."""
ROWS_PER_BLUR = 200
"""Scaling blurs an edge by the height of the frame divided by this."""
LEAST_BLUR = 2
"""An edge counts as blurred by at least this many rows."""
TRACE = 0.6
"""If the brightness behind the blur is below this share of that further in, the edge is the trace of something that
moves."""


def box_between_bars(bars: Integer[np.ndarray, " 4"], whole: Box) -> Box:
    """Returns the picture between these bars, or the whole frame if too little would be left."""
    top, bottom, left, right = bars.tolist()
    box = Box(left, top, whole.width - left - right, whole.height - top - bottom)
    return box if box.width >= SMALLEST * whole.width and box.height >= SMALLEST * whole.height else whole


def all_bars(grey: Float[np.ndarray, "h w"], lightest: int) -> Integer[np.ndarray, " 4"]:
    """Returns the thickness of the bars at the top, bottom, left and right.

    `grey` is the mean of some frames, and `lightest` the highest grey value of a bar.
    """
    return np.array([*_top_and_bottom_bars(grey, lightest), *_top_and_bottom_bars(grey.T, lightest)])


def _top_and_bottom_bars(grey: Float[np.ndarray, "h w"], lightest: int) -> tuple[int, int]:
    """Returns the heights of both bars.

    Where the picture is black, a bar has no edge, and is taken to be like the other one.
    """
    top, bottom = _top_bar(grey, lightest), _top_bar(grey[::-1], lightest)
    height = top + bottom
    has_single_bar = min(top, bottom) == 0 and height > 0
    if has_single_bar and np.ptp([grey[: height - 1], grey[::-1][: height - 1]]) <= LIT_LEVELS:
        return height, height
    return top, bottom


def _top_bar(grey: Float[np.ndarray, "h w"], lightest: int) -> int:
    """Returns the height of the bar at the top.

    Unlike a night sky or a black backdrop, it ends at a straight, sharp edge.
    """
    black = np.median(grey[0])
    lit = (grey > black + LIT_LEVELS).mean(axis=1)
    is_even = np.ptp(np.percentile(grey[0], EVEN_PERCENTILES)) <= EVEN_LEVELS
    if black > lightest or not is_even or not lit.any():
        return 0
    edge = _sharp_edge(lit / lit.max())
    if not edge:
        return 0
    blur = max(LEAST_BLUR, len(grey) // ROWS_PER_BLUR)
    brightness = grey[edge : edge + EDGE_ROWS * blur + 1].mean(axis=1)
    if brightness[blur] < TRACE * brightness[-1]:
        return 0
    blurred_rows = int(np.argmax(brightness >= SHARP * brightness[LEAST_BLUR]))
    return edge + blurred_rows


def _sharp_edge(lit: Float[np.ndarray, " h"]) -> int:
    """Returns the first row of the picture, or 0 if it has no sharp edge.

    `lit`: the lit pixels of each row, relative to the most.
    """
    height = len(lit)
    taller_than_text = max(SMALLEST_TEXT, height // TEXT_LINES)
    edge = next((y for y in range(height) if lit[y : y + taller_than_text].min() > LIT_ROW), 0)
    if not THINNEST <= edge < height * (1 - SMALLEST) or edge + EDGE_ROWS >= height:
        return 0
    outside = max(lit[max(0, edge - EDGE_ROWS)], np.median(lit[:edge]))
    inside = lit[edge + 1]
    is_sharp = outside <= LOGO * inside and inside >= SHARP * lit[edge + EDGE_ROWS]
    return edge if is_sharp else 0
