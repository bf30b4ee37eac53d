"""Gives overlapping clips their frames, although the footage is read only once."""

import pickle
from collections.abc import Iterator
from itertools import dropwhile, islice
from typing import IO

from pipeline.preprocessing.clips.sources import SourceFrame

NumberedFrames = Iterator[tuple[int, SourceFrame]]
"""Frames with their positions in the footage. Those that are in no clip may be missing."""

IN_MEMORY = 2**27
"""Bytes. Further shared frames wait on the disk: at 4K, they take gigabytes."""


class ClipReader:
    """Reads clips in their order. Only two successive ones may overlap."""

    def __init__(self, frames: NumberedFrames, temporary: IO[bytes]) -> None:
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
        unread = islice(dropwhile(lambda numbered: numbered[0] < first, self._frames), clip.stop - first)
        self._position = clip.stop
        for t, frame in unread:
            if t >= next_start:
                pickle.dump(frame, self._shared, pickle.HIGHEST_PROTOCOL)
            yield frame
