"""Refuses results of raw files that have changed since the last scan, because keys have the hashes of that scan."""

import json
import shutil
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from pipeline import params, paths
from pipeline.engine.plan import Job
from pipeline.errors import InputError, format_names
from pipeline.preprocessing.clips import raw_files
from pipeline.runtime.hashing import file_sha256


@contextmanager
def require_unchanged(jobs: list[Job], dataset: str, source: params.Source) -> Iterator[None]:
    """Raises InputError if a raw file of these jobs changes before or during the block that computes them.

    The results of such files are removed from the store.
    """
    files = _paths({name for job in jobs for name in _raw_files(job)}, source)
    before = {name: _state(file) for name, file in files.items()}
    if changed := _changed_since_scan(files, before, dataset):
        raise InputError(f"{format_names(changed)} changed after the last scan: run `vid2vid scan {dataset}`")
    try:
        yield
    finally:
        edited = {name for name, file in files.items() if _state(file) != before[name]}
        for job in jobs:
            if not edited.isdisjoint(_raw_files(job)):
                shutil.rmtree(job.store.work_path(job.key), ignore_errors=True)  # the parts of a long video
                with suppress(FileNotFoundError):  # it has failed, or has not begun
                    job.store.remove(job.key)
    if edited:
        raise InputError(
            f"{jobs[0].stage.name}@{dataset} is not recorded, because {format_names(sorted(edited))} changed while it "
            "ran; the results of other files are cached, so run again"
        )


def _raw_files(job: Job) -> list[str]:
    if given := job.arguments.get("given"):
        return list(given.files)
    return list(job.arguments["sequence"].all_files) if "sequence" in job.arguments else []


def _paths(names: set[str], source: params.Source) -> dict[str, Path]:
    root = raw_files.root(params.raw_path(source) or Path())
    other_roots = {setting: raw_files.root(path) for setting, path in params.other_paths(source).items()}
    files = {}
    for name in names:
        setting, _, rest = name[1:].partition("/")  # files outside of the source's path are called /SETTING/FILE
        files[name] = other_roots.get(setting, root) / rest if name.startswith("/") else root / name
    return files


def _state(file: Path) -> list[Any]:
    """Returns the size and the times of a file, as a scan keeps them. Empty if it is missing."""
    with suppress(OSError):
        state = file.stat()
        return [state.st_size, [state.st_mtime_ns, state.st_ctime_ns]]
    return []


def _changed_since_scan(files: dict[str, Path], states: dict[str, list[Any]], dataset: str) -> list[str]:
    """Reads only the files whose times are not those of the scan, as in a copy of the project."""
    last_scan = paths.store() / "scans" / f"{dataset}.json"
    if not files or not last_scan.is_file():  # the table has come with git
        return []
    scanned, hashes = json.loads(last_scan.read_bytes()), raw_files.read(paths.files_table(dataset))
    in_doubt = (name for name in files if states[name] and scanned.get(name) != [*states[name], hashes[name]])
    return sorted(name for name in in_doubt if file_sha256(files[name]) != hashes[name])
