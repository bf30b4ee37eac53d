"""The frames of the footage in any order, and its shots."""

import json
from collections import OrderedDict
from collections.abc import Iterator
from threading import Lock

from pipeline import params, paths
from pipeline.clips.sources.edit import shots_of
from pipeline.editing.layers import Shot
from pipeline.editing.tracks import FrameHashes
from pipeline.fingerprint import key_of
from pipeline.io.images.pixels import Picture
from pipeline.io.recording import FrameFolder, Recording
from pipeline.io.store import Store
from pipeline.web.edit.jobs import Job

CACHE_BYTES = 500_000_000
READERS, NEAR = 4, 30
"""So many readers stay open. One goes on to a frame that is at most NEAR ahead of it, because a jump takes longer."""


class Footage:
    def __init__(self, recording: Recording, device: str) -> None:
        self.recording, self._device = recording, device
        self._cache = OrderedDict[int, Picture]()
        self._most_cached = max(CACHE_BYTES // (3 * recording.width * recording.height), 8)
        self._readers: dict[int, Iterator[Picture]] = {}
        """By the frame that comes next."""
        self._lock = Lock()

    def frame(self, t: int) -> Picture:
        """The result is shared, and must not be changed."""
        with self._lock:
            if t in self._cache:
                self._cache.move_to_end(t)
                return self._cache[t]
            start = max((start for start in self._readers if 0 <= t - start <= NEAR), default=t)
            reader = self._readers.pop(start, None) or self.recording.read(range(t, len(self.recording)))
        decoded = dict(zip(range(start, t + 1), reader, strict=False))
        with self._lock:
            self._readers = dict([*self._readers.items(), (t + 1, reader)][-READERS:])
            self._cache |= decoded
            while len(self._cache) > self._most_cached:
                self._cache.popitem(last=False)
        return decoded[t]

    def read(self, frames: range) -> Iterator[Picture]:
        return map(self.frame, frames)

    def whole(self) -> Shot:
        """Stands in for the shots until they are known. Its tracks are not stored."""
        return Shot(range(len(self.recording)), self.read, numbers=self.recording.numbers, device=self._device)

    def shots(self, source: params.Edit, job: Job) -> list[Shot]:
        """Returns the same shots as the stage `clips` finds, so that both use the same tracks. They are kept in the store."""
        recording, store = self.recording, Store(paths.store())
        files = [recording.path / name for name in recording.files] if isinstance(recording, FrameFolder) else [recording.path]
        versions = [(str(file), file.stat().st_size, file.stat().st_ctime_ns) for file in files]
        key = key_of({"shots of": versions, **source.model_dump(include={"scene_threshold", "ignore_flashes", "accurate_colours"})})
        if not store.has(key):
            hashes = FrameHashes()
            frames = job.checking(hashes.hashing(recording), len(recording))
            spans = shots_of(recording, frames, source.scene_threshold, ignore_flashes=source.ignore_flashes)
            with store.writing(key) as folder:
                (folder / "shots.json").write_text(json.dumps([(span.start, span.stop, hashes.of(span)) for span in spans]))
        found = json.loads((store.path(key) / "shots.json").read_text())
        return [Shot(range(start, stop), self.read, "", recording.numbers, store, content, self._device) for start, stop, content in found]
