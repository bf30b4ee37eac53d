"""Writes the output of commands safely: never over their input, and each file or folder whole or not at all.

Every folder that the user names is written with `writing_folder`, which never deletes a file of the user.
"""

import fcntl
import filecmp
import json
import os
import shutil
import signal
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from tempfile import NamedTemporaryFile, TemporaryDirectory
from types import FrameType
from typing import Any

from pipeline import paths
from pipeline.errors import InputError
from pipeline.io import git_ignore
from pipeline.runtime.hashing import key_of

UNFINISHED = ".unfinished-"
"""The names of temporary folders beside an output begin with it.
They stay after SIGKILL, and if an interrupted command can resume from them."""
LONGEST_NAME = 255 - len(UNFINISHED)
"""In bytes. File systems would refuse a longer name with that prefix."""
MOVES = "moves.json"
"""In a temporary folder, while its files replace those of the output."""

EarlierFiles = Callable[[Path], Iterable[str | Path] | None]
"""Returns the relative paths that the command has written to a folder, or None if that lacks its valid marker."""
MOST_IGNORED = 30
"""A new folder with more entries gets one rule of git, instead of one for each."""


def require_outside_stages(out: Path) -> None:
    """Raises InputError if `out` is in the output folder of a stage, where a run or DVC would delete it."""
    for folder in (out.resolve(), *out.resolve().parents):
        if folder.parent.parent.name == paths.DATA.name and has_stage_manifest(folder):
            raise InputError(f"{out} is in the output folder of a stage, which a run replaces: choose another folder")


def has_stage_manifest(folder: Path) -> bool:
    """Returns whether a stage has written the folder's manifest.csv. Published datasets use that name, too."""
    with suppress(OSError), paths.manifest(folder).open("rb") as file:
        return file.readline().replace(b'"', b"").startswith(b"clip,key")
    return False


def require_unread(option: str, outs: Iterable[Path], inputs: Iterable[Path]) -> None:
    """Raises InputError if an output, or a file in an output folder, is one of the `inputs`, also through a link."""
    files = (file for out in outs for file in (out.rglob("*") if out.is_dir() else [out]))
    replaced = {_inode(file): file for file in files if file.exists()}
    for file in inputs if replaced else ():
        if file.exists() and (out := replaced.get(_inode(file))):
            raise InputError(f"{option}: {out} would replace {file}, which is needed; choose another name")


def _inode(file: Path) -> tuple[int, int]:
    state = file.stat()
    return state.st_dev, state.st_ino


def require_new_folder(option: str, out: Path) -> None:
    """Raises InputError if `out` exists. Use it where a reader would mistake old files for part of the output."""
    if out.resolve().exists():
        raise InputError(f"{option}: {out} exists already; choose a new folder")


def read_marker(file: Path, keys: Iterable[str]) -> dict[str, Any] | None:
    """Returns the JSON object in a file that marks a folder as a command's own, if it has all these keys."""
    with suppress(OSError, ValueError):
        if isinstance(marker := json.loads(file.read_bytes()), dict) and marker.keys() >= set(keys):
            return marker
    return None


@contextmanager
def writing_folder(
    out: Path, earlier_files: EarlierFiles = lambda out: None, *, in_git: bool = False
) -> Iterator[Path]:
    """Yields a path to write a folder to. Its files are moved to `out` at the end of the block.

    They replace the `earlier_files`. All other files stay, and raise InputError if they have a name that is needed.
    After an error, `out` is as before. After a kill, the next call cleans up. Git ignores the files, unless `in_git`.
    """
    target = out.resolve()
    if target.exists() and not target.is_dir():
        raise InputError(f"{out} is a file: choose a folder")
    require_outside_stages(out)
    target.parent.mkdir(parents=True, exist_ok=True)
    with _temporary_folder(target) as temporary:
        new = temporary / "new" / target.name
        new.parent.mkdir()
        yield new
        if not in_git:
            git_ignore.exclude(_paths_to_ignore(new, target))
        if not target.exists():
            move_finished(new, target)
            return
        names = [file.relative_to(new) for file in new.rglob("*") if not file.is_dir()]
        earlier = set(map(Path, earlier_files(target) or ()))
        require_free(out, set(names) - earlier)
        require_free(out, earlier.intersection(names), may_replace=True)
        # A name from a marker must not lead out of the folder.
        inside = [name for name in earlier if (target / name).parent.resolve().is_relative_to(target)]
        replaced = {name for name in (*inside, *names) if _is_file_or_link(target / name)}
        _exchange_files(target, new, names, replaced, temporary=temporary)


def _topmost_new(new: Path, out: Path) -> list[Path]:
    """Returns a few paths in `out` that cover the new files, but no file of the user."""
    if not (new.is_dir() and out.is_dir()):
        return [out]
    return [path for entry in new.iterdir() for path in _topmost_new(entry, out / entry.name)]


def _paths_to_ignore(new: Path, out: Path) -> list[Path]:
    """Covers a small folder by its entries, so that git shows what the user saves there later."""
    names = os.listdir(new) if new.is_dir() and not out.exists() else []
    return [out / name for name in names] if 0 < len(names) <= MOST_IGNORED else _topmost_new(new, out)


@contextmanager
def _temporary_folder(out: Path) -> Iterator[Path]:
    """Yields a locked folder for writing `out`. First completes and removes those of killed commands."""
    prefix = f"{UNFINISHED}{key_of({'name': out.name})[:8]}-"
    for left in (*out.parent.glob(f"{prefix}*/"), *out.glob(f"{prefix}*/")):
        with suppress(OSError), (left / "lock").open("a") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)  # fails if its command still runs
            _complete_exchange(out, left)
            shutil.rmtree(left)
    # An existing folder may be a mount point, and its parent may be read-only.
    with (
        TemporaryDirectory(dir=out if out.exists() else out.parent, prefix=prefix) as folder,
        Path(folder, "lock").open("a") as lock,
    ):
        with suppress(OSError):  # some network drives have no locks
            fcntl.flock(lock, fcntl.LOCK_EX)
        yield Path(folder)


@contextmanager
def creating_folder(option: str, out: Path) -> Iterator[Path]:
    """Like `replacing`, but `out` must be new, or have the same content, as after an interrupted command."""
    with replacing(out) as new:
        yield new
        if not have_same_content(new, out):
            require_new_folder(option, out)


def have_same_content(first: Path, second: Path) -> bool:
    if first.is_dir() and second.is_dir():
        names = {entry.name for folder in (first, second) for entry in folder.iterdir()}
        return all(have_same_content(first / name, second / name) for name in names)
    return first.is_file() and second.is_file() and filecmp.cmp(first, second, shallow=False)


def require_free(out: Path, names: Iterable[Path], *, may_replace: bool = False) -> None:
    """Raises InputError if a file cannot be written to `out` without deleting something else."""
    require_outside_stages(out)
    target = out.resolve()
    for name in sorted(names):
        taken = [
            parent for parent in name.parents if os.path.lexists(target / parent) and not (target / parent).is_dir()
        ]
        if os.path.lexists(target / name) and not (may_replace and _is_file_or_link(target / name)):
            taken.append(name)
        if taken:
            raise InputError(f"{out / taken[0]} would be lost: move it away, or choose another folder")


def _is_file_or_link(path: Path) -> bool:
    return path.is_file() or path.is_symlink()


def _exchange_files(out: Path, new: Path, added: list[Path], removed: set[Path], *, temporary: Path) -> None:
    """Moves all old files away before any new one arrives, so that even a kill never mixes two versions."""

    def by_depth(names: Iterable[Path]) -> list[Path]:
        return sorted(names, key=lambda name: len(name.parts))  # the marker is at the top, and is missing only briefly

    moves = [(out / name, temporary / "old" / name) for name in reversed(by_depth(removed))]
    moves += [(new / name, out / name) for name in by_depth(added)]
    for name in added:
        _flush(new / name)
        if name in removed and not (out / name).is_symlink():
            shutil.copymode(out / name, new / name)
    (temporary / MOVES).write_text(json.dumps({"removed": [*map(str, removed)], "added": [*map(str, added)]}))
    with ExitStack() as at_end, ExitStack() as undo:
        at_end.callback((temporary / MOVES).unlink)
        for source, destination in moves:
            destination.parent.mkdir(parents=True, exist_ok=True)
            undo.callback(_move_back, destination, source)
            shutil.move(source, destination)
        undo.pop_all()
    for folder in reversed(by_depth({parent for name in removed for parent in name.parents[:-1]})):
        with suppress(OSError):  # it still has files
            (out / folder).rmdir()
    _flush(out)


def _complete_exchange(out: Path, temporary: Path) -> None:
    """Makes the moves that a kill has kept `_exchange_files` from making. Never replaces a file."""
    if names := read_marker(temporary / MOVES, ["removed", "added"]):
        moves = [(out, temporary / "old", name) for name in names["removed"]]
        moves += [(temporary / "new" / out.name, out, name) for name in names["added"]]
        for source, destination, name in moves:
            is_inside = not Path(name).is_absolute() and ".." not in Path(name).parts
            if is_inside and os.path.lexists(source / name) and not os.path.lexists(destination / name):
                (destination / name).parent.mkdir(parents=True, exist_ok=True)
                shutil.move(source / name, destination / name)
        (temporary / MOVES).unlink()


def _move_back(moved: Path, origin: Path) -> None:
    if not os.path.lexists(origin):
        shutil.move(moved, origin)


@contextmanager
def replacing(out: Path, *, within: Path | None = None) -> Iterator[Path]:
    """Yields a path to write a file or folder to. It replaces `out` at the end of the block, with the same permissions.

    After an error, or if the machine stops, `out` is as before. For a folder of the user, use `writing_folder`.
    `within`: the folder for the unfinished file, on the same file system. By default, it is beside `out`.
    """
    out = _replaced_path(out)
    out.parent.mkdir(parents=True, exist_ok=True)
    with TemporaryDirectory(dir=within or out.parent, prefix=UNFINISHED) as folder:
        unfinished = Path(folder) / out.name
        yield unfinished
        if out.is_file() and not out.is_symlink():
            shutil.copymode(out, unfinished)
        aside = Path(folder) / f"{UNFINISHED}old" if out.is_dir() else None
        move_finished(unfinished, out, aside)


def _replaced_path(out: Path) -> Path:
    """Returns what a link points to, unless that is read-only, as the caches of DVC and git-annex are."""
    is_cached = out.is_symlink() and out.is_file() and not out.stat().st_mode & 0o222
    return out.absolute() if is_cached else out.resolve()


def work_folder(out: Path) -> Path:
    """Returns the folder beside `out` in which an interrupted command keeps its work."""
    target = _replaced_path(out)
    name = target.name if len(os.fsencode(target.name)) <= LONGEST_NAME else key_of({"name": target.name})
    return target.with_name(f"{UNFINISHED}{name}")


def move_finished(unfinished: Path, out: Path, aside: Path | None = None) -> None:
    """Renames a file or folder after all of it is on the disk.

    `aside`: where to move `out` first. A folder with files cannot be replaced in one step.
    """
    for path in [*unfinished.rglob("*"), unfinished]:
        _flush(path)
    try:
        if aside:
            out.rename(aside)
        unfinished.replace(out)
    finally:
        if aside and not out.exists():
            aside.rename(out)
    _flush(out.parent)


def link_or_copy(source: Path, destination: Path) -> None:
    """Makes a hard link, or a copy if the file system does not allow a link. Never makes a symbolic link."""
    destination.parent.mkdir(parents=True, exist_ok=True)
    try:
        os.link(source.resolve(), destination)
    except OSError as error:
        if isinstance(error, FileExistsError | FileNotFoundError):
            raise
        shutil.copyfile(source, destination)


def can_link(source: Path, destination: Path) -> bool:
    """Returns whether files in the folder `source` can have hard links in the folder `destination`."""
    try:
        with (
            NamedTemporaryFile(prefix=UNFINISHED, dir=source) as file,
            TemporaryDirectory(prefix=UNFINISHED, dir=destination) as links,
        ):
            os.link(file.name, Path(links, "link"))
    except OSError:
        return False
    return True


def _flush(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


@contextmanager
def clean_up_on_signals() -> Iterator[None]:
    """Lets SIGTERM and a closed terminal raise an exception, as Ctrl-C does, so that unfinished files are removed."""

    def stop(number: int, _frame: FrameType | None) -> None:
        raise SystemExit(128 + number)

    before = {}
    if threading.current_thread() is threading.main_thread():  # Python allows signal handlers only there
        handled = [number for number in (signal.SIGTERM, signal.SIGHUP) if signal.getsignal(number) == signal.SIG_DFL]
        before = {number: signal.signal(number, stop) for number in handled}
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)
