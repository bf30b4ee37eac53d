"""Fills and smooths sequences of points, such as face landmarks, that are missing (NaN) in some frames.

Shapes: `t` frames, `n` points, `c` coordinates.
"""

import numpy as np
import scipy  # loads ndimage on first use, which is slow
from jaxtyping import Bool, Float32

from pipeline import params
from pipeline.errors import InputError
from pipeline.runtime.frame_lists import consecutive_ranges, format_frames


def refuse_gaps(missing: list[int], clip: str, p: params.Gaps) -> None:
    """Raises InputError if frames are missing, and `p.missing` is `refuse`."""
    if missing and p.missing == "refuse":
        section = params.section_name(type(p))
        raise InputError(
            f"{clip}: no face or person was found in frames {format_frames(missing, most=10)}, "
            f"and {section}.missing is refuse: "
            f"set it to cut, or raise {section}.carry, now {p.carry}, to fill longer gaps"
        )


def fill_gaps(points: Float32[np.ndarray, "t n c"], max_gap: int) -> Float32[np.ndarray, "t n c"]:
    """Interpolates gaps of up to `max_gap` frames. In a gap at the start or end, the nearest frame is repeated."""
    filled = points.copy()
    for gap in consecutive_ranges(np.flatnonzero(~has_all_points(points)).tolist()):
        neighbours = [t for t in (gap.start - 1, gap.stop) if 0 <= t < len(points)]
        if neighbours and len(gap) <= max_gap:
            values = [np.interp(gap, neighbours, value) for value in points[neighbours].reshape(len(neighbours), -1).T]
            filled[gap] = np.stack(values, axis=-1).reshape(len(gap), *points.shape[1:])
    return filled


def smooth_over_time(points: Float32[np.ndarray, "t n c"], deviation: float) -> Float32[np.ndarray, "t n c"]:
    """Applies a Gaussian over time, with a standard deviation in frames.

    Frames on different sides of a gap are not mixed.
    """
    result = points.copy()
    if not deviation:
        return result
    for run in consecutive_ranges(np.flatnonzero(has_all_points(points)).tolist()):
        result[run] = scipy.ndimage.gaussian_filter1d(points[run], deviation, axis=0, mode="nearest")
    return result


def has_all_points(points: Float32[np.ndarray, "t n c"]) -> Bool[np.ndarray, " t"]:
    """Returns which frames have all points."""
    return np.isfinite(points).all(axis=(1, 2))
