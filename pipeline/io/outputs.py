"""Writes the output of commands safely: never over their input, and each file or folder whole or not at all."""

import os
import shutil
import signal
import threading
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from types import FrameType

from pipeline.errors import InputError

UNFINISHED = ".unfinished-"
"""The names of temporary folders beside an output begin with it.
Only a process that is killed with SIGKILL leaves them behind."""


def require_file(option: str, out: Path, endings: tuple[str, ...], inputs: Iterable[Path]) -> None:
    """Raises InputError if `out` has another ending, is in no folder, or is one of the `inputs`, which can be links."""
    if out.is_dir() or not out.parent.is_dir():
        raise InputError(f"{option}: {out} must be a file in an existing folder")
    if out.suffix.lower() not in endings:
        raise InputError(f"{option}: {out} must end in {' or '.join(endings)}")
    if out.exists() and (replaced := next((file for file in inputs if file.exists() and file.samefile(out)), None)):
        raise InputError(f"{option}: {out} would replace {replaced}, which is needed; choose another name")


def require_new_folder(option: str, out: Path) -> None:
    if out.exists():
        raise InputError(f"{option}: {out} exists already; choose a new folder")


@contextmanager
def replacing(out: Path) -> Iterator[Path]:
    """Yields a path to write a file or folder to. It replaces `out` at the end of the block, with the same permissions.

    After an error, or if the machine stops, `out` is as before.
    """
    # DVC and git-annex link to read-only files
    is_cached = out.is_symlink() and out.is_file() and not out.stat().st_mode & 0o222
    out = out.absolute() if is_cached else out.resolve()  # keep other links, and replace what they point to
    out.parent.mkdir(parents=True, exist_ok=True)
    with TemporaryDirectory(dir=out.parent, prefix=UNFINISHED) as folder:
        unfinished = Path(folder) / out.name
        yield unfinished
        if out.is_file() and not is_cached:
            shutil.copymode(out, unfinished)
        aside = Path(folder) / f"{UNFINISHED}old" if out.is_dir() else None
        move_finished(unfinished, out, aside)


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
