"""Reads the footage of an edit once, to find its shots.

The page, the stage and the model get the same, and so share their tracks.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path, PurePosixPath

import numpy as np

from pipeline import paths
from pipeline.io.folders import file_version
from pipeline.io.images.pixels import Picture, resized
from pipeline.io.recording import FrameFolder, Recording
from pipeline.io.store import Store
from pipeline.preprocessing.clips import scene_cuts
from pipeline.runtime import fingerprint, hashing
from pipeline.runtime.prefetch import read_ahead
from pipeline.runtime.progress import track
from vid2vid_apps.edit.things.footage import THUMBNAIL, Thumbnails
from vid2vid_apps.shared.shots import edited_code_fields, load_arrays, pixel_hash, save_arrays

VERSION = 1
"""Raise it when a change of the code changes cuts or decoded pixels, so that stored surveys are not used."""

Progress = Callable[[Iterable[Picture], int], Iterable[Picture]]
"""Takes the frames and their number, and yields the frames."""


@dataclass(frozen=True)
class FootageSurvey:
    cuts: np.ndarray
    hashes: np.ndarray
    thumbnails: Thumbnails
    """One hash and one thumbnail for each frame."""

    @classmethod
    def from_frames(
        cls, frames: Iterable[Picture], threshold: float | None, known_cuts: Iterable[int] = ()
    ) -> FootageSurvey:
        hashes, thumbnails = [], []

        def recorded_frames() -> Iterator[Picture]:
            for rgb in frames:
                hashes.append(pixel_hash(rgb))
                thumbnails.append(resized(rgb, THUMBNAIL))
                yield rgb

        cuts = scene_cuts.find_cuts(read_ahead(recorded_frames()), threshold or np.inf)
        return cls(np.array(sorted({*cuts, *known_cuts}), int), np.array(hashes), np.stack(thumbnails))

    @property
    def shots(self) -> list[range]:
        return scene_cuts.shot_ranges(self.cuts.tolist(), len(self.hashes))

    def content(self, frames: range) -> str:
        """Identifies these frames by their pixels, whatever file they come from."""
        return hashing.key_of({"frames": self.hashes[frames.start : frames.stop].tolist()})


def stored_survey(recording: Recording, threshold: float | None, progress: Progress | None = None) -> FootageSurvey:
    """Reads the footage, unless the store has a survey of the same files.

    Each subfolder of a folder of frames begins a shot.
    """
    folders = [PurePosixPath(file).parent for file in recording.files] if isinstance(recording, FrameFolder) else []
    new_folders = [t for t in range(1, len(folders)) if folders[t] != folders[t - 1]]
    store, key = Store(paths.store()), _cache_key(recording, [threshold, new_folders])
    if stored := load_arrays(store, key):
        return FootageSurvey(**stored)
    frames = progress(recording, len(recording)) if progress else track(recording, "finding cuts", len(recording))
    survey = FootageSurvey.from_frames(frames, threshold, new_folders)
    save_arrays(store, key, vars(survey))  # if a file has changed meanwhile, this key is never asked for again
    return survey


def footage_files(recording: Recording) -> list[Path]:
    if isinstance(recording, FrameFolder):
        return [recording.path / name for name in recording.files]
    return [recording.path]


def _cache_key(recording: Recording, settings: object) -> str:
    files = [(str(file.resolve()), file_version(file)) for file in footage_files(recording) if file.exists()]
    libraries = fingerprint.library_versions(fingerprint.reached_modules(__name__))
    return hashing.key_of(
        {"survey": VERSION, "files": files, "settings": settings, **libraries, **edited_code_fields(__name__)}
    )
