"""Reads video files with PyAV. Frames look as in a video player. writing.py and encoding.py write them.

Damaged or truncated videos raise InputError.
"""

import errno
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from copy import copy
from dataclasses import dataclass, replace
from fractions import Fraction
from itertools import chain, dropwhile, islice, repeat
from pathlib import Path, PurePath
from typing import Any

import av
import numpy as np
from av.stream import Disposition
from av.video.frame import PictureType
from jaxtyping import UInt8

from pipeline.errors import BadFootage, InputError
from pipeline.fingerprint import file_sha256
from pipeline.io import folders
from pipeline.io.images.stored import StoredImage
from pipeline.io.video import timing
from pipeline.io.video.display import SUPPORTED, DisplayProperties, opacity
from pipeline.io.video.encoding import write_mp4 as write_mp4
from pipeline.io.video.files import videos_among
from pipeline.io.video.interlaced import deinterlaced
from pipeline.io.video.planes import Format, as_image
from pipeline.progress import notice, with_heartbeats

ALPHA_DECODERS = {"vp8": "libvpx", "vp9": "libvpx-vp9"}
"""Codec -> decoder that reads its alpha channel. FFmpeg's own one leaves it out."""

COMPARED = 8
"""The number of frames in which transparent pixels are looked for, when the key of a result is computed."""

REORDERED = 17
"""Fewer frames than this are shown before a keyframe, but stored after it (an open GOP).
They need the keyframe before that one."""

SHORTEST_JUMP = 40
"""In frames. Shorter gaps are decoded, because a jump has to begin at a keyframe."""

MOST_PAUSED = 3
"""The number of decoders that wait for the next piece of a video that allows no jumps."""


def find_videos(folder: Path, endings: tuple[str, ...], files: list[str] | None = None) -> dict[str, Path]:
    """Returns the videos in a folder by the name of their clip: CLIP.mp4, or CLIP/video.mp4 as the stages write it.

    `files`: those to look at; None = all.
    """
    found: dict[str, Path] = {}
    for file in videos_among(folder, folders.files(folder) if files is None else files):
        if PurePath(file).suffix.lower() in endings:
            clip = PurePath(file).with_suffix("").as_posix().removesuffix("/video")
            if clip in found:
                raise InputError(
                    f"{folder}: has two videos of {clip}, {found[clip].relative_to(folder)} and {file}: remove one"
                )
            found[clip] = folder / file
    return found


@dataclass(frozen=True)
class VideoProperties:
    num_frames: int
    height: int
    width: int
    """The size of the frames that `frames` yields."""
    frames_per_second: str
    """A fraction such as 30000/1001."""
    rate_varies: bool = False
    """Whether frames are repeated or left out to get a constant frame rate."""
    in_gaps: tuple[int, ...] = ()
    """The frames that only fill a gap in the timestamps."""

    def is_as_fast_as(self, other: "VideoProperties") -> bool:
        """30 and 29.97 frames per second count as equal."""
        return abs(Fraction(self.frames_per_second) / Fraction(other.frames_per_second) - 1) < 0.005

    def __str__(self) -> str:
        return f"{self.width}x{self.height} at {float(Fraction(self.frames_per_second)):.4g} frames/s"


def properties(path: Path, frames_per_second: float | None = None) -> VideoProperties:
    """Returns the properties of the video that `frames` yields. Decodes only the first frame."""
    times = _read_times(path)
    with _open(path) as (container, stream):
        first = _first(path, _decode(container, stream))
        selected = timing.select(path, times, frames_per_second, first)
        height, width = DisplayProperties.of(first, stream).size
    rate = f"{selected.rate.numerator}/{selected.rate.denominator}"
    return VideoProperties(sum(selected.copies), height, width, rate, selected.rate_varies, selected.in_gaps)


def from_header(path: Path, frames_per_second: float) -> VideoProperties:
    """Like `properties`, but trusts the header, and reads only the first frame. That says how the video is turned."""
    with _open(path) as (container, stream):
        height, width = DisplayProperties.of(_first(path, _decode(container, stream)), stream).size
        seconds = stream.duration * stream.time_base if stream.duration else (container.duration or 0) / av.time_base
        own_rate = stream.average_rate or 0
    if not seconds or own_rate < frames_per_second:  # only the timestamps can tell
        return properties(path, frames_per_second)
    num_frames = int((seconds - 1 / own_rate + timing.TIME_TOLERANCE) * frames_per_second) + 1
    return VideoProperties(num_frames, height, width, str(Fraction(frames_per_second).limit_denominator(1001)))


def frames(
    path: Path, frames_per_second: float | None = None, *, accurate: bool = True, size: tuple[int, int] | None = None
) -> Iterator[UInt8[np.ndarray, "h w 3"]]:
    """Yields all frames.
    With `frames_per_second`, converts the video to this rate by choosing the frame nearest in time.

    Without it, a video whose frame rate varies is converted to its usual rate.
    `accurate`, `size`: see `DisplayProperties.rgb`.
    """
    for frame, copies, display in _selected(path, frames_per_second, as_filmed=False):
        yield from repeat(display.rgb(frame, accurate=accurate, size=size), copies)


def frames_at(
    path: Path, frames_per_second: float | None, numbers: Sequence[int], *, accurate: bool = True
) -> Iterator[UInt8[np.ndarray, "h w 3"]]:
    """Yields those of `frames` that have these ascending numbers. Jumps over long gaps."""
    in_file = numbers_in_file(path, frames_per_second)[list(numbers)]
    whole = Video(path, accurate=accurate)
    for group in filter(len, np.split(in_file, np.flatnonzero(np.diff(in_file) > SHORTEST_JUMP) + 1)):
        read = whole.read(range(group[0], group[-1] + 1))
        for rgb, count in zip(read, np.bincount(group - group[0]), strict=True):
            yield from repeat(rgb, count)


def numbers_in_file(path: Path, frames_per_second: float | None) -> np.ndarray:
    """Returns the number in `Video` of each frame that `frames` yields."""
    with _open(path) as (container, stream):
        first = _first(path, _decode(container, stream))
        copies = timing.select(path, _read_times(path), frames_per_second, first).copies
    return np.repeat(np.arange(len(copies)), copies)


class Video:
    """The RGB frames of a file, each exactly once, also if the frame rate varies.

    They are decoded again in each loop.
    """

    def __init__(self, path: str | Path, *, accurate: bool = True) -> None:
        """`accurate`: see `DisplayProperties.rgb`."""
        self.path, self.accurate = Path(path).expanduser(), accurate
        times = _read_times(self.path)
        with _open(self.path) as (container, stream):
            first = _first(self.path, _decode(container, stream))
            selected = timing.select(self.path, times, None, first, as_filmed=True)
            self.display = _display(self.path, first, stream)
            self.format = Format.of(first, stream, self.display)
        self.height, self.width = self.display.size
        self.size = self.width, self.height
        self.bits: int = first.format.components[0].bits
        self._can_seek = not first.interlaced_frame
        self.frames_per_second = selected.rate
        """The usual rate, if it varies."""
        self.seconds = times.seconds[len(times.seconds) - len(selected.copies) :]
        """When each frame is shown."""
        self.numbers: Sequence[int] = range(len(self))
        """The number of each frame for people."""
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
        if frames and frames.start and self._can_seek:
            with _open(self.path) as (container, stream):
                wanted, earlier = self.seconds[frames.start], self.seconds[max(frames.start - REORDERED, 0)]
                if found := _from_time(container, stream, wanted, wanted) or _from_time(
                    container, stream, wanted, earlier
                ):
                    yield from map(
                        self._rgb,
                        _checked(self.path, next(found), islice(found, len(frames) - 1), len(frames), frames.start),
                    )
                    return
        yield from self._without_jump(frames)

    def _without_jump(self, frames: range) -> Iterator[UInt8[np.ndarray, "h w 3"]]:
        """Goes on where an earlier call has stopped, so that reading piece by piece decodes each frame once.

        Threads may share a video.
        """
        position = max((t for t in [*self._paused] if t <= frames.start), default=0)
        decoded = self._paused.pop(position, None)
        if decoded is None:
            position, decoded = 0, self.decoded()
        for t, frame in enumerate(
            islice(decoded, frames.start - position, frames.stop - position), start=frames.start + 1
        ):
            rgb = self._rgb(frame)
            if t == frames.stop < len(self):  # callers need not ask for more after the last frame
                self._paused[t] = decoded
                for oldest in [*self._paused][:-MOST_PAUSED]:
                    self._paused.pop(oldest, None)
            yield rgb

    def decoded(self) -> Iterator[Any]:
        """Yields the frames of PyAV, before they are converted to RGB."""
        return (frame for frame, _, _ in _selected(self.path, None, as_filmed=True))

    def stored(self) -> Iterator[tuple[UInt8[np.ndarray, "h w 3"], StoredImage]]:
        """Yields each frame, and the same with all its bits and its alpha channel."""
        for frame in self.decoded():
            rgb = self._rgb(frame)
            yield rgb, as_image(frame, rgb, self.display, self.format)

    def with_other_reader(self) -> "Video":
        """Returns the same video with the opposite of `accurate`."""
        other = copy(self)
        other.accurate = not self.accurate
        return other

    def __getstate__(self) -> dict[str, Any]:
        """A copy, also in another process, has decoders of its own."""
        return {**self.__dict__, "_paused": {}}

    def _rgb(self, frame: Any) -> UInt8[np.ndarray, "h w 3"]:
        return self.display.rgb(frame, accurate=self.accurate)

    def __repr__(self) -> str:
        return (
            f"<video {self.path}: "
            f"{len(self)} frames of {self.width}x{self.height} at {float(self.frames_per_second):.4g} frames/s>"
        )


def _from_time(container: Any, stream: Any, seconds: float, jump: float) -> Iterator[Any] | None:
    """Returns the frames from the one that is shown at this time, or None if they are not reached from a `jump` to that
    time.
    """
    # others have no index, or guess the times
    if not any(name in container.format.name for name in ("mov", "matroska")):
        return None
    container.seek(round(jump / stream.time_base), stream=stream)
    decoded = _decode(container, stream)
    try:
        keyframe = next(decoded, None)
        # Recordings of streams refresh each keyframe only in part (intra refresh).
        # They must be decoded from their start.
        if keyframe is None or keyframe.pict_type in (PictureType.P, PictureType.B):
            return None
        later = dropwhile(
            lambda frame: frame.time is not None and frame.time < seconds - 1e-6, chain([keyframe], decoded)
        )
        first = next(later, None)
    except av.InvalidDataError:
        return None
    if first is None or first.time is None or first.time > seconds + 1e-6:
        return None
    return chain([first], later)


def _selected(
    path: Path, frames_per_second: float | None, *, as_filmed: bool
) -> Iterator[tuple[Any, int, DisplayProperties]]:
    """Yields each decoded frame that is used, how often it is, and how it is shown."""
    times = _read_times(path)
    with _open(path) as (container, stream):
        decoded = _decode(container, stream)
        first = _first(path, decoded)
        selected = timing.select(path, times, frames_per_second, first, as_filmed=as_filmed)
        for change in selected.changes:
            notice(f"{path}: {change}")
        display = _display(path, first, stream)
        others = islice(decoded, len(selected.copies) - 1) if times.ends_early else decoded
        whole = _checked(path, first, others, len(selected.copies))
        for copies, frame in zip(selected.copies, deinterlaced(whole), strict=True):
            if copies:
                yield frame, copies, display


def _display(path: Path, first: Any, stream: Any) -> DisplayProperties:
    display = DisplayProperties.of(first, stream)
    return replace(display, has_alpha=False) if display.has_alpha and not _any_visible(path) else display


def _checked(path: Path, first: Any, others: Iterator[Any], num_frames: int, start: int = 0) -> Iterator[Any]:
    """Yields all frames. Raises InputError if one is damaged, missing or has another size.

    `start`: the number of the first.
    """
    number = 0
    for number, frame in enumerate(chain([first], others), start=1):
        if frame.is_corrupt or number > num_frames:
            raise BadFootage(f"{path}: frame {start + number - 1} is damaged")
        if (frame.width, frame.height) != (first.width, first.height):
            sizes = f"{frame.width}x{frame.height}, the first frame is {first.width}x{first.height}"
            raise BadFootage(
                f"{path}: the frame size changes: frame {start + number - 1} is {sizes}; convert the video to one size"
            )
        yield frame
    if number < num_frames:
        raise BadFootage(f"{path}: only {number} of its {num_frames} frames can be decoded")


def _any_visible(path: Path) -> bool:
    """Returns False if all frames are transparent everywhere.

    Some programs write such an alpha channel beside good colours.
    """
    with _open(path) as (container, stream):
        return any(opacity(frame).any() for frame in _decode(container, stream))


def read_conversion(path: Path) -> dict[str, Any]:
    """Returns how the frames are converted that an earlier release read wrongly.

    Returns nothing for other videos, and if the file is missing or damaged.
    """
    if not path.is_file():
        return {}
    with suppress(BadFootage), _open(path) as (container, stream):
        first = _first(path, _decode(container, stream))
        display = DisplayProperties.of(first, stream)
        is_transparent = display.has_alpha and _is_partly_transparent(container, stream)
        found = {"interlaced": first.interlaced_frame, "transparent": is_transparent}
        return {**display.conversion(), **{name: True for name, value in found.items() if value}}
    return {}


def _is_partly_transparent(container: Any, stream: Any) -> bool:
    """Looks only at some frames from all parts of the video."""
    any_transparent = any_visible = False
    for n in range(COMPARED):
        time = (container.start_time or 0) + (container.duration or 0) * n // COMPARED
        container.seek(time)
        later = (
            frame
            for frame in _decode(container, stream)
            if frame.pts is None or frame.pts * stream.time_base * av.time_base >= time
        )
        for frame in islice(later, 1):
            any_transparent |= bool(opacity(frame).min() < 255)
            any_visible |= bool(opacity(frame).any())
        if any_transparent and any_visible:
            return True
    return False


def _read_times(path: Path) -> timing.Times:
    with _open(path) as (container, stream):
        return timing.read(path, container, stream, _decode)


def _first(path: Path, decoded: Iterator[Any]) -> Any:
    first = next(decoded, None)
    if first is None:
        raise BadFootage(f"{path}: has no frames")
    return first


def _decode(container: Any, stream: Any) -> Iterator[Any]:
    """Yields the frames.

    In a video that was cut without re-encoding, the first ones may refer to missing frames: they are left out.
    """
    decoder, has_keyframe, start = _decoder(stream), False, None
    for packet in with_heartbeats(container.demux(stream)):
        if packet.is_keyframe and not has_keyframe:
            has_keyframe, start = True, packet.pts
        is_early = not has_keyframe or (
            start is not None and packet.size and (packet.pts is None or packet.pts < start)
        )
        try:
            yield from decoder.decode(packet)
        except av.InvalidDataError:
            if not is_early:
                raise


def _decoder(stream: Any) -> Any:
    """Returns the decoder of the stream, or one that reads its alpha channel."""
    own = stream.codec_context
    if stream.metadata.get("alpha_mode") != "1" or own.name not in ALPHA_DECODERS:
        return own
    decoder: Any = av.CodecContext.create(ALPHA_DECODERS[own.name], "r")
    decoder.thread_count, decoder.options = own.thread_count, own.options
    decoder.colorspace, decoder.color_range = own.colorspace, own.color_range
    return decoder


@contextmanager
def _open(path: Path) -> Iterator[tuple[Any, Any]]:
    """Yields the container and its video stream. Converts errors of PyAV to InputError."""
    if not path.is_file():
        raise InputError(f"{path}: file not found")
    if path.stat().st_size == 0:
        raise BadFootage(f"{path}: is empty")
    strict = {"err_detect": "explode"}  # report damaged frames instead of repairing them silently
    try:
        with av.open(str(path.absolute()), options=strict, metadata_errors="replace") as container:
            stream: Any = container.streams.best("video")
            if stream is None or stream.codec_context is None:
                raise BadFootage(f"{path}: has no video that can be decoded")
            if stream.disposition & Disposition.attached_pic:
                raise BadFootage(f"{path}: has no video, only a cover picture")
            videos = [one for one in container.streams.video if not one.disposition & Disposition.attached_pic]
            if len(videos) > 1:
                notice(
                    f"{path}: has {len(videos)} videos; only the one with {stream.width}x{stream.height} pixels is read"
                )
            if stream.codec_context.colorspace not in SUPPORTED:
                raise BadFootage(
                    f"{path}: stores colours in a rare way that cannot be read; convert it to BT.709 first"
                )
            stream.codec_context.thread_count = 1
            stream.codec_context.options = strict
            yield container, stream
    except (av.FFmpegError, UnicodeDecodeError) as error:
        if isinstance(error, MemoryError | BlockingIOError):
            raise InputError(
                f"{path}: the machine lacks memory or threads to decode it: lower machine.workers"
            ) from None
        # FFmpeg also has these two for damaged files
        if isinstance(error, OSError) and error.errno not in (errno.EIO, errno.EPERM):
            raise _cannot_read(path, error) from None
        try:
            file_sha256(path)  # reads every byte
        except OSError as of_drive:
            raise _cannot_read(path, of_drive) from None
        raise BadFootage(f"{path}: is damaged or not a video ({getattr(error, 'strerror', None) or error})") from None


def _cannot_read(path: Path, error: OSError) -> InputError:
    return InputError(f"{path}: cannot be read ({error.strerror}): check its drive and its permissions")
