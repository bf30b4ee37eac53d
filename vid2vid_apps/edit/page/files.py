"""The keyframes, masks and settings of an edit. Each change is on the disk before it is shown, and can be undone."""

import hashlib
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from threading import RLock
from typing import Any

from pipeline import params, paths
from pipeline.errors import InputError
from pipeline.io import folders, outputs
from pipeline.io.file_order import likeliest_numbers
from pipeline.io.images.files import filter_images
from pipeline.io.recording import Recording
from pipeline.params.file import load
from pipeline.web.replaced_files import keep_copy
from vid2vid_apps.edit.keyframes.strokes import Strokes, find_strokes, is_strokes_file, read_strokes
from vid2vid_apps.edit.things.mask_files import read_things
from vid2vid_apps.edit.things.thing import MarkedThing

MOST_UNDO_STEPS = 200
"""The number of changes that can be undone."""

Versions = dict[Path, tuple[int, int]]
"""The size of each file, and the time of its last change."""


@dataclass(frozen=True)
class SavedEdit:
    source: params.Edit
    things: list[MarkedThing]
    strokes: dict[int, Strokes]
    keyframes: Versions
    """Keyframes take longer to read, so that is a job."""


@dataclass
class FileChanges:
    """The content of files, or None for a missing one, and values of settings.

    `things` has only those that change; None deletes one.
    """

    files: dict[Path, bytes | None] = field(default_factory=dict)
    settings: dict[str, Any] = field(default_factory=dict)
    things: dict[str, Any] = field(default_factory=dict)
    renamed: dict[str, str] = field(default_factory=dict)
    """The new names of things. They keep their order."""


class Files:
    """Reads the files of an edit, and changes them in steps that can be undone.

    `set_source` writes some settings of the dataset's source to params.yaml.
    """

    def __init__(self, dataset: str, recording: Recording, set_source: Callable[[dict[str, Any]], None]) -> None:
        self.dataset, self.recording, self._set_source = dataset, recording, set_source
        self.lock = RLock()
        self.undoable, self.redoable = list[FileChanges](), list[FileChanges]()
        self.check: Callable[[FileChanges], None] = lambda _: None
        """Gets each step before it is written, also those of undo and redo. It raises an error to refuse one."""
        self._own = set[bytes]()
        """The hashes of what this page has written."""
        self._cache: dict[str, tuple[Any, Any]] = {}
        source = self.source()
        self.keyframes_folder, self.things_folder = Path(str(source.keys)).expanduser(), source.things_folder

    def source(self) -> params.Edit:
        source = self._cached(
            "source", folders.file_version(paths.PARAMS), lambda: load(paths.PARAMS).entry(self.dataset).source
        )
        if not isinstance(source, params.Edit) or not source.keys:
            raise InputError(
                f"{self.dataset} is not an edit with keyframes: to edit its footage, run `vid2vid edit VIDEO`"
            )
        return source

    def versions(self) -> Versions:
        versions = {}
        for file in (paths.PARAMS, *_images_in(self.keyframes_folder), *_images_in(self.things_folder)):
            with suppress(FileNotFoundError):  # another program is replacing it
                versions[file] = folders.file_version(file)
        return versions

    def read(self) -> SavedEdit:
        with self.lock:
            source, versions = self.source(), self.versions()
            masks = {file: version for file, version in versions.items() if file.is_relative_to(self.things_folder)}
            names = [file.relative_to(self.things_folder).as_posix() for file in masks]
            things = self._cached(
                "things",
                (masks, source.things),
                lambda: read_things(self.things_folder, names, source.things, self.recording),
            )
            strokes = {t: self.strokes(file) for t, file in self.stroke_files().items()}
            keyframes = {
                file: version
                for file, version in versions.items()
                if file.is_relative_to(self.keyframes_folder) and not is_strokes_file(file.name)
            }
            return SavedEdit(source, things, strokes, keyframes)

    def stroke_files(self) -> dict[int, Path]:
        names = [file.relative_to(self.keyframes_folder).as_posix() for file in _images_in(self.keyframes_folder)]
        return find_strokes(self.keyframes_folder, names, self.recording)

    def strokes(self, file: Path) -> Strokes:
        strokes: Strokes = self._cached(
            str(file), folders.file_version(file), lambda: read_strokes(file, self.recording.size)
        )
        return strokes

    def files_of_frame(self, folder: Path, t: int) -> list[Path]:
        """Returns the keyframes or masks of a frame, however they are named."""
        number = [self.recording.numbers[t]]
        return [
            file
            for file in _images_in(folder)
            if likeliest_numbers(file.name)[:1] == number and not is_strokes_file(file.name)
        ]

    def new_file(self, folder: Path, t: int, ending: str = ".png") -> Path:
        return folder / f"frame_{self.recording.numbers[t]:04d}{ending}"

    @contextmanager
    def changing(self) -> Iterator[FileChanges]:
        """Yields a step to fill. It is applied at the end of the block."""
        with self.lock:
            yield (step := FileChanges())
            if step != FileChanges():
                self.undoable = [*self.undoable[1 - MOST_UNDO_STEPS :], self._apply(step)]
                self.redoable = []

    def undo(self) -> None:
        self._apply_last(self.undoable, self.redoable)

    def redo(self) -> None:
        self._apply_last(self.redoable, self.undoable)

    def _apply_last(self, steps: list[FileChanges], opposite_steps: list[FileChanges]) -> None:
        """Applies the last of `steps`, and moves its reverse to `opposite_steps`."""
        with self.lock:
            if steps:
                opposite_steps.append(self._apply(steps[-1]))
                steps.pop()

    def _apply(self, step: FileChanges) -> FileChanges:
        """Writes the changes, and returns the step that undoes them.

        In this order, a kill never leaves the setting of a thing without its mask.
        """
        own_folders = self.keyframes_folder.resolve(), self.things_folder.resolve()
        if outside := [file for file in step.files if not any(map(file.parent.resolve().is_relative_to, own_folders))]:
            raise InputError(f"{outside[0]} is not in the folders of {self.dataset}, so the page does not change it")
        self.check(step)
        files = {file: file.read_bytes() if file.is_file() else None for file in step.files}
        things = {name: thing.as_settings() for name, thing in self.source().things.items()}
        before = FileChanges(
            files,
            {name: source_setting(self.source(), name) for name in step.settings},
            {name: things.get(name) for name in step.things},
        )
        before.renamed = {new: old for old, new in step.renamed.items()}
        changed = {**things, **step.things}
        things = {step.renamed.get(name, name): values for name, values in changed.items() if values}
        for file, content in files.items():
            if content is not None and hashlib.sha256(content).digest() not in self._own:
                keep_copy(file, self.keyframes_folder)
        for file, content in step.files.items():
            if content is not None:
                self._own.add(hashlib.sha256(content).digest())
                if file.is_symlink():  # it may lead to the footage
                    file.unlink()
                with outputs.replacing(file) as unfinished:
                    unfinished.write_bytes(content)
        if settings := step.settings | ({"things": things} if step.things or step.renamed else {}):
            self._set_source(settings)
        for file in (file for file, content in step.files.items() if content is None):
            file.unlink(missing_ok=True)
            if file.parent != self.keyframes_folder and not any(file.parent.iterdir()):
                file.parent.rmdir()
        return before

    def _cached(self, name: str, version: Any, compute: Callable[[], Any]) -> Any:
        if name not in self._cache or self._cache[name][0] != version:
            self._cache[name] = version, compute()
        return self._cache[name][1]


def source_setting(source: params.Edit, name: str) -> Any:
    """Returns a setting of the source as params.yaml has it, without the defaults of its fields."""
    return source.model_dump(include={name}, exclude_defaults=True).get(name, getattr(source, name))


def _images_in(folder: Path) -> list[Path]:
    return [folder / name for name in filter_images(folders.list_files(folder))] if folder.is_dir() else []
