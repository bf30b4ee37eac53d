"""Decides the frame rate of a video, and which of its frames make a video with that constant rate.

The rate is `source.frames_per_second` if that is set: each new frame is then the one nearest in time. A rate more
than 1 % above that of the video is refused. Without that setting, the rate is the one that the file states, if the
timestamps agree with it, or else the one that they show. `select` is the entry.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from fractions import Fraction
from functools import partial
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

BURST_SECONDS = 0.01
"""Frames that are nearer in time than this, and than half the mean interval, have arrived in one burst."""
BURST_SHARE = 0.1
"""If a larger share of the frames does so, the timestamps say when frames arrived, and not when they were filmed."""


@dataclass(frozen=True)
class Cadence:
    """How a video repeats its images to reach a higher frame rate."""

    interval: Fraction
    """The number of frames for each image: 5/4 for 3:2 pulldown. 1 = only parts of the video repeat images."""
    originals: tuple[int, ...]
    """The numbers of the frames that are no repeats."""
    pulldown: str | None = None
    """The field order of 3:2 pulldown, tff or bff. None = whole frames are repeated."""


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
    path: Path,
    times: Times,
    frames_per_second: float | None,
    first: Any,
    *,
    as_filmed: bool = False,
    cadence: Cadence | None = None,
) -> FrameSelection:
    """Decides the frame rate of a video, and how often each of its frames is used for that rate.

    `frames_per_second`: the rate that is asked for, or None for that of the video.
    `first`: the first frame that can be decoded. `as_filmed`: use each frame once, even if the frame rate varies.
    `cadence`: leave out its repeats. The rate is then at most that of the images.
    """
    lost = times.before_keyframe if first.key_frame else 0
    # with intra refresh, the first frames only build the picture up
    if first.pict_type == PictureType.P and first.time is not None:
        lost = sum(time < first.time - TIME_TOLERANCE for time in times.seconds)
    seconds = _without_bursts(times.seconds[lost:])
    has_uneven_times = bool(times.held) or seconds != times.seconds[lost:]
    choose = partial(_choose_rate, path, as_filmed=as_filmed, has_uneven_times=has_uneven_times)
    if cadence:
        selection = _without_repeats(choose, seconds, times.rates, frames_per_second, cadence)
    else:
        selection = choose(seconds, times.rates, frames_per_second)
    changes = []
    if lost:
        changes.append(f"was cut without re-encoding: its first {lost} frames refer to missing ones, and are left out")
    if times.ends_early:
        changes.append("ends within a frame: the last frames are left out")
    return replace(selection, changes=(*changes, *selection.changes))


def _without_bursts(seconds: list[float]) -> list[float]:
    """Spaces frames evenly if they were stamped as they arrived over a network, in bursts."""
    intervals = np.diff(seconds)
    if len(seconds) < 3 or np.mean(intervals < min(BURST_SECONDS, intervals.mean() / 2)) <= BURST_SHARE:
        return seconds
    usual_pause = float(np.median(intervals[intervals >= intervals.mean()]))
    return np.maximum.accumulate(_fit_lines(np.array(seconds), max(GAP_SECONDS, 1.5 * usual_pause))).tolist()


def _fit_lines(seconds: np.ndarray, tolerance: float) -> np.ndarray:
    """Returns evenly spaced times. Splits them at gaps, and where the rate drifts, until they are within tolerance."""
    if len(seconds) < 2:
        return seconds
    numbers, intervals = np.arange(len(seconds)), np.diff(seconds)
    gaps = np.flatnonzero(intervals > tolerance) + 1
    slope = np.polyfit(numbers, seconds - seconds[0], 1)[0]
    for interval in (1 / max(1, round(1 / max(slope, TIME_TOLERANCE))), slope):  # most cameras have a whole rate
        if not len(gaps) and np.ptp(seconds - interval * numbers) <= tolerance:
            return seconds[0] + interval * numbers
    cuts = gaps if len(gaps) else [len(seconds) // 2]
    return np.concatenate([_fit_lines(part, tolerance) for part in np.split(seconds, cuts)])


def _without_repeats(
    choose: Callable[..., FrameSelection],
    seconds: list[float],
    rates: list[Fraction],
    frames_per_second: float | None,
    cadence: Cadence,
) -> FrameSelection:
    """Selects among the original frames, which are spaced evenly again."""
    positions = np.arange(len(cadence.originals)) * float(cadence.interval)
    beyond = 2 * seconds[-1] - seconds[0]  # the last position may be after the last frame
    even = np.interp(positions, [*range(len(seconds)), 2 * len(seconds) - 2], [*seconds, beyond]).tolist()
    own_rates = [rate / cadence.interval for rate in rates]
    selection = choose(even, own_rates, None)
    if frames_per_second and frames_per_second * MAX_SPEEDUP < selection.rate:
        selection = choose(even, own_rates, frames_per_second)
    copies = np.zeros(len(seconds), int)
    copies[list(cadence.originals)] = selection.copies
    cause = "has 3:2 pulldown (telecine)" if cadence.pulldown else "repeats its images"
    change = f"{cause}: its original frames are used, at {float(selection.rate):.5g} frames/s"
    if cadence.interval == 1:
        change = f"{cause} only in parts, so the repeats stay: cut the video into these parts"
    return replace(selection, copies=copies.tolist(), changes=(change, *selection.changes))


def _choose_rate(
    path: Path,
    seconds: list[float],
    rates: list[Fraction],
    frames_per_second: float | None,
    *,
    as_filmed: bool,
    has_uneven_times: bool,
) -> FrameSelection:
    if len(seconds) < 2:
        stated_rate = rates[0] if rates else Fraction(1)
        return FrameSelection([1] * len(seconds), _fraction(frames_per_second) if frames_per_second else stated_rate)
    intervals = np.diff(seconds)
    median = float(np.median(intervals))
    is_usual = np.abs(intervals - median) <= MAX_JITTER * median
    rate_varies = not is_usual.all()
    if frames_per_second is None:
        usual = float(intervals[is_usual].mean()) if is_usual.any() else median
        rate = _usual_rate(usual, rates, rate_varies=rate_varies or has_uneven_times)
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
