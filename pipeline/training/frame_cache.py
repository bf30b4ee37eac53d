"""Keeps decoded frames, maps and optical flow in memory, because training reads each of them many times.

The cache fills up and then stays as it is. Windows are drawn evenly from all frames, so eviction would not raise the
hit rate. And with a full cache, readers may skip the pixels that a window does not need.
"""

from collections.abc import Callable, Hashable
from pathlib import Path
from threading import Lock

import numpy as np

from pipeline.io import arrays
from pipeline.maps.conditions.transform import Frames
from pipeline.runtime import resources, torchrun
from pipeline.runtime.progress import heartbeat

MEMORY_SHARE = 1 / 8
"""The share of a machine's memory for the caches of all processes of a training run. That is 2 GB on a laptop with
16 GB, which holds ten seconds at 960x540, and leaves the rest to the networks and to other programs."""
MAX_BYTES = 16_000_000_000
"""The limit for one process, because a large machine may run a separate training on each of its GPUs."""

Decode = Callable[[list[int]], np.ndarray]
"""Returns the frames with these numbers as a new array."""


def budget() -> int:
    """Returns the number of bytes that this process may cache."""
    return min(MAX_BYTES, int(MEMORY_SHARE * resources.memory()) // torchrun.this_process().local_world_size)


class FrameCache:
    """Stores frames until they reach `max_bytes`. Threads may share it."""

    def __init__(self, max_bytes: int) -> None:
        self.max_bytes, self.num_bytes = max_bytes, 0
        self._arrays: dict[Hashable, dict[int, np.ndarray]] = {}
        self._lock = Lock()

    @property
    def is_full(self) -> bool:
        return self.num_bytes >= self.max_bytes

    def read(
        self, file: Path, key: Hashable, frames: list[int], decode: Decode, *, decode_part: Decode | None = None
    ) -> Frames:
        """Returns these frames, and decodes those that are not cached. Cached frames are read-only.

        `key` must hold all that the result of `decode` depends on, except for the content of `file`.
        `decode_part` replaces `decode` once the cache is full. It may skip the pixels that the caller does not need.
        """
        key = arrays.file_version(file), key
        cached = self._arrays.get(key, {})
        missing = [t for t in frames if t not in cached]
        heartbeat()
        if not missing:
            return [cached[t] for t in frames]
        if self.is_full:
            decoded = (decode_part or decode)(missing)
        else:
            decoded = decode(missing)
            self._store(key, missing, decoded)
        if len(missing) == len(frames):
            return decoded  # an array, which saves the caller a copy
        new = dict(zip(missing, decoded, strict=True))
        return [new[t] if t in new else cached[t] for t in frames]

    def clear(self) -> None:
        """Frees all frames."""
        with self._lock:
            self._arrays, self.num_bytes = {}, 0

    def _store(self, key: Hashable, frames: list[int], decoded: np.ndarray) -> None:
        for t, frame in zip(frames, decoded, strict=True):
            copy = frame.copy()  # the caller may write to `decoded`
            copy.flags.writeable = False
            with self._lock:
                if self.is_full:
                    return
                cached = self._arrays.setdefault(key, {})
                if t not in cached:
                    cached[t] = copy
                    self.num_bytes += copy.nbytes


CACHE = FrameCache(budget())
"""The cache of all windows of this process."""
