"""Samples long video footage, so that the time of `vid2vid new` does not grow with it.

Lengths then come from the headers, and the stage `clips` finds bars, fades, shots and damage.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import partial
from itertools import islice
from math import ceil
from pathlib import Path

from pipeline.errors import BadFootage
from pipeline.io import video
from pipeline.io.images.pixels import Picture
from pipeline.preprocessing.clips import scene_cuts, transitions, trimming
from pipeline.preprocessing.clips.sources import Footage
from pipeline.runtime.progress import track
from pipeline.vision.boxes import Box

WHOLE_PIXELS = 800_000_000
FRAME_OVERHEAD = 400_000
"""Footage is read whole up to this many pixels: 600 frames of 720p, or 2,000 tiny ones. The search for shots takes as
long as decoding FRAME_OVERHEAD more pixels in each frame."""

EXCERPTS = 5
EXCERPT_FRAMES = 100
"""The sample has about this many excerpts of this length, evenly spread over the videos."""
MOST_SKIPPED = 250
"""x264's default distance between keyframes. Excerpts that began at keyframes would mostly begin just after a cut."""
MANY_VIDEOS = 100
"""With more, a bar shows the progress of reading their headers."""


def is_long(videos: Sequence[Path]) -> bool:
    """Returns whether the videos are too long to be read whole."""
    pixels = 0
    for path in track(videos, "reading the headers" if len(videos) > MANY_VIDEOS else "", len(videos)):
        with suppress(BadFootage):  # it is reported when the sequence is opened
            header = video.estimate_properties(path)
            pixels += header.num_frames * (header.width * header.height + FRAME_OVERHEAD)
    return pixels > WHOLE_PIXELS


def spread[T](values: Sequence[T]) -> Sequence[T]:
    """Returns at most EXCERPTS evenly spaced values: the videos to sample."""
    return values[:: max(1, ceil(len(values) / EXCERPTS))]


def open_video(path: Path, header: video.VideoProperties, num_videos: int) -> Footage:
    """Returns footage of the estimated length, whose `pictures` are only those of its excerpts."""
    count = max(1, min(EXCERPTS // num_videos, header.num_frames // EXCERPT_FRAMES))
    pictures = partial(_read_excerpts, path, count, EXCERPT_FRAMES / max(1, header.num_frames))
    return Footage(iter(()), header.num_frames, header.frames_per_second, pictures=pictures)


def _read_excerpts(path: Path, count: int, share: float) -> Iterator[Picture]:
    """Yields frames from `count` evenly spaced excerpts. `share`: the length of an excerpt, relative to the video."""
    for number in range(count):
        position = max(0, (number + 0.5) / count - share / 2)
        frames = video.excerpt(path, position, EXCERPT_FRAMES, most_skipped=MOST_SKIPPED)
        first = next(frames, None)
        yield from video.excerpt(path, 0, EXCERPT_FRAMES) if first is None else [first]
        yield from frames


def find_picture(path: Path) -> tuple[Box, Picture] | None:
    """Returns the part of a video's frames between their black bars, and one frame. None if it cannot be sampled."""
    frames = [rgb for n in range(EXCERPTS) for rgb in video.excerpt(path, (n + 0.5) / EXCERPTS, 1)]
    return (trimming.find(frames).picture, frames[len(frames) // 2]) if frames else None


def estimate_cuts(footage: Sequence[Footage]) -> int:
    """Counts the hard cuts in the sample, and extrapolates them to all frames."""
    marks: list[bool] = []
    for sequence in track(spread(footage), "sampling cuts", len(spread(footage))):
        pictures = sequence.pictures()
        while excerpt := [*transitions.mark_hard_cuts(islice(pictures, EXCERPT_FRAMES), scene_cuts.USUAL_THRESHOLD)]:
            marks += excerpt
    return round(sum(marks) * sum(sequence.num_frames for sequence in footage) / max(1, len(marks)))
