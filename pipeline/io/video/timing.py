"""Finds when the frames of a video are shown, and which of them make a video with a constant frame rate."""

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from fractions import Fraction
from itertools import pairwise
from pathlib import Path
from typing import Any, NamedTuple

import av
import numpy as np
from av.video.frame import PictureType

from pipeline.errors import BadFootage
from pipeline.progress import with_heartbeats

MAX_JITTER = 0.5
"""The frame rate counts as constant if no interval differs from the median by more than this fraction.

Intervals vary a little in all videos, because the files store rounded times.
"""

TIME_TOLERANCE = 0.001
"""In seconds. If two frames are equally near in time, up to this difference, the earlier one is used."""

GAP_SECONDS, GAP_INTERVALS = 0.5, 3
"""A gap in the timestamps is longer than both: this time, and this many usual intervals."""

MAX_REPEATS = 100
"""A video whose frames would be repeated more often than this on average has wrong times."""


@dataclass(frozen=True)
class Times:
    """What a file says about the frames that are shown. Others are only decoded."""

    seconds: list[float]
    """Sorted."""
    before_keyframe: int
    """The number of frames before the first keyframe. If the video was cut there, they refer to missing frames."""
    rates: list[Fraction]
    """In frames per second: the average, and a guess of the usual one. May be empty."""
    ends_early: bool = False
    """Whether the recording was cut off within a frame. The last frames are then left out."""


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


WITHOUT_INDEX = ("mpegts", "mpeg", "mpegvideo", "h264", "hevc")
"""Formats of camcorders, dashcams and television, in which only decoding tells the number of frames.

A frame may be stored as two fields, and recordings often end within a frame.
"""

FIELDS_PER_SECOND = 47
"""The least in use: two fields for each frame of a film."""

_counted: dict[tuple[Path, int, int], Times] = {}


class _Packet(NamedTuple):
    """A compressed frame."""

    time: int | None
    """When it is shown, in units of the stream."""
    duration: int
    is_keyframe: bool
    is_whole: bool
    is_shown: bool
    """Whether it is shown at all. Other frames only help to decode later ones."""


def read(path: Path, container: Any, stream: Any, decode: Callable[[Any, Any], Iterator[Any]]) -> Times:
    """Raises InputError if the file is truncated. `decode` yields the frames of a container's stream."""
    if container.format.name in WITHOUT_INDEX or _stores_fields(container, stream, decode):
        state = path.stat()
        file = path.resolve(), state.st_size, state.st_mtime_ns
        if file not in _counted:
            _counted[file] = _count(container, stream, decode)
        return _counted[file]
    unit, rates = float(stream.time_base), [rate for rate in (stream.average_rate, stream.guessed_rate) if rate]
    rate, is_vp8 = float((rates or [1])[0]), stream.codec_context.name == "vp8"
    packets = [
        # In VP8, a bit of the first byte says whether the frame is shown.
        _Packet(
            p.pts,
            p.duration or 0,
            p.is_keyframe,
            not p.is_corrupt,
            not (p.is_discard or (is_vp8 and not bytes(p)[0] & 16)),
        )
        for p in with_heartbeats(container.demux(stream))
        if p.size
    ]
    whole, promised = sum(packet.is_whole for packet in packets), max(_promised(path, container, stream), len(packets))
    if whole < promised:
        raise BadFootage(f"{path}: is truncated: only {whole} of {promised} frames are there")
    end = max((packet.time + packet.duration for packet in packets if packet.time is not None), default=0) * unit
    if _duration(stream) > end + 2 / rate:
        raise BadFootage(f"{path}: is truncated: the last {_duration(stream) - end:.2f} s are missing")

    times = [packet.time for packet in packets if packet.is_shown]
    keyframe = next((packet.time for packet in packets if packet.is_keyframe), None)
    if keyframe is not None and "matroska" in container.format.name:  # it cannot store times before the start
        times = [keyframe - 1 if time is None else time for time in times]
    known = [time for time in times if time is not None]
    if len(known) < len(times):
        return Times([t / rate for t in range(len(times))], 0, rates)
    return Times(
        sorted(time * unit for time in known), 0 if keyframe is None else sum(time < keyframe for time in known), rates
    )


def _stores_fields(container: Any, stream: Any, decode: Callable[[Any, Any], Iterator[Any]]) -> bool:
    """Returns whether two packets may make a frame, as in an mp4 file to which an AVCHD video was copied without
    encoding it again.
    """
    if stream.codec_context.name != "h264" or (stream.average_rate or 0) < FIELDS_PER_SECOND:
        return False
    first = next(decode(container, stream), None)
    container.seek(0)
    return first is not None and first.interlaced_frame


def _count(container: Any, stream: Any, decode: Callable[[Any, Any], Iterator[Any]]) -> Times:
    """Decodes the whole video. Raises an error of PyAV if it is damaged before its end."""
    rates = [rate for rate in (stream.average_rate, stream.guessed_rate) if rate] or [Fraction(25)]
    if container.format.name in ("h264", "hevc", "mpegvideo"):  # their average is always 25
        rates.reverse()
    times, ends_early = list[float | None](), False
    try:
        for frame in decode(container, stream):
            times.append(frame.time)
    except av.InvalidDataError:
        if any(packet.size for packet in container.demux(stream)):
            raise
        ends_early = True
    return Times(_ascending(times, float(rates[0]), stream.codec_context.name), 0, rates, ends_early)


def _ascending(times: list[float | None], rate: float, codec: str) -> list[float]:
    """Replaces the times by those of a constant frame rate if some are missing, or begin again as in joined
    recordings.
    """
    known = [time for time in times if time is not None]
    is_whole = len(known) == len(times) and all(a < b for a, b in pairwise(known))
    # FFmpeg guesses most times of MPEG-1 and MPEG-2, and often leaves a gap of one frame.
    length = (known[-1] - known[0]) * rate if known else 0.0
    has_gap = codec in ("mpeg1video", "mpeg2video") and len(times) - 0.5 < length < len(times) + 0.5
    return known if is_whole and not has_gap else [t / rate for t in range(len(times))]


def _promised(path: Path, container: Any, stream: Any) -> int:
    """Returns the number of frames that the file should have.

    AVI stores nothing for a frame that repeats the one before.
    """
    return stream.frames if container.format.name == "avi" and _ends_early(path) else len(stream.index_entries)


def _ends_early(path: Path) -> bool:
    """Returns whether the last part of an AVI file is longer than the file."""
    size, end = path.stat().st_size, 0
    with path.open("rb") as file:
        while end < size and file.read(4) == b"RIFF":
            end += 8 + int.from_bytes(file.read(4), "little")
            file.seek(end)
    return end > size


def _duration(stream: Any) -> float:
    """Returns the duration in seconds from Matroska's metadata, or 0 for other containers."""
    written = re.match(r"(\d+):(\d+):(\d+\.?\d*)", stream.metadata.get("DURATION", ""))
    return int(written[1]) * 3600 + int(written[2]) * 60 + float(written[3]) if written else 0.0


def select(
    path: Path, times: Times, frames_per_second: float | None, first: Any, *, as_filmed: bool = False
) -> FrameSelection:
    """Selects the frames nearest in time.
    Without `frames_per_second`, all frames are used if the frame rate is constant.

    `first`: the first frame that can be decoded. `as_filmed`: use each frame once, even if the frame rate varies.
    """
    lost = times.before_keyframe if first.key_frame else 0
    # with intra refresh, the first frames only build the picture up
    if first.pict_type == PictureType.P and first.time is not None:
        lost = sum(time < first.time - TIME_TOLERANCE for time in times.seconds)
    selection = _select(path, times.seconds[lost:], times.rates, frames_per_second, as_filmed)
    changes = []
    if lost:
        changes.append(f"was cut without re-encoding: its first {lost} frames refer to missing ones, and are left out")
    if times.ends_early:
        changes.append("ends within a frame: the last frames are left out")
    return replace(selection, changes=(*changes, *selection.changes))


def _select(
    path: Path, seconds: list[float], rates: list[Fraction], frames_per_second: float | None, as_filmed: bool
) -> FrameSelection:
    if len(seconds) < 2:
        return FrameSelection(
            [1] * len(seconds), _fraction(frames_per_second) if frames_per_second else (rates or [Fraction(1)])[0]
        )
    intervals = np.diff(seconds)
    median = float(np.median(intervals))
    is_usual = np.abs(intervals - median) <= MAX_JITTER * median
    rate_varies = not is_usual.all()
    if frames_per_second is None:
        usual_rate = 1 / max(float(intervals[is_usual].mean()), TIME_TOLERANCE)
        # The average rate of a file says little if the rate varies, and that of an AVI file may be twice the real one.
        guesses, tolerance = (reversed(rates), 0.02) if rate_varies else (rates, MAX_JITTER)
        rate = next((rate for rate in guesses if abs(rate / usual_rate - 1) < tolerance), Fraction(f"{usual_rate:.3g}"))
        if as_filmed or not rate_varies:
            return FrameSelection([1] * len(seconds), rate)
        frames_per_second = float(rate)
    elif frames_per_second * median > 1.01:
        raise BadFootage(
            f"{path}: source.frames_per_second is {frames_per_second:g}, but the video has only {1 / median:.4g}"
        )
    count = int((seconds[-1] - seconds[0] + TIME_TOLERANCE) * frames_per_second) + 1
    if count > MAX_REPEATS * len(seconds):
        raise BadFootage(
            f"{path}: has only {len(seconds)} frames in {seconds[-1] - seconds[0]:.0f} s: cut out the longest pause"
        )
    new_times = seconds[0] + np.arange(count) / frames_per_second
    halfway = (np.array(seconds[1:]) + seconds[:-1]) / 2
    nearest = np.searchsorted(halfway, new_times - TIME_TOLERANCE)  # the frame nearest to each new time
    copies = np.bincount(nearest, minlength=len(seconds))
    change = (
        f"its frame rate varies, {1 / intervals.max():.3g} to {min(1 / max(intervals.min(), 1e-9), 999):.3g} frames/s: "
        f"at {frames_per_second:g} frames/s, "
        f"{(copies[copies > 1] - 1).sum()} frames are repeated and {(copies == 0).sum()} are left out"
    )
    is_gap = np.append(intervals > max(GAP_SECONDS, GAP_INTERVALS * median), False)
    before = np.searchsorted(seconds, new_times, side="right") - 1
    is_far = np.abs(new_times - np.take(seconds, nearest)) > median / 2 + TIME_TOLERANCE
    in_gaps = tuple(np.flatnonzero(is_gap[before] & is_far).tolist())
    if in_gaps:
        change += f"; {len(in_gaps)} fill a gap, unless source.cut_at_gaps is true"
    changes = (change,) if rate_varies else ()
    return FrameSelection(copies.tolist(), _fraction(frames_per_second), rate_varies, changes, in_gaps)


def _fraction(frames_per_second: float) -> Fraction:
    return Fraction(frames_per_second).limit_denominator(1001)
