"""A key has the hashes of raw files from the last scan, so no result may be made from a file that has changed since."""

import json
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from pipeline import params, paths
from pipeline.clips import raw_files
from pipeline.engine.plan import Job
from pipeline.errors import InputError, some_names


@contextmanager
def refused(jobs: list[Job], dataset: str, source: params.Source) -> Iterator[None]:
    """The block computes these jobs. Raises InputError if one of their raw files changes before or during it.

    The results of such files are removed from the store. Only sizes and times are compared.
    """
    names = {name for job in jobs for name in _raw_files(job)}
    before = _states(names, source) if names else {}
    if changed := _changed_since_scan(before, dataset):
        raise InputError(f"{some_names(changed)} changed after the last scan: run `vid2vid scan {dataset}`")
    try:
        yield
    finally:
        edited = {name for name, state in _states(names, source).items() if state != before[name]} if names else set()
        for job in jobs:
            if not edited.isdisjoint(_raw_files(job)):
                with suppress(FileNotFoundError):  # it has failed, or has not begun
                    job.store.remove(job.key)
    if edited:
        raise InputError(
            f"{jobs[0].stage.name}@{dataset} is not recorded, because {some_names(sorted(edited))} changed while it "
            "ran; the results of other files are kept in the store, so run again"
        )


def _raw_files(job: Job) -> list[str]:
    if given := job.arguments.get("given"):
        return list(given.files)
    return list(job.arguments["item"].all_files) if "item" in job.arguments else []


def _states(names: set[str], source: params.Source) -> dict[str, Any]:
    """Returns the size and the times of each file, as a scan keeps them. None if it is missing."""
    root = raw_files.root(params.raw_path(source) or Path())
    other_roots = {setting: raw_files.root(path) for setting, path in params.other_paths(source).items()}
    states: dict[str, Any] = dict.fromkeys(names)
    for name in names:
        setting, _, rest = name[1:].partition("/")  # files outside of the source's path are called /SETTING/FILE
        file = other_roots.get(setting, root) / rest if name.startswith("/") else root / name
        with suppress(OSError):
            state = file.stat()
            states[name] = [state.st_size, [state.st_mtime_ns, state.st_ctime_ns]]
    return states


def _changed_since_scan(states: dict[str, Any], dataset: str) -> list[str]:
    """A dry run also scans, but does not write the table. So the hashes of both are compared, too."""
    if not states:
        return []
    try:
        scanned = json.loads((paths.store() / "scans" / f"{dataset}.json").read_bytes())
    except (FileNotFoundError, ValueError):  # the table has come with git
        return []
    hashes = raw_files.read(paths.files_table(dataset))
    return sorted(
        name for name in states.keys() & scanned.keys() if scanned[name] != [*(states[name] or ()), hashes[name]]
    )
