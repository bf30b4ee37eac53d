"""Gives overlapping clips their frames, although the footage is read only once."""

import pickle
from collections.abc import Iterator
from itertools import islice
from typing import IO

from pipeline.preprocessing.clips.sources import SourceFrame

IN_MEMORY = 2**27
"""Bytes. Further shared frames wait on the disk: at 4K, they take gigabytes."""


class ClipReader:
    """Reads clips in their order. Only two successive ones may overlap."""

    def __init__(self, frames: Iterator[SourceFrame], temporary: IO[bytes]) -> None:
        self._frames = frames
        self._shared = temporary
        self._position = 0

    def read(self, clip: range, next_start: int) -> Iterator[SourceFrame]:
        """Yields the frames of a clip, and keeps those from `next_start` on, where the next clip begins."""
        self._shared.seek(0)
        for _ in range(clip.start, self._position):
            yield pickle.load(self._shared)
        self._shared.seek(0)
        first = max(clip.start, self._position)
        unread = islice(self._frames, first - self._position, clip.stop - self._position)
        self._position = clip.stop
        for t, frame in enumerate(unread, start=first):
            if t >= next_start:
                pickle.dump(frame, self._shared, pickle.HIGHEST_PROTOCOL)
            yield frame
