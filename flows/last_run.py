"""Remembers the state of all files after a run, so that the same run does nothing while none has changed.

With thousands of clips, DVC takes many seconds to find that there is nothing to do.
"""

import json
import os
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path

from pipeline import params, paths
from pipeline.engine.cache.file_hashes import named_files
from pipeline.io import outputs
from pipeline.params import yaml_file
from pipeline.params.file import load
from pipeline.runtime import hashing, source_code

STAGE_FILES = [paths.DVC_YAML, paths.TABLES_DVC_YAML]
LOCK_FILES = [file.with_suffix(".lock") for file in STAGE_FILES]


class LastRun:
    def __init__(self, name: str, datasets: list[str]) -> None:
        """Reads the state of settings, code and weights now, because somebody may edit them during the run."""
        self._file = paths.store() / "scans" / f"{name}.run"
        self._datasets = datasets
        files = [paths.PARAMS, *STAGE_FILES, *map(paths.files_table, datasets)]
        self._settings = [
            *(hashing.file_sha256(file) for file in files if file.is_file()),
            _hash_of_states(str(source_code.ROOT / package) for package in source_code.OWN_PACKAGES),
            _hash_of_states(
                str(file) for dataset in datasets for file in _named_files(load(paths.PARAMS).entry(dataset))
            ),
        ]

    def is_current(self) -> bool:
        with suppress(OSError, ValueError):
            settings, watched, state = json.loads(self._file.read_text())
            return bool(settings == self._settings and state == _hash_of_states(watched))
        return False

    def remember(self) -> None:
        """Saves the state of all dependencies and outputs in dvc.lock, except those of other datasets."""
        in_git = (file(dataset) for file in (paths.file_hashes, paths.main_scores) for dataset in self._datasets)
        pages = (paths.page(dataset, stage) / "index.html" for stage in paths.PAGES for dataset in self._datasets)
        watched = set(map(str, (*LOCK_FILES, *in_git, *pages)))
        for lock in filter(Path.is_file, LOCK_FILES):
            for name, stage in yaml_file.read(lock).get("stages", {}).items():
                if name.partition("@")[2] in ("", *self._datasets):
                    watched.update(file["path"] for file in (*stage.get("deps", []), *stage.get("outs", [])))
        watched -= {str(paths.files_table(name)) for name in self._datasets}  # each scan writes them again
        with suppress(OSError), outputs.replacing(self._file) as new:
            new.write_text(json.dumps([self._settings, sorted(watched), _hash_of_states(sorted(watched))]))


def _named_files(entry: params.Entry) -> Iterator[Path]:
    """Returns the files that count in keys, but that only a scan tells DVC of: weights, own backends and a palette."""
    return (file for section in params.SECTION_NAMES for _, file in named_files(entry, section))


def _hash_of_states(watched: Iterable[str]) -> str:
    return hashing.key_of({path: sorted(_file_states(Path(path))) for path in watched if Path(path).exists()})


def _file_states(entry: Path | os.DirEntry[str]) -> Iterator[tuple[str, int, int, int]]:
    """Yields the path, inode, size and time of last change of each file.

    No program can set back that time. It also changes if the store or DVC's cache loses its hard link.
    """
    if not entry.is_dir():
        state = entry.stat()
        yield os.fspath(entry), state.st_ino, state.st_size, state.st_ctime_ns
    elif entry.name != "__pycache__":
        for child in list(os.scandir(entry)):
            yield from _file_states(child)
