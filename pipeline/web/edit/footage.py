"""The frames of the footage in any order, and its shots."""

import json
from collections import OrderedDict
from collections.abc import Iterable, Iterator
from importlib.metadata import version
from pathlib import Path
from threading import Lock

from pipeline import params, paths
from pipeline.clips.sources.edit import shots_of
from pipeline.editing.layers import Shot
from pipeline.editing.tracks import FrameHashes, code_of
from pipeline.errors import InputError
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
        self._files = [recording.path / name for name in recording.files] if isinstance(recording, FrameFolder) else [recording.path]
        self._versions = [*map(_version, self._files)]

    def require_same(self, frames: Iterable[int]) -> None:
        """Raises InputError if the file of one of these frames has been replaced. Its tracks would be stored as those of the old one."""
        for n in {min(t, len(self._files) - 1) for t in frames}:
            if _version(self._files[n]) != self._versions[n]:
                raise InputError(f"{self._files[n]} has changed since the page was opened: stop `vid2vid edit`, and start it again")

    def frame(self, t: int) -> Picture:
        """The result is shared, and must not be changed."""
        with self._lock:
            if t in self._cache:
                self._cache.move_to_end(t)
                return self._cache[t]
            start = max((start for start in self._readers if 0 <= t - start <= NEAR), default=t)
            reader = self._readers.pop(start, None) or self.recording.read(range(t, len(self.recording)))
        self.require_same(range(start, t + 1))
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
        self.require_same(range(len(recording)))
        files = [(str(file.absolute()), file.stat().st_size, file.stat().st_ctime_ns) for file in self._files]
        settings = source.model_dump(include={"scene_threshold", "ignore_flashes", "accurate_colours"})
        key = key_of({"shots of": files, "release": version("vid2vid-pipeline"), **settings, **code_of(shots_of.__module__)})
        if not store.has(key):
            hashes = FrameHashes()
            frames = job.checking(hashes.hashing(recording), len(recording))
            spans = shots_of(recording, frames, source.scene_threshold, ignore_flashes=source.ignore_flashes)
            self.require_same(range(len(recording)))
            with store.writing(key) as folder:
                (folder / "shots.json").write_text(json.dumps([(span.start, span.stop, hashes.of(span)) for span in spans]))
        found = json.loads((store.path(key) / "shots.json").read_text())
        return [Shot(range(start, stop), self.read, "", recording.numbers, store, content, self._device) for start, stop, content in found]


def _version(file: Path) -> tuple[int, int] | None:
    """Returns its size and its modification time, or None if it is gone."""
    return (file.stat().st_size, file.stat().st_mtime_ns) if file.exists() else None
