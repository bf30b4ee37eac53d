"""Refuses a foreign file, which is one that vid2vid has not written, where a stage or DVC would delete or replace it.

The store has a list of the project's own files in each output folder. A file that is not in that list yet, such as a
pulled one, must be known to dvc.lock, to the store or to DVC's cache.
Keeping foreign files would need `persist` in dvc.yaml, with which DVC copies every file before each run.
"""

import json
import operator
import os
import re
import shutil
import subprocess
import sys
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import cache, partial
from pathlib import Path
from typing import Any

from pipeline import paths
from pipeline.engine import main_scores
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target
from pipeline.errors import InputError
from pipeline.io import dvc_lock, manifest, outputs, page_links
from pipeline.io.folders import SYSTEM_FILES
from pipeline.io.store import SIZES, Store
from pipeline.runtime.progress import waiting

LITTER = re.compile(
    r"\.DS_Store|\._.*|\.gitignore|\.directory|\.nfs.*|\.~lock\..*|\..*\.(swp|tmp)|__pycache__|\.ipynb_checkpoints"
    rf"|{re.escape(outputs.UNFINISHED)}.*"
)
"""Matches what file managers, editors, DVC, NFS, Python and killed runs leave, besides SYSTEM_FILES."""
TABLES = ("manifest.csv", "left_out.csv", "all_clips.csv", "captions.json", paths.EXTRA_MAPS)
"""The files that a stage adds to its results."""
IS_OWN_CONTENT: dict[Callable[[str], Path], Callable[[bytes], object]] = {
    paths.files_table: partial(re.search, rb"(?m)^\W*path\W+bytes\W+sha256"),
    paths.clip_list: partial(re.search, rb"(?m)^\W*clip\W+split\W+sequence\W+first_frame"),
    paths.sequences: partial(re.search, rb"(?m)^\W*sequence\W+split\W+published\W+reason"),
    paths.file_hashes: partial(re.search, rb"(?m)^edited_code:"),
    paths.palette: partial(re.match, rb'classes:\s+- \{"'),
    paths.main_scores: main_scores.has_only_main_scores,
}
"""Recognizes each single file that vid2vid writes for a dataset, also with a merge conflict."""

Files = dict[str, os.stat_result]
"""By their path in the output folder."""


def require_none(dataset: str, *, dry: bool = False) -> None:
    """Raises InputError if a stage of the dataset would delete or replace a foreign file."""
    for file in (paths.files_table, paths.clip_list, paths.file_hashes, paths.main_scores):
        writable(file, dataset)
    for target in (Target(stage, dataset) for stage in STAGES):
        if not target.is_frozen:
            require_none_in(target, dry=dry)


def writable(file: Callable[[str], Path], dataset: str) -> Path:
    """Returns the path of a single file of the dataset. Raises InputError if a foreign file is there."""
    path = file(dataset)
    if path.is_dir() or (path.is_file() and path.stat().st_size and not IS_OWN_CONTENT[file](path.read_bytes())):
        raise InputError(f"{path} would be replaced, but vid2vid has not written it: move it to another folder")
    return path


def require_none_in(target: Target, *, dry: bool = False) -> Files:
    """Returns the files in the output folder, and lists them unless `dry`. Raises InputError if one is foreign."""
    if target.folder.is_file():
        raise InputError(f"{target.folder} is a file, but {target} needs this name for its folder: move it away")
    files = _list_files(target.folder)
    listed = _read_list(target)
    if unlisted := {name for name, state in files.items() if not _is_listed(state, listed.get(name, []))}:
        if name := _newest_unknown(target, files, unlisted, has_list=bool(listed)):
            raise InputError(
                f"{target.folder / name} would be deleted, because the stage {target.stage} replaces all of "
                f"{target.folder}/: move your files from there to another folder"
            )
        if not dry:
            _write_list(target, files)
    return files


@contextmanager
def replacing_output(target: Target) -> Iterator[Path]:
    """Yields an empty folder, which replaces the output at the end of the block, unless that has a foreign file.

    Unlike `outputs.replacing`, it does not flush thousands of files that are on the disk already, and it removes what
    a killed run has left.
    """
    folder = target.folder.resolve()
    beside = folder.with_name(outputs.UNFINISHED + folder.name)
    new, old = beside / "new", beside / "old"
    shutil.rmtree(beside, ignore_errors=True)
    new.mkdir(parents=True)
    try:
        yield new
        # List both versions, because a kill may leave the old or the new folder.
        _write_list(target, require_none_in(target), _list_files(new))
        page_links.renew(target.dataset, target.stage)  # only the old output shows whether a file is a copy of it
        if folder.exists():
            folder.rename(old)
        new.rename(folder)
        page_links.renew(target.dataset, target.stage)
    finally:
        if old.exists() and not folder.exists():
            old.rename(folder)
        shutil.rmtree(beside, ignore_errors=True)


def newest(target: Target) -> str | None:
    """Returns the name of the newest foreign file in an output that has no list yet."""
    files = _list_files(target.folder)
    return _newest_unknown(target, files, {*files}, has_list=False)


def _write_list(target: Target, *versions: Files) -> None:
    if not Path(os.environ.get("DVC_ROOT", ".")).samefile("."):  # the copy of an experiment shares the project's lists
        return
    sizes = defaultdict(list)
    for name, state in (item for files in versions for item in files.items()):
        sizes[name].append(state.st_size)
    with suppress(PermissionError), outputs.replacing(_list_path(target)) as file:
        file.write_text(json.dumps(sizes))


def _list_path(target: Target) -> Path:
    return Store(paths.store()).project / "outputs" / f"{target}.json"


def _read_list(target: Target) -> dict[str, list[int]]:
    with suppress(OSError, ValueError):
        return json.loads(_list_path(target).read_bytes())
    return {}


def _is_listed(state: os.stat_result, sizes: list[int]) -> bool:
    """A listed file with another size was edited by the user, unless it is a damaged hard link into the store."""
    return state.st_size in sizes or (bool(sizes) and state.st_nlink > 1)


def _list_files(folder: Path | str, prefix: str = "") -> Files:
    """Leaves out litter, and broken links into DVC's cache. A link to a folder counts as a file."""
    files: Files = {}
    with suppress(FileNotFoundError):  # it is missing, or another run is replacing it
        for entry in list(os.scandir(folder)):
            if LITTER.fullmatch(entry.name) or entry.name.lower() in SYSTEM_FILES:
                continue
            if entry.is_dir(follow_symlinks=False):
                files |= _list_files(entry.path, f"{prefix}{entry.name}/")
            elif entry.is_file() or not (entry.is_symlink() and "/files/md5/" in str(Path(entry).readlink())):
                files[prefix + entry.name] = entry.stat(follow_symlinks=entry.is_file())
    return files


def _newest_unknown(target: Target, files: Files, suspects: set[str], *, has_list: bool) -> str | None:
    """Returns the newest of the `suspects` that neither DVC nor the store knows."""
    suspects = suspects - _as_locked(target, files, operator.eq)
    if STAGES[target.stage].is_main_model:
        suspects.discard("remarks.txt")  # earlier releases wrote it beside `networks`, and DVC does not track it
    if not suspects:
        return None
    with waiting(f"{target}: checking the files in {target.folder}"):
        if outputs.has_stage_manifest(target.folder):
            stored = _stored_sizes(target)
            suspects -= {name for name in suspects if name in TABLES or stored.get(name) == files[name].st_size}
            if suspects and not (stored or has_list or _is_cached(paths.manifest(target.folder))):
                # In a copy of a project without the store and DVC's cache, only a surplus shows foreign files.
                suspects -= _as_locked(target, files, operator.le) if _locked_outputs(target) else suspects
        by_age = sorted(suspects, key=lambda name: (-files[name].st_mtime, name))
        return next((name for name in by_age if not _is_cached(target.folder / name)), None)


def _stored_sizes(target: Target) -> dict[str, int]:
    """Returns the sizes that the store has for the results in the manifest, by their path in the output folder."""
    from pipeline.engine.job_kinds import job_kind  # a stage that is not used must not wait for its imports

    store, kind = Store(paths.store()), job_kind(STAGES[target.stage])
    sizes: dict[str, int] = {}
    with suppress(InputError):  # the manifest is damaged
        rows = manifest.read_unfiltered(target.folder)
        for key, folder in {(row.get("item_key") or row["key"], kind.folder(Path(), row["clip"])) for row in rows}:
            with suppress(OSError, ValueError):
                listed = json.loads((store.path(key) / SIZES).read_bytes())
                sizes |= {str(folder / name): size for name, size in listed.items()}
    return sizes


def _locked_outputs(target: Target) -> list[dict[str, Any]]:
    return dvc_lock.read_entry(STAGES[target.stage].dvc_file.with_suffix(".lock"), *target).get("outs", [])


def _as_locked(target: Target, files: Files, agrees: Callable[[int, int], bool]) -> set[str]:
    """Returns the files of those outputs whose number of files and size agree with dvc.lock."""
    agreeing = set()
    for output in _locked_outputs(target):
        names = {name for name in files if f"{target.folder}/{name}/".startswith(f"{output['path']}/")}
        size = sum(files[name].st_size for name in names)
        if agrees(len(names), output.get("nfiles", 1)) and agrees(size, output.get("size", 0)):
            agreeing |= names
    return agreeing


@cache
def _dvc_cache(project: Path) -> Path:
    """Asks DVC, because any of its configuration files may move the cache."""
    command = [sys.executable, "-P", "-m", "dvc", "cache", "dir"]
    return Path(subprocess.run(command, cwd=project, capture_output=True, text=True).stdout.strip(), "files", "md5")


def _is_cached(file: Path) -> bool:
    if not (file.is_file() and Path(".dvc").is_dir()):
        return False
    md5 = dvc_lock.file_md5(file)
    return (_dvc_cache(Path.cwd()) / md5[:2] / md5[2:]).is_file()
