"""Reads the frames of a video as RGB, the way a video player shows them.

`frames` gives them at a constant frame rate, as the stages need them. `Video` gives each frame of the file once.
"""

from collections.abc import Iterator, Sequence
from copy import copy
from dataclasses import replace
from functools import lru_cache, partial
from itertools import chain, compress, dropwhile, islice, repeat
from math import ceil
from pathlib import Path
from typing import Any

import av
import numpy as np
from av.video.frame import PictureType
from jaxtyping import UInt8

from pipeline.errors import BadFootage
from pipeline.io.folders import file_version
from pipeline.io.images.stored import StoredImage
from pipeline.io.video import decoding, frame_rate
from pipeline.io.video.display import DisplayProperties, opacity
from pipeline.io.video.filters import deinterlace
from pipeline.io.video.frame_rate import Cadence
from pipeline.io.video.planes import Format, as_image
from pipeline.runtime.progress import notice

REORDERED = 17
"""Fewer frames than this are shown before a keyframe, but stored after it (an open GOP).
They need the keyframe before that one."""

SHORTEST_JUMP = 40
"""In frames. Shorter gaps are decoded, because a jump has to begin at a keyframe."""

LONGEST_GROUP = 1000
"""If keyframes are more frames apart than this, a jump takes nearly as long as decoding from the start."""

SAME_KEYFRAME = 3
"""A sample of keyframes may have each one this many times."""

SAME_TIME = 1e-6
"""Times that differ by at most this many seconds are those of the same frame."""

MOST_PAUSED = 3
"""The number of decoders that wait for the next piece of a video that allows no jumps."""


def frames(
    path: Path,
    frames_per_second: float | None = None,
    *,
    cadence: Cadence | None = None,
    accurate: bool = True,
    size: tuple[int, int] | None = None,
) -> Iterator[UInt8[np.ndarray, "h w 3"]]:
    """Yields all frames, at a constant frame rate.

    With `frames_per_second`, converts the video to this rate by choosing the frame nearest in time. Without it, a video
    whose frame rate varies is converted to its usual rate.
    `cadence`: undo this pulldown or padding. `accurate`, `size`: see `DisplayProperties.rgb`.
    """
    for frame, copies, display in _selected_frames(path, frames_per_second, cadence):
        yield from repeat(display.rgb(frame, accurate=accurate, size=size), copies)


def frames_at(
    path: Path, frames_per_second: float | None, numbers: Sequence[int], *, cadence: Cadence | None = None
) -> Iterator[UInt8[np.ndarray, "h w 3"]]:
    """Yields those of `frames` that have these ascending numbers. Jumps over long gaps."""
    for frame, display in decoded_at(path, frames_per_second, numbers, jumps=True, cadence=cadence):
        yield display.rgb(frame)


def decoded_at(
    path: Path, frames_per_second: float | None, numbers: Sequence[int], *, jumps: bool, cadence: Cadence | None = None
) -> Iterator[tuple[Any, DisplayProperties]]:
    """Does the same as `frames_at`, but yields the frames of PyAV, and how they are shown.

    Without `jumps`, it decodes the video from its start.
    """
    if not len(numbers):
        return
    if not jumps or (cadence and cadence.pulldown):  # fields are matched with the frames around them
        selected = _selected_frames(path, frames_per_second, cadence)
        repeated = chain.from_iterable(repeat((frame, display), copies) for frame, copies, display in selected)
        yield from compress(repeated, np.isin(np.arange(numbers[-1] + 1), numbers))
        return
    whole, all_in_file = _open_indexed(path, frames_per_second, cadence, (path.resolve(), file_version(path)))
    whole, in_file = copy(whole), all_in_file[list(numbers)]  # the cache must not keep paused decoders
    for group in np.split(in_file, np.flatnonzero(np.diff(in_file) > SHORTEST_JUMP) + 1):
        decoded = whole.decode(range(group[0], group[-1] + 1))
        for frame, count in zip(decoded, np.bincount(group - group[0]), strict=True):
            yield from repeat((frame, whole.display), count)


@lru_cache(maxsize=1)
def _open_indexed(
    path: Path, frames_per_second: float | None, cadence: Cadence | None, version: object
) -> tuple[Video, np.ndarray]:
    """Returns the video and its `numbers_in_file`. They are cached, because their cost grows with its length."""
    return Video(path), numbers_in_file(path, frames_per_second, cadence)


def numbers_in_file(path: Path, frames_per_second: float | None, cadence: Cadence | None = None) -> np.ndarray:
    """Returns the number in `Video` of each frame that `frames` yields."""
    with decoding.open_video(path) as (container, stream):
        first = decoding.first_frame(path, decoding.decode(container, stream))
        copies = frame_rate.select(path, decoding.read_times(path), frames_per_second, first, cadence=cadence).copies
    return np.repeat(np.arange(len(copies)), copies)


class Video:
    """The RGB frames of a file, each exactly once, also if the frame rate varies.

    They are decoded again in each loop.
    """

    def __init__(self, path: str | Path, *, accurate: bool = True, pulldown: str | None = None) -> None:
        """Reads the times and the first frame. `accurate`: see `DisplayProperties.rgb`; `pulldown`: `deinterlace`."""
        self.path, self.accurate, self._pulldown = Path(path).expanduser(), accurate, pulldown
        times = decoding.read_times(self.path)
        with decoding.open_video(self.path) as (container, stream):
            first = decoding.first_frame(self.path, decoding.decode(container, stream))
            selected = frame_rate.select(self.path, times, None, first, as_filmed=True)
            self.display = _display_properties(self.path, first, stream)
            self.format = Format.from_stream(first, stream, self.display)
        self.height, self.width = self.display.size
        self.size = self.width, self.height
        self.bits: int = first.format.components[0].bits
        self._can_seek = not (first.interlaced_frame or pulldown)
        self._longest_group = times.longest_group
        self.frames_per_second = selected.rate
        """The usual rate, if it varies."""
        self.seconds = times.seconds[len(times.seconds) - len(selected.copies) :]
        """When each frame is shown."""
        self.held, self.clock_shifts = times.held, times.clock_shifts
        self.numbers: Sequence[int] = range(len(self))
        """The number by which users name each frame."""
        self._paused: dict[int, Iterator[Any]] = {}
        """Decoders that `read` has left, by their next frame."""

    def __len__(self) -> int:
        return len(self.seconds)

    def __iter__(self) -> Iterator[UInt8[np.ndarray, "h w 3"]]:
        return map(self._rgb, self.decoded())

    def read(self, frames: range) -> Iterator[UInt8[np.ndarray, "h w 3"]]:
        """Yields successive frames.

        Jumps to the first one if the file allows that, and otherwise decodes all before it.
        """
        return map(self._rgb, self.decode(frames))

    def decode(self, frames: range) -> Iterator[Any]:
        """Does the same as `read`, but yields the frames of PyAV."""
        if frames and frames.start and self._can_seek:
            with decoding.open_video(self.path) as (container, stream):
                if decoded := self._jump(container, stream, frames.start):
                    first, others = next(decoded), islice(decoded, len(frames) - 1)
                    for frame in _check_frames(self.path, first, others, len(frames), frames.start):
                        if frame.interlaced_frame:  # it needs the frames around it
                            break
                        yield frame
                        frames = frames[1:]
                    else:
                        return
        yield from self._decode_without_seeking(frames)

    def allows_exact_jumps(self) -> bool:
        """Returns whether `read` can jump to any frame, and needs to decode only a few others for it."""
        has_near_keyframes = 0 < self._longest_group <= LONGEST_GROUP
        if not (self._can_seek and has_near_keyframes and all(np.diff(self.seconds) > SAME_TIME)):
            return False
        with decoding.open_video(self.path) as (container, stream):
            jumps = (self._jump(container, stream, (len(self) - 1) * quarter // 4) for quarter in range(1, 5))
            return all(decoded and not next(decoded).interlaced_frame for decoded in jumps)

    def sample(self, count: int) -> Iterator[UInt8[np.ndarray, "h w 3"]]:
        """Yields about `count` evenly spaced frames: keyframes, if there are enough. It needs exact jumps."""
        step = ceil(len(self) / count)
        if self._longest_group > SAME_KEYFRAME * step:
            yield from map(self._rgb, islice(self.decoded(), step // 2, None, step))
            return
        with decoding.open_video(self.path) as (container, stream):
            for seconds in self.seconds[step // 2 :: step]:
                container.seek(round(seconds / stream.time_base), stream=stream)
                yield from map(self._rgb, islice(decoding.decode(container, stream, self.display), 1))

    def _jump(self, container: Any, stream: Any, t: int) -> Iterator[Any] | None:
        wanted, earlier = self.seconds[t], self.seconds[max(t - REORDERED, 0)]
        seek = partial(_seek, container, stream, self.display, wanted)
        return seek(jump=wanted) or seek(jump=earlier)

    def _decode_without_seeking(self, frames: range) -> Iterator[Any]:
        """Resumes where an earlier call has stopped, so that reading piece by piece decodes each frame once.

        Threads may share a video.
        """
        position = max((t for t in [*self._paused] if t <= frames.start), default=0)
        decoded = self._paused.pop(position, None)
        if decoded is None:
            position, decoded = 0, self.decoded()
        wanted = islice(decoded, frames.start - position, frames.stop - position)
        for t, frame in enumerate(wanted, start=frames.start + 1):
            if t == frames.stop < len(self):  # callers need not ask for more after the last frame
                self._paused[t] = decoded
                for oldest in [*self._paused][:-MOST_PAUSED]:
                    self._paused.pop(oldest, None)
            yield frame

    def decoded(self) -> Iterator[Any]:
        """Yields the frames of PyAV, before they are converted to RGB."""
        return (frame for frame, _, _ in _selected_frames(self.path, as_filmed=True, pulldown=self._pulldown))

    def stored(self) -> Iterator[tuple[UInt8[np.ndarray, "h w 3"], StoredImage]]:
        """Yields each frame, and the same with all its bits and its alpha channel."""
        for frame in self.decoded():
            rgb = self._rgb(frame)
            yield rgb, as_image(frame, rgb, self.display, self.format)

    def with_other_reader(self) -> Video:
        """Returns the same video with the opposite of `accurate`."""
        other = copy(self)
        other.accurate = not self.accurate
        return other

    def __getstate__(self) -> dict[str, Any]:
        """Leaves out the paused decoders, so that a copy, also in another process, has its own."""
        return {**self.__dict__, "_paused": {}}

    def _rgb(self, frame: Any) -> UInt8[np.ndarray, "h w 3"]:
        return self.display.rgb(frame, accurate=self.accurate)

    def __repr__(self) -> str:
        return (
            f"<video {self.path}: "
            f"{len(self)} frames of {self.width}x{self.height} at {float(self.frames_per_second):.4g} frames/s>"
        )


def _seek(container: Any, stream: Any, display: DisplayProperties, seconds: float, jump: float) -> Iterator[Any] | None:
    """Jumps to the time `jump`, and returns the frames from the one that is shown at `seconds`.

    Returns None if that frame is not reached in this way.
    """
    # others have no index, or guess the times
    if not any(name in container.format.name for name in ("mov", "matroska")):
        return None
    container.seek(round(jump / stream.time_base), stream=stream)
    decoded = decoding.decode(container, stream, display)
    try:
        keyframe = next(decoded, None)
        # Recordings of streams refresh each keyframe only in part (intra refresh).
        # They must be decoded from their start.
        if keyframe is None or keyframe.pict_type in (PictureType.P, PictureType.B):
            return None
        later = dropwhile(
            lambda frame: frame.time is not None and frame.time < seconds - SAME_TIME, chain([keyframe], decoded)
        )
        first = next(later, None)
    except av.InvalidDataError:
        return None
    if first is None or first.time is None or first.time > seconds + SAME_TIME:
        return None
    return chain([first], later)


def _selected_frames(
    path: Path,
    frames_per_second: float | None = None,
    cadence: Cadence | None = None,
    *,
    as_filmed: bool = False,
    pulldown: str | None = None,
) -> Iterator[tuple[Any, int, DisplayProperties]]:
    """Yields each decoded frame that is used, how often it is, and how it is shown."""
    times = decoding.read_times(path)
    with decoding.open_video(path) as (container, stream):
        decoded = decoding.decode(container, stream)
        first = decoding.first_frame(path, decoded)
        selected = frame_rate.select(path, times, frames_per_second, first, as_filmed=as_filmed, cadence=cadence)
        for change in selected.changes:
            notice(f"{path}: {change}")
        display = _display_properties(path, first, stream)
        others = islice(decoded, len(selected.copies) - 1) if times.ends_early else decoded
        whole = _check_frames(path, first, others, len(selected.copies))
        progressive = deinterlace(whole, cadence.pulldown if cadence else pulldown)
        for copies, frame in zip(selected.copies, progressive, strict=True):
            if copies:
                yield frame, copies, display


def _display_properties(path: Path, first: Any, stream: Any) -> DisplayProperties:
    display = DisplayProperties.from_stream(first, stream)
    return replace(display, has_alpha=False) if display.has_alpha and not _any_visible(path) else display


def _check_frames(path: Path, first: Any, others: Iterator[Any], num_frames: int, start: int = 0) -> Iterator[Any]:
    """Yields all frames. Raises InputError if one is damaged or missing.

    `start`: the number of the first.
    """
    number = 0
    for number, frame in enumerate(chain([first], others), start=1):
        if frame.is_corrupt or number > num_frames:
            raise BadFootage(f"{path}: frame {start + number - 1} is damaged")
        yield frame
    if number < num_frames:
        raise BadFootage(f"{path}: only {number} of its {num_frames} frames can be decoded")


def _any_visible(path: Path) -> bool:
    """Returns False if all frames are transparent everywhere.

    Some programs write such an alpha channel beside good colours.
    """
    with decoding.open_video(path) as (container, stream):
        return any(opacity(frame).any() for frame in decoding.decode(container, stream))
