"""Clips that are decoded while they are scored, and stored nowhere."""

from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path

from pipeline.evaluation.real_clips import ReadFrame, RealClip
from pipeline.io.images.pixels import Picture

Decode = Callable[[], Iterator[Picture]]
"""Yields the frames of a video from its start."""

KEPT_FRAMES = 16
"""Scores go through a video from start to end, and look back by a few frames."""


@dataclass(frozen=True, kw_only=True)
class StreamedClip(RealClip):
    decode: Decode
    frame_size: tuple[int, int]
    given: int = 0
    folder: Path = Path()
    optical_flow: Path | None = None

    @property
    def size(self) -> tuple[int, int]:
        return self.frame_size

    def rgb(self, t: int) -> Picture:
        return frame_reader(self.decode)(t)


@lru_cache(maxsize=2)
def frame_reader(decode: Decode) -> ReadFrame:
    """Returns a function that reads frames by their number. Only the real and the fake video of one clip stay open."""
    frames, count = decode(), 0
    recent = deque[Picture](maxlen=KEPT_FRAMES)

    def read(t: int) -> Picture:
        nonlocal frames, count
        if t < count - len(recent):
            frames, count = decode(), 0
            recent.clear()
        while count <= t:
            recent.append(next(frames))
            count += 1
        return recent[t - count]

    return read
