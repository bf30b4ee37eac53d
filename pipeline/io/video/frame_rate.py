"""Decides the frame rate of a video, and which of its frames make a video with that constant rate.

The rate is `source.frames_per_second` if that is set: each new frame is then the one nearest in time. A rate more
than 1 % above that of the video is refused. Without that setting, the rate is the one that the file states, if the
timestamps agree with it, or else the one that they show. `select` is the entry.
"""

from dataclasses import dataclass, replace
from fractions import Fraction
from pathlib import Path
from typing import Any

import numpy as np
from av.video.frame import PictureType

from pipeline.errors import BadFootage
from pipeline.io.video.timestamps import Times

MAX_JITTER = 0.5
"""The frame rate counts as constant if no interval differs from the median by more than this fraction.

Intervals vary a little in all videos, because the files store rounded times.
"""

TIME_TOLERANCE = 0.001
"""In seconds. If two frames are equally near in time, up to this difference, the earlier one is used."""

GAP_SECONDS = 0.5
"""A gap in the timestamps is longer than this many seconds."""
GAP_INTERVALS = 3
"""A gap is also longer than this many usual intervals between frames."""

MAX_SPEEDUP = 1.01
"""A video can be converted to at most this many times its own frame rate."""

MAX_REPEATS = 100
"""A video whose frames would be repeated more often than this on average has wrong times."""


@dataclass(frozen=True)
class FrameSelection:
    """The frames to use for a constant frame rate."""

    copies: list[int]
    """How often each frame is used."""
    rate: Fraction
    """In frames per second."""
    rate_varies: bool = False
    changes: tuple[str, ...] = ()
    """Sentences about frames that are left out or repeated."""
    in_gaps: tuple[int, ...] = ()
    """The numbers of the resulting frames that only fill a gap in the timestamps."""


def select(
    path: Path, times: Times, frames_per_second: float | None, first: Any, *, as_filmed: bool = False
) -> FrameSelection:
    """Decides the frame rate of a video, and how often each of its frames is used for that rate.

    `frames_per_second`: the rate that is asked for, or None for that of the video.
    `first`: the first frame that can be decoded. `as_filmed`: use each frame once, even if the frame rate varies.
    """
    lost = times.before_keyframe if first.key_frame else 0
    # with intra refresh, the first frames only build the picture up
    if first.pict_type == PictureType.P and first.time is not None:
        lost = sum(time < first.time - TIME_TOLERANCE for time in times.seconds)
    selection = _choose_rate(path, times.seconds[lost:], times.rates, frames_per_second, as_filmed)
    changes = []
    if lost:
        changes.append(f"was cut without re-encoding: its first {lost} frames refer to missing ones, and are left out")
    if times.ends_early:
        changes.append("ends within a frame: the last frames are left out")
    return replace(selection, changes=(*changes, *selection.changes))


def _choose_rate(
    path: Path, seconds: list[float], rates: list[Fraction], frames_per_second: float | None, as_filmed: bool
) -> FrameSelection:
    if len(seconds) < 2:
        stated_rate = rates[0] if rates else Fraction(1)
        return FrameSelection([1] * len(seconds), _fraction(frames_per_second) if frames_per_second else stated_rate)
    intervals = np.diff(seconds)
    median = float(np.median(intervals))
    is_usual = np.abs(intervals - median) <= MAX_JITTER * median
    rate_varies = not is_usual.all()
    if frames_per_second is None:
        rate = _usual_rate(float(intervals[is_usual].mean()), rates, rate_varies=rate_varies)
        if as_filmed or not rate_varies:
            return FrameSelection([1] * len(seconds), rate)
        frames_per_second = float(rate)
    elif frames_per_second * median > MAX_SPEEDUP:
        raise BadFootage(
            f"{path}: source.frames_per_second is {frames_per_second:g}, but the video has only {1 / median:.4g}"
        )
    return _resample(path, seconds, frames_per_second, rate_varies=rate_varies)


def _usual_rate(interval: float, stated_rates: list[Fraction], *, rate_varies: bool) -> Fraction:
    """Returns a rate that the file states if it fits the usual `interval` between frames, or else the measured one."""
    measured = 1 / max(interval, TIME_TOLERANCE)
    # The average rate of a file says little if the rate varies, and that of an AVI file may be twice the real one.
    guesses = reversed(stated_rates) if rate_varies else stated_rates
    tolerance = 0.02 if rate_varies else MAX_JITTER
    return next((rate for rate in guesses if abs(rate / measured - 1) < tolerance), Fraction(f"{measured:.3g}"))


def _resample(path: Path, seconds: list[float], frames_per_second: float, *, rate_varies: bool) -> FrameSelection:
    """Selects the frame nearest to each time of a constant rate, and finds those that only fill a gap."""
    intervals = np.diff(seconds)
    median = float(np.median(intervals))
    count = int((seconds[-1] - seconds[0] + TIME_TOLERANCE) * frames_per_second) + 1
    if count > MAX_REPEATS * len(seconds):
        raise BadFootage(
            f"{path}: has only {len(seconds)} frames in {seconds[-1] - seconds[0]:.0f} s: cut out the longest pause"
        )
    new_times = seconds[0] + np.arange(count) / frames_per_second
    halfway = (np.array(seconds[1:]) + seconds[:-1]) / 2
    nearest = np.searchsorted(halfway, new_times - TIME_TOLERANCE)  # the frame nearest to each new time
    copies = np.bincount(nearest, minlength=len(seconds))
    slowest = 1 / intervals.max()
    fastest = min(1 / max(intervals.min(), 1e-9), 999)  # two frames may have the same time
    repeated, left_out = (copies[copies > 1] - 1).sum(), (copies == 0).sum()
    change = (
        f"its frame rate varies, {slowest:.3g} to {fastest:.3g} frames/s: "
        f"at {frames_per_second:g} frames/s, "
        f"{repeated} frames are repeated and {left_out} are left out"
    )
    is_gap = np.append(intervals > max(GAP_SECONDS, GAP_INTERVALS * median), False)
    before = np.searchsorted(seconds, new_times, side="right") - 1  # the last frame up to each new time
    is_far = np.abs(new_times - np.take(seconds, nearest)) > median / 2 + TIME_TOLERANCE
    in_gaps = tuple(np.flatnonzero(is_gap[before] & is_far).tolist())
    if in_gaps:
        change += f"; {len(in_gaps)} fill a gap"
    changes = (change,) if rate_varies else ()
    return FrameSelection(copies.tolist(), _fraction(frames_per_second), rate_varies, changes, in_gaps)


def _fraction(frames_per_second: float) -> Fraction:
    return Fraction(frames_per_second).limit_denominator(1001)
