"""Finds the size, length and frame rate of a video, and samples its frames, without decoding all of it."""

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from fractions import Fraction
from functools import cache
from itertools import islice
from pathlib import Path

import av

from pipeline.errors import BadFootage
from pipeline.io.images.pixels import Picture
from pipeline.io.video import decoding, frame_rate
from pipeline.io.video.display import DisplayProperties
from pipeline.io.video.timestamps import FIELDS_PER_SECOND

SAME_RATE = 0.005
"""Frame rates that differ by less than this share count as equal."""


@dataclass(frozen=True)
class VideoProperties:
    num_frames: int
    height: int
    width: int
    """The size of the frames that `reading.frames` yields."""
    frames_per_second: str
    """A fraction such as 30000/1001."""
    rate_varies: bool = False
    """Whether frames are repeated or left out to get a constant frame rate."""
    in_gaps: tuple[int, ...] = ()
    """The frames that only fill a gap in the timestamps."""

    def is_as_fast_as(self, other: VideoProperties) -> bool:
        """Returns whether both have the same frame rate. 30 and 29.97 frames per second count as equal."""
        return abs(Fraction(self.frames_per_second) / Fraction(other.frames_per_second) - 1) < SAME_RATE

    def __str__(self) -> str:
        return f"{self.width}x{self.height} at {float(Fraction(self.frames_per_second)):.4g} frames/s"


def properties(
    path: Path, frames_per_second: float | None = None, cadence: frame_rate.Cadence | None = None
) -> VideoProperties:
    """Returns the properties of the video that `reading.frames` yields. Decodes only the first frame."""
    times = decoding.read_times(path)
    with decoding.open_video(path) as (container, stream):
        first = decoding.first_frame(path, decoding.decode(container, stream))
        selected = frame_rate.select(path, times, frames_per_second, first, cadence=cadence)
        height, width = DisplayProperties.from_stream(first, stream).size
    rate = f"{selected.rate.numerator}/{selected.rate.denominator}"
    return VideoProperties(sum(selected.copies), height, width, rate, selected.rate_varies, selected.in_gaps)


def estimate_properties(path: Path, frames_per_second: float | None = None) -> VideoProperties:
    """Estimates `properties` from the header. Reads the timestamps only if the header does not settle the rate."""
    try:
        state = path.stat()
    except OSError:
        return properties(path)  # it reports the error
    own = _own_properties(path.absolute(), state.st_size, state.st_mtime_ns) or properties(path)
    own_rate = Fraction(own.frames_per_second)
    if frames_per_second is None:
        return own
    if own.rate_varies or frames_per_second > own_rate * frame_rate.MAX_SPEEDUP:
        return properties(path, frames_per_second)
    num_frames = int(((own.num_frames - 1) / own_rate + frame_rate.TIME_TOLERANCE) * frames_per_second) + 1
    rate = Fraction(frames_per_second).limit_denominator(1001)
    return replace(own, num_frames=num_frames, frames_per_second=f"{rate.numerator}/{rate.denominator}")


@cache
def _own_properties(path: Path, size: int, mtime_ns: int) -> VideoProperties | None:
    """Returns what the header says, or None if its rates disagree. The first frame says how the video is turned."""
    with decoding.open_video(path) as (container, stream):
        first = decoding.first_frame(path, decoding.decode(container, stream))
        height, width = DisplayProperties.from_stream(first, stream).size
        seconds = stream.duration * stream.time_base if stream.duration else (container.duration or 0) / av.time_base
        average, usual = Fraction(stream.average_rate or 0), Fraction(stream.guessed_rate or 0)
    if first.interlaced_frame:  # either rate may count fields
        usual = average if average < FIELDS_PER_SECOND else Fraction(0)
    if not (seconds and average and usual) or abs(average / usual - 1) >= SAME_RATE:
        return None
    return VideoProperties(round(seconds * usual), height, width, f"{usual.numerator}/{usual.denominator}")


def header_rate(path: Path) -> float | None:
    """Returns the frame rate in the header. None for a bare stream without one, for which FFmpeg assumes 25."""
    with decoding.open_video(path) as (container, stream):
        if container.format.name in ("h264", "hevc") and not stream.codec_context.framerate:
            return None
        return float(stream.guessed_rate or stream.average_rate or 0)


def excerpt(path: Path, position: float, length: int, *, most_skipped: int = 0) -> Iterator[Picture]:
    """Yields up to `length` frames from about `position`, a share of the duration. Ends early at any damage.

    It jumps to the keyframe before that time, and then skips at most `most_skipped` frames to reach it.
    """
    with suppress(BadFootage), decoding.open_video(path) as (container, stream):
        display = DisplayProperties.from_stream(decoding.first_frame(path, decoding.decode(container, stream)), stream)
        start = (container.start_time or 0) + int(position * (container.duration or 0))
        container.seek(start)
        later = (
            frame
            for t, frame in enumerate(decoding.decode(container, stream, display))
            if t >= most_skipped or (frame.time or 0) >= start / av.time_base
        )
        for frame in islice(later, length):
            yield display.rgb(frame, accurate=False)
