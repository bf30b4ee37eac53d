"""Finds the size, length and frame rate of a video without decoding all of it."""

from dataclasses import dataclass
from fractions import Fraction
from pathlib import Path

import av

from pipeline.io.video import decoding, frame_rate
from pipeline.io.video.display import DisplayProperties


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

    def is_as_fast_as(self, other: "VideoProperties") -> bool:
        """Returns whether both have the same frame rate. 30 and 29.97 frames per second count as equal."""
        return abs(Fraction(self.frames_per_second) / Fraction(other.frames_per_second) - 1) < 0.005

    def __str__(self) -> str:
        return f"{self.width}x{self.height} at {float(Fraction(self.frames_per_second)):.4g} frames/s"


def properties(path: Path, frames_per_second: float | None = None) -> VideoProperties:
    """Returns the properties of the video that `reading.frames` yields. Decodes only the first frame."""
    times = decoding.read_times(path)
    with decoding.open_video(path) as (container, stream):
        first = decoding.first_frame(path, decoding.decode(container, stream))
        selected = frame_rate.select(path, times, frames_per_second, first)
        height, width = DisplayProperties.from_stream(first, stream).size
    rate = f"{selected.rate.numerator}/{selected.rate.denominator}"
    return VideoProperties(sum(selected.copies), height, width, rate, selected.rate_varies, selected.in_gaps)


def estimate_properties(path: Path, frames_per_second: float) -> VideoProperties:
    """Estimates `properties` from the header. Decodes only the first frame, which says how the video is turned."""
    with decoding.open_video(path) as (container, stream):
        height, width = DisplayProperties.from_stream(
            decoding.first_frame(path, decoding.decode(container, stream)), stream
        ).size
        seconds = stream.duration * stream.time_base if stream.duration else (container.duration or 0) / av.time_base
        own_rate = stream.average_rate or 0
    if not seconds or own_rate < frames_per_second:  # only the timestamps can tell
        return properties(path, frames_per_second)
    num_frames = int((seconds - 1 / own_rate + frame_rate.TIME_TOLERANCE) * frames_per_second) + 1
    return VideoProperties(num_frames, height, width, str(Fraction(frames_per_second).limit_denominator(1001)))
