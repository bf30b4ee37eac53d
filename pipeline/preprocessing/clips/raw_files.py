"""Lists the raw files of a dataset with size and sha256 in data/<dataset>.files.csv.

DVC tracks this table, not the folder.

Files are hashed again only if their size or one of their times has changed. Some programs keep the modification time of
a file that they edit, but no program can set the time of the last change (ctime).
"""

import csv
import json
import os
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import cache
from multiprocessing.pool import ThreadPool
from pathlib import Path
from time import monotonic
from typing import Any

from pipeline import paths
from pipeline.errors import InputError, as_input_error
from pipeline.io import folders, manifest, outputs, tables
from pipeline.runtime import fingerprint, source_code
from pipeline.runtime.hashing import file_sha256, key_of
from pipeline.runtime.progress import track
from pipeline.runtime.resources import cores

root = folders.root

MANY_FILES = 1000
"""With more new files, a scan shows its progress."""
SAVE_SECONDS = 30
"""A scan saves its hashes this often, in case it is killed."""

OWN_LABELS = "/labels/"
"""Paths of raw files are relative, so they do not begin with a slash."""


def run(
    dataset: str,
    path: Path | None,
    others: Mapping[str, Path] | None = None,
    unused: Callable[[list[str]], set[str]] | None = None,
    *,
    dry: bool = False,
) -> list[dict[str, Any]]:
    """Writes the table, unless `dry`, and returns its rows. `path` is that of the source, or None if it has no files.

    `others`: further files or folders by the name of their setting. The table lists them as /SETTING/FILE.
    `unused` takes the names of all files, and returns those that need no hash.
    """
    if path == Path() or (path and not folders.exists(path)):
        raise _missing_footage_error(dataset, path)
    cache_file = paths.store() / "scans" / f"{dataset}.json"
    known: dict[str, list[Any]] = {}
    with suppress(FileNotFoundError, ValueError):  # if it is missing or damaged, all files are hashed again
        known = json.loads(cache_file.read_text())
    files: dict[str, list[Any]] = {}  # path -> [bytes, [modification time, time of the last change], sha256]
    path_of = _paths_by_name(path) if path else {}
    last_rows = []
    with suppress(InputError):  # the scan replaces a damaged table
        last_rows = last_scan(dataset)
    if path and path.is_dir():
        _require_no_emptied_folder(dataset, path, path_of, last_rows)
    for setting, other in (others or {}).items():
        if not folders.exists(other):
            raise InputError(f"datasets.{dataset}.source.{setting}: there is no folder or file {other}")
        path_of |= {f"/{setting}/{name}": file for name, file in _paths_by_name(other).items()}
    skipped = unused([*path_of]) if unused else set()
    for name, file in path_of.items():
        try:
            name.encode()
            state = os.stat(file)  # noqa: PTH116
        except UnicodeEncodeError:
            raise InputError(f"{file!r}: the file name is not UTF-8 text: rename it") from None
        except OSError as error:
            folders.raise_unreadable(error)
        version = [state.st_size, [state.st_mtime_ns, state.st_ctime_ns]]
        old = known.get(name, [])
        files[name] = old if old[:2] == version else [*version, ""]
    new = {name: Path(path_of[name]) for name, (_, _, sha256) in files.items() if not (sha256 or name in skipped)}
    if new or files != known:
        _add_hashes(files, new, cache_file)
    rows = [
        {"path": name, "bytes": size, "sha256": "" if name in skipped else sha256}
        for name, (size, _, sha256) in files.items()
    ]
    rows += _own_label_rows(dataset)
    if skipped and _has_only_more_hashes(last_rows, rows):  # DVC would take a new table for changed footage
        rows = last_rows
    if not dry:
        manifest.write_table(paths.files_table(dataset), rows, ["path", "bytes", "sha256"])
    return rows


def _add_hashes(files: dict[str, list[Any]], new: dict[str, Path], cache_file: Path) -> None:
    """Hashes the `new` files on all cores, and saves `files` with their hashes, also if it is interrupted."""

    def save() -> float:
        with outputs.replacing(cache_file) as unfinished:
            unfinished.write_text(json.dumps(files))
        return monotonic()

    saved_at = monotonic()
    # Unlike ThreadPoolExecutor, this pool does not wait for the end of a long video after Ctrl-C.
    with outputs.clean_up_on_signals(), ThreadPool(cores()) as pool:
        try:
            hashes = pool.imap_unordered(lambda name: (name, file_sha256(new[name])), new)
            for name, sha256 in track(hashes, "scanning" if len(new) > MANY_FILES else "", len(new)):
                files[name][2] = sha256
                if monotonic() - saved_at > SAVE_SECONDS:
                    saved_at = save()
        finally:
            save()


def _has_only_more_hashes(old_rows: list[manifest.Row], rows: list[manifest.Row]) -> bool:
    pairs = zip(old_rows, rows, strict=False)
    return len(old_rows) == len(rows) and all(row in (old, old | {"sha256": ""}) for old, row in pairs)


def require_hashes(files: Iterable[str], hashes: Mapping[str, str], dataset: str) -> None:
    """Raises InputError if the settings use a file that was unused at the last scan."""
    if unhashed := next((file for file in files if not hashes[file]), None):
        raise InputError(f"{unhashed} was left out at the last scan: run `vid2vid scan {dataset}`")


def _missing_footage_error(dataset: str, path: Path | None) -> InputError:
    advice = f": get it with `dvc pull {path}.dvc`" if Path(f"{path}.dvc").is_file() else ""
    return InputError(f"datasets.{dataset}.source.path: {path} is not a folder or file with footage{advice}")


def _require_no_emptied_folder(dataset: str, path: Path, present: Iterable[str], last_rows: list[manifest.Row]) -> None:
    """Raises InputError if a subfolder had files at the last scan, and is empty now. Its drive may not be mounted."""
    scanned = [row["path"] for row in last_rows if is_in_source(row["path"])]
    for folder in sorted(_folders(scanned) - _folders(present)):
        if (path / folder).is_dir():
            raise InputError(
                f"{path / folder} is empty, but had files of {dataset}: "
                "mount its drive, or remove the folder to continue without these files"
            )


def _folders(names: Iterable[str]) -> set[Path]:
    """Returns the subfolders that have one of these files, at any depth."""
    parents = map(Path, {name.rpartition("/")[0] for name in names})
    return {folder for parent in parents for folder in (parent, *parent.parents)} - {Path()}


def is_in_source(name: str) -> bool:
    """Returns whether a path in the table is that of a file in `source.path`."""
    return not name.startswith("/")


def changed_beside_source(dataset: str, others: Mapping[str, Path]) -> list[Path]:
    """Returns those of `others` and data/NAME.labels that are there, but not as the table has them."""
    hashes = {row["path"]: row["sha256"] for row in last_scan(dataset)}
    changed = []
    for setting, path in {**others, OWN_LABELS.strip("/"): paths.own_labels(dataset)}.items():
        scanned = {name: sha256 for name, sha256 in hashes.items() if name.startswith(f"/{setting}/")}
        now = {f"/{setting}/{name}": file_sha256(Path(file)) for name, file in _paths_by_name(path).items()}
        if now and now != scanned:
            changed.append(path)
    return changed


def read_cached(read: Callable[[], dict[str, Any]], files: Sequence[Path], settings: object = None) -> dict[str, Any]:
    """Returns what `read` finds in these files. It is kept until they, the settings or the readers change.

    So a run can plan thousands of known sequences without opening them.
    """
    scans = paths.store() / "scans"
    try:
        states = [(state.st_ino, state.st_size, state.st_ctime_ns) for state in map(os.stat, files)]
    except OSError:
        return read()
    cache_file = scans / "found" / key_of({"files": states, "settings": settings, "readers": _hash_of_readers()})
    with suppress(OSError, ValueError):  # missing, or half written
        return json.loads(cache_file.read_bytes())
    result = read()
    with suppress(OSError):  # outside a project, there is no folder of scans
        cache_file.parent.mkdir(exist_ok=True)
        cache_file.write_text(json.dumps(result))
    return result


@cache
def _hash_of_readers() -> str:
    """Returns a hash of the code that reads files."""
    modules = (module for module in source_code.all_modules() if module.startswith("pipeline.io."))
    return key_of({module: fingerprint.module_hash(module) for module in modules})


def _paths_by_name(path: Path) -> dict[str, str]:
    """Returns the path of each file by its name. With 100,000 files, text is seconds faster than Path."""
    folder = root(path)
    return {name: f"{folder}/{name}" for name in names(path)}


def names(path: Path) -> list[str]:
    """Returns the sorted names of all files of a source, except hidden ones and results of this project.

    Its path may be missing.
    """
    if not folders.is_dir(path):
        return [path.name] if folders.exists(path) else []
    manifests = (*paths.DATA.glob("*/*/manifest.csv"), *paths.REPORTS.glob("*/manifest.csv"))
    results = [file.parent.resolve() for file in manifests]
    top = path.resolve()
    result_prefixes = tuple(f"{folder.relative_to(top)}/" for folder in results if folder.is_relative_to(top))
    return [name for name in folders.list_files(path) if not name.startswith(result_prefixes)]


def _own_label_rows(dataset: str) -> list[dict[str, Any]]:
    """Returns rows for the files in data/NAME.labels. Their paths begin with OWN_LABELS, unlike those of raw files."""
    folder = paths.own_labels(dataset)
    files = [(name, folder / name) for name in folders.list_files(folder)] if folders.is_dir(folder) else []
    return [
        {"path": OWN_LABELS + name, "bytes": file.stat().st_size, "sha256": file_sha256(file)} for name, file in files
    ]


def read(path: Path) -> dict[str, str]:
    """Returns the sha256 of each raw file in the table."""
    return raw_and_label_hashes(_read(path))[0]


def read_own_labels(dataset: str) -> dict[str, str]:
    """Returns the sha256 of each file in data/NAME.labels, as the table has it."""
    return raw_and_label_hashes(last_scan(dataset))[1]


def last_scan(dataset: str) -> list[dict[str, Any]]:
    """Returns the rows of the table, or none if it is missing."""
    table = paths.files_table(dataset)
    return _read(table) if folders.is_file(table) else []


def raw_and_label_hashes(rows: list[dict[str, Any]]) -> tuple[dict[str, str], dict[str, str]]:
    """Takes the rows of the table. Returns the hashes of the raw files, and those of the files in data/NAME.labels."""
    hashes = {row["path"]: row["sha256"] for row in rows}
    own_labels = {name: sha256 for name, sha256 in hashes.items() if name.startswith(OWN_LABELS)}
    return {name: sha256 for name, sha256 in hashes.items() if name not in own_labels}, own_labels


def _read(path: Path) -> list[dict[str, Any]]:
    command = f"run `vid2vid scan {path.name.removesuffix('.files.csv')}`"
    if not path.is_file():
        raise InputError(f"{path} is missing: {command}")
    with as_input_error(f"{path}: is damaged, {command}"), path.open(newline="", encoding="utf-8") as file:
        return [
            {"path": tables.unescape_formula(row["path"]), "bytes": int(row["bytes"]), "sha256": row["sha256"]}
            for row in csv.DictReader(file)
        ]
