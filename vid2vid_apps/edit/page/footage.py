"""Reads the frames of the footage in any order, with a cache, and finds its shots."""

from collections import OrderedDict
from collections.abc import Iterable, Iterator
from dataclasses import replace
from pathlib import Path
from threading import Lock

from pipeline import params, paths
from pipeline.errors import InputError
from pipeline.io.images.pixels import Picture
from pipeline.io.recording import Recording
from pipeline.io.store import Store
from vid2vid_apps.edit.page.jobs import PageJob
from vid2vid_apps.edit.survey import footage_files, stored_survey
from vid2vid_apps.shared.shots import Shot

CACHE_BYTES = 500_000_000
MAX_OPEN_READERS = 4
"""The number of readers of the footage that stay open."""
MAX_SKIPPED_FRAMES = 30
"""A reader goes on to a frame that is at most this many frames ahead, because a jump takes longer."""


class CachedFootage:
    def __init__(self, recording: Recording, device: str) -> None:
        self.recording, self._device = recording, device
        self._cache = OrderedDict[int, Picture]()
        self._most_cached = max(CACHE_BYTES // (3 * recording.width * recording.height), 8)
        self._readers: dict[int, Iterator[Picture]] = {}
        """By the frame that comes next."""
        self._lock = Lock()
        self._files = footage_files(recording)
        self._versions = [*map(_version, self._files)]

    def require_unchanged(self, frames: Iterable[int]) -> None:
        """Raises InputError if the file of one of these frames has been replaced.

        Its tracks would be stored as those of the old one.
        """
        for n in {min(t, len(self._files) - 1) for t in frames}:
            if _version(self._files[n]) != self._versions[n]:
                raise InputError(
                    f"{self._files[n]} has changed since the page was opened: stop `vid2vid edit`, and start it again"
                )

    def frame(self, t: int) -> Picture:
        """Returns frame t. The array is shared, and must not be changed."""
        with self._lock:
            if t in self._cache:
                self._cache.move_to_end(t)
                return self._cache[t]
            start = max((start for start in self._readers if 0 <= t - start <= MAX_SKIPPED_FRAMES), default=t)
            reader = self._readers.pop(start, None) or self.recording.read(range(t, len(self.recording)))
        self.require_unchanged(range(start, t + 1))
        decoded = dict(zip(range(start, t + 1), reader, strict=False))
        with self._lock:
            self._readers = dict([*self._readers.items(), (t + 1, reader)][-MAX_OPEN_READERS:])
            self._cache |= decoded
            while len(self._cache) > self._most_cached:
                self._cache.popitem(last=False)
        return decoded[t]

    def read(self, frames: range) -> Iterator[Picture]:
        return map(self.frame, frames)

    def as_single_shot(self) -> Shot:
        """Returns all frames as one shot, which stands in until the cuts are known. Its tracks are not stored."""
        return Shot(range(len(self.recording)), self.read, numbers=self.recording.numbers, device=self._device)

    def shots(self, source: params.Edit, job: PageJob) -> list[Shot]:
        self.require_unchanged(range(len(self.recording)))
        survey = stored_survey(self.recording, source.scene_threshold, job.with_progress)
        self.require_unchanged(range(len(self.recording)))
        return [
            replace(self.as_single_shot(), frames=shot, store=Store(paths.store()), content=survey.content(shot))
            for shot in survey.shots
        ]


def _version(file: Path) -> tuple[int, int] | None:
    """Returns its size and its modification time, or None if it is gone."""
    return (file.stat().st_size, file.stat().st_mtime_ns) if file.exists() else None
