"""Reads when each frame of a video is shown, and notices truncated files."""

import re
from bisect import bisect_left
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from fractions import Fraction
from itertools import pairwise
from pathlib import Path
from typing import Any, NamedTuple

import av
import numpy as np

from pipeline.errors import BadFootage
from pipeline.runtime.progress import with_heartbeats

WITHOUT_INDEX = ("mpegts", "mpeg", "mpegvideo", "h264", "hevc")
"""Formats of camcorders, dashcams and television, in which only decoding tells the number of frames.

A frame may be stored as two fields, and recordings often end within a frame.
"""

FIELDS_PER_SECOND = 47
"""The lowest rate of fields in use: two fields for each frame of a film."""

HELD = 1.5
"""The last frame counts as held if it lasts more than this many times as long as the median frame."""

CLOCK_JUMP = 0.2
"""In seconds. A larger jump of the timestamps may be the start of another recording. Smaller ones are jitter."""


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
    longest_group: int = 0
    """The most frames from one keyframe to the next. 0 = the times are not those of the file's index."""
    held: float = 0
    """For how many seconds the last frame is shown, if that is unusually long, as in screen recordings."""
    clock_shifts: tuple[float, ...] = (0,)
    """For each of several joined recordings, the seconds that are added to its timestamps."""


_counted: dict[tuple[Path, int, int], Times] = {}
"""The times of files that had to be decoded, by path, size and time of the last change."""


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
    """Returns when the frames are shown. Raises InputError if the file is truncated.

    `decode` yields the frames of a container's stream.
    """
    is_cut_off = False
    if container.format.name not in WITHOUT_INDEX and not _stores_fields(container, stream, decode):
        try:
            return _times_of_packets(path, container, stream)
        except BadFootage:
            # A fragmented MP4 file lists its frames piece by piece, so it stays readable if it loses its end.
            if "mp4" not in container.format.name or stream.frames >= len(stream.index_entries):
                raise
            is_cut_off = True
            container.seek(0)
    state = path.stat()
    file = path.resolve(), state.st_size, state.st_mtime_ns
    if file not in _counted:
        _counted[file] = _times_by_decoding(container, stream, decode)
    return replace(_counted[file], ends_early=True) if is_cut_off else _counted[file]


def _times_of_packets(path: Path, container: Any, stream: Any) -> Times:
    """Reads the times without decoding any frame. Raises BadFootage if the file is truncated."""
    rates = _stated_rates(stream)
    rate = float(rates[0]) if rates else 1.0
    packets = _read_packets(container, stream)
    _require_complete(path, container, stream, packets, rate)
    keyframe = next((packet.time for packet in packets if packet.is_keyframe), None)
    times = [packet.time for packet in packets if packet.is_shown]
    if keyframe is not None and "matroska" in container.format.name:  # it cannot store times before the start
        times = [keyframe - 1 if time is None else time for time in times]
    known = sorted(time for time in times if time is not None)
    unit = float(stream.time_base)
    if len(known) < len(times):
        return Times([(stream.start_time or 0) * unit + t / rate for t in range(len(times))], 0, rates)
    seconds = [time * unit for time in known]
    before_keyframe = 0 if keyframe is None else bisect_left(known, keyframe)
    last = next((packet.duration for packet in reversed(packets) if [packet.time] == known[-1:]), 0)
    held = last * unit if len(known) > 1 and last > HELD * np.median(np.diff(known)) else 0
    return Times(seconds, before_keyframe, rates, longest_group=_longest_group(packets), held=held)


def _stated_rates(stream: Any) -> list[Fraction]:
    return [Fraction(rate) for rate in (stream.average_rate, stream.guessed_rate) if rate]


def _require_complete(path: Path, container: Any, stream: Any, packets: list[_Packet], rate: float) -> None:
    """Raises BadFootage if the file has fewer frames or seconds than its header says."""
    whole = sum(packet.is_whole for packet in packets)
    promised = max(_expected_frames(path, container, stream), len(packets))
    if whole < promised:
        raise BadFootage(f"{path}: is truncated: only {whole} of {promised} frames are there")
    ends = [packet.time + packet.duration for packet in packets if packet.time is not None]
    end = max(ends, default=0) * float(stream.time_base)
    if _duration(stream) > end + 2 / rate:
        raise BadFootage(f"{path}: is truncated: the last {_duration(stream) - end:.2f} s are missing")


def _longest_group(packets: list[_Packet]) -> int:
    keyframes = [number for number, packet in enumerate(packets) if packet.is_keyframe]
    return max(stop - start for start, stop in pairwise([0, *keyframes, len(packets)]))


def _read_packets(container: Any, stream: Any) -> list[_Packet]:
    is_vp8 = stream.codec_context.name == "vp8"  # there, a bit of the first byte says whether the frame is shown
    return [
        _Packet(
            time=packet.pts,
            duration=packet.duration or 0,
            is_keyframe=packet.is_keyframe,
            is_whole=not packet.is_corrupt,
            is_shown=not (packet.is_discard or (is_vp8 and not bytes(packet)[0] & 16)),
        )
        for packet in with_heartbeats(container.demux(stream))
        if packet.size
    ]


def _stores_fields(container: Any, stream: Any, decode: Callable[[Any, Any], Iterator[Any]]) -> bool:
    """Returns whether two packets may make a frame.

    That happens in an mp4 file to which an AVCHD video was copied without encoding it again.
    """
    if stream.codec_context.name != "h264" or (stream.average_rate or 0) < FIELDS_PER_SECOND:
        return False
    first = next(decode(container, stream), None)
    container.seek(0)
    return first is not None and first.interlaced_frame


def _times_by_decoding(container: Any, stream: Any, decode: Callable[[Any, Any], Iterator[Any]]) -> Times:
    """Decodes the whole video. Raises an error of PyAV if it is damaged before its end."""
    rates = _stated_rates(stream) or [Fraction(25)]
    if container.format.name in ("h264", "hevc", "mpegvideo"):  # their average is always 25
        rates.reverse()
    times: list[float | None] = []
    ends_early = False
    try:
        for frame in decode(container, stream):
            times.append(frame.time)
    except av.InvalidDataError:
        if any(packet.size for packet in container.demux(stream)):
            raise
        ends_early = True
    seconds = _repair_times(times, float(rates[0]), stream.codec_context.name)
    shifts = [new - old for new, old in zip(seconds, times, strict=True) if old is not None]
    jumps = [after for before, after in pairwise(shifts) if abs(after - before) > CLOCK_JUMP]
    return Times(seconds, 0, rates, ends_early, clock_shifts=(0, *jumps))


def _repair_times(times: list[float | None], rate: float, codec: str) -> list[float]:
    """Returns the times, or those of a constant rate if some are missing or begin again, as in joined recordings.

    They start on the file's clock, which the sound has too.
    """
    known = [time for time in times if time is not None]
    is_whole = len(known) == len(times) and all(a < b for a, b in pairwise(known))
    # FFmpeg guesses most times of MPEG-1 and MPEG-2, and often leaves a gap of one frame.
    length = (known[-1] - known[0]) * rate if known else 0.0
    has_gap = codec in ("mpeg1video", "mpeg2video") and len(times) - 0.5 < length < len(times) + 0.5
    start = known[0] - times.index(known[0]) / rate if known else 0.0
    return known if is_whole and not has_gap else [start + t / rate for t in range(len(times))]


def _expected_frames(path: Path, container: Any, stream: Any) -> int:
    """Returns the number of frames that the file should have.

    AVI stores nothing for a frame that repeats the one before.
    """
    return stream.frames if container.format.name == "avi" and _is_truncated_avi(path) else len(stream.index_entries)


def _is_truncated_avi(path: Path) -> bool:
    """Returns whether the last chunk of an AVI file is longer than the file."""
    size, end = path.stat().st_size, 0
    with path.open("rb") as file:
        while end < size and file.read(4) == b"RIFF":
            end += 8 + int.from_bytes(file.read(4), "little")
            file.seek(end)
    return end > size


def _duration(stream: Any) -> float:
    """Returns the duration in seconds from Matroska's metadata, or 0 for other containers."""
    written = re.match(r"(\d+):(\d+):(\d+\.?\d*)", stream.metadata.get("DURATION", ""))
    if not written:
        return 0.0
    hours, minutes, seconds = written.groups()
    return int(hours) * 3600 + int(minutes) * 60 + float(seconds)
