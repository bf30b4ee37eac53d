"""Lists the raw files of a data set with size and sha256 in data/<dataset>.files.csv.
DVC tracks this table, not the folder.

Files are hashed again only if their size or one of their times has changed. Some programs keep the modification time of
a file that they edit, but no program can set the time of the last change (ctime).
"""

import csv
import json
import os
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from pipeline import paths
from pipeline.errors import InputError, unreadable
from pipeline.fingerprint import file_sha256
from pipeline.io import folders, manifest, outputs, tables
from pipeline.progress import track

root = folders.root

MANY_FILES = 1000
"""With more new files, a scan shows its progress."""

OWN_LABELS = "/labels/"
"""Paths of raw files are relative, so they do not begin with a slash."""


def run(
    dataset: str,
    path: Path | None,
    others: Mapping[str, Path] | None = None,
    unused: Callable[[list[str]], set[str]] | None = None,
) -> list[dict[str, Any]]:
    """Writes the table and returns its rows. `path` is that of the source, or None if it has no files.

    `others`: further files or folders by the name of their setting. The table lists them as /SETTING/FILE.
    `unused` takes the names of all files, and returns those that need no hash.
    """
    if path == Path() or (path and not path.exists()):
        has_clips = paths.manifest(paths.stage(dataset, "clips")).is_file()
        advice = f": get it with `dvc pull {path}.dvc`" if Path(f"{path}.dvc").is_file() else ""
        advice += (
            f"; to continue with the clips that are there, run `dvc repro STAGE@{dataset}`, as in report@{dataset}"
            * has_clips
        )
        raise InputError(f"datasets.{dataset}.source.path: {path} is not a folder or file with footage{advice}")
    cache = paths.store() / "scans" / f"{dataset}.json"
    known: dict[str, list[Any]] = {}
    with suppress(FileNotFoundError, ValueError):  # if it is missing or damaged, all files are hashed again
        known = json.loads(cache.read_text())
    files: dict[str, list[Any]] = {}  # path -> [bytes, [modification time, time of the last change], sha256]
    found = _paths(path) if path else {}
    for setting, other in (others or {}).items():
        if not other.exists():
            raise InputError(f"datasets.{dataset}.source.{setting}: there is no folder or file {other}")
        found |= {f"/{setting}/{name}": file for name, file in _paths(other).items()}
    skipped = unused([*found]) if unused else set()
    for name, file in track(found.items(), "scanning" if len(found) - len(known) > MANY_FILES else "", len(found)):
        try:
            name.encode()
            state = os.stat(file)  # noqa: PTH116
        except UnicodeEncodeError:
            raise InputError(f"{file!r}: the file name is not UTF-8 text: rename it") from None
        except OSError as error:
            folders.refuse(error)
        version = [state.st_size, [state.st_mtime_ns, state.st_ctime_ns]]
        old = known.get(name, [])
        if name in skipped:
            files[name] = [*version, ""]
        else:
            files[name] = old if old[:2] == version and old[2] else [*version, file_sha256(Path(file))]
    rows = [{"path": name, "bytes": size, "sha256": sha256} for name, (size, _, sha256) in files.items()]
    manifest.write_table(paths.files_table(dataset), [*rows, *_own_labels(dataset)], ["path", "bytes", "sha256"])
    if files != known:
        with outputs.replacing(cache) as new:
            new.write_text(json.dumps(files))
    return rows


def _paths(path: Path) -> dict[str, str]:
    """Returns the path of each file by its name. With 100,000 files, text is seconds faster than Path."""
    folder = root(path)
    return {name: f"{folder}/{name}" for name in names(path)}


def names(path: Path) -> list[str]:
    """Returns the sorted names of all files of a source, except hidden ones and results of this project.

    Its path may be missing.
    """
    if path.is_dir():
        results = [
            file.parent.resolve()
            for file in (*paths.DATA.glob("*/*/manifest.csv"), *paths.REPORTS.glob("*/manifest.csv"))
        ]
        inside = tuple(
            f"{folder.relative_to(path.resolve())}/" for folder in results if folder.is_relative_to(path.resolve())
        )
        return [name for name in folders.files(path) if not name.startswith(inside)]
    return [path.name] if path.exists() else []


def _own_labels(dataset: str) -> list[dict[str, Any]]:
    """Returns rows for the files in data/NAME.labels. Their paths begin with OWN_LABELS, unlike those of raw files."""
    folder = paths.own_labels(dataset)
    files = [(name, folder / name) for name in folders.files(folder)] if folder.is_dir() else []
    return [
        {"path": OWN_LABELS + name, "bytes": file.stat().st_size, "sha256": file_sha256(file)} for name, file in files
    ]


def read(path: Path) -> dict[str, str]:
    """Returns the sha256 of each raw file in the table."""
    return {name: sha256 for name, sha256 in _read(path).items() if not name.startswith(OWN_LABELS)}


def read_own_labels(dataset: str) -> dict[str, str]:
    """Returns the sha256 of each file in data/NAME.labels, as the table has it."""
    table = paths.files_table(dataset)
    return (
        {name: sha256 for name, sha256 in _read(table).items() if name.startswith(OWN_LABELS)}
        if table.is_file()
        else {}
    )


def _read(path: Path) -> dict[str, str]:
    command = f"run `vid2vid scan {path.name.removesuffix('.files.csv')}`"
    if not path.is_file():
        raise InputError(f"{path} is missing: {command}")
    with unreadable(f"{path}: is damaged, {command}"), path.open(newline="", encoding="utf-8") as file:
        return {tables.plain(row["path"]): row["sha256"] for row in csv.DictReader(file)}
