"""Finds out which files exist. Listings leave out hidden files, and those that systems and file managers add."""

import errno
import os
import stat
from pathlib import Path
from typing import NoReturn

from pipeline.errors import InputError

SYSTEM_FILES = {
    "__macosx",
    "thumbs.db",
    "desktop.ini",
    "@eadir",
    "#recycle",
    "$recycle.bin",
    "system volume information",
    "lost+found",
}
"""What operating systems and file managers add to folders, in lower case."""

MOST_FILES = 2_000_000
"""In a folder and its subfolders. That is 18 hours of video as images, at 30 frames per second."""


def is_hidden(name: str) -> bool:
    """Returns whether a file or folder is never input. Macs write a file `._a.png` beside `a.png`."""
    return name.startswith(".") or name.lower() in SYSTEM_FILES


def list_files(folder: Path) -> list[str]:
    """Returns the sorted names of all files in the folder and its subfolders, relative to it.

    A link to a folder is followed.
    If that folder has been listed already, links in it are not followed again, so circles end.
    """
    paths: list[str] = []
    listed: set[str] = set()  # folders, by their real paths
    todo = [str(folder)]
    for start in todo:  # links to folders are appended on the way
        real_start = os.path.realpath(start)
        is_new = real_start not in listed
        for parent, subfolders, names in os.walk(start, onerror=raise_unreadable):
            real = real_start + parent[len(start) :]
            listed.add(real)
            subfolders[:] = [name for name in subfolders if not is_hidden(name)]
            if is_new:
                todo += _links_to_follow(parent, real, subfolders, listed)
                subfolders[:] = [name for name in subfolders if f"{real}/{name}" not in listed]
            prefix = Path(parent).relative_to(folder).as_posix()
            paths += [f"{prefix}/{name}".removeprefix("./") for name in names if not is_hidden(name)]
            if len(paths) > MOST_FILES:
                raise InputError(
                    f"{folder}: has more than {MOST_FILES:,} files: name the folder of the footage, or divide it"
                )
    return sorted(paths)


def _links_to_follow(parent: str, real: str, subfolders: list[str], listed: set[str]) -> list[str]:
    """Returns the subfolders that are links, except those to a listed folder that contains them.

    `real`: the real path of `parent`.
    """
    targets = {path: os.path.realpath(path) for name in subfolders if Path(path := f"{parent}/{name}").is_symlink()}
    return [path for path, target in targets.items() if target not in listed or not Path(real).is_relative_to(target)]


def root(path: Path) -> Path:
    """Returns the folder that the names of the files are relative to.

    The path of footage is a folder or a single file.
    """
    return path.parent if path.is_file() else path


def raise_unreadable(error: OSError) -> NoReturn:
    raise InputError(f"{error.filename}: cannot be read ({error.strerror}); remove it if it is a broken link") from None


def exists(path: Path) -> bool:
    """Raises OSError if the path cannot be reached. `Path.exists` returns False then, as if the file were gone."""
    return bool(_mode(path))


def is_file(path: Path) -> bool:
    """Raises OSError like `exists`."""
    return stat.S_ISREG(_mode(path))


def is_dir(path: Path) -> bool:
    """Raises OSError like `exists`."""
    return stat.S_ISDIR(_mode(path))


def _mode(path: Path) -> int:
    try:
        return path.stat().st_mode
    except OSError as error:
        if error.errno in (errno.ENOENT, errno.ENOTDIR, errno.ELOOP):
            return 0
        raise


def file_version(file: Path) -> tuple[int, int]:
    """Returns the size of a file and the time of its last change, which programs cannot set back."""
    state = file.stat()
    return state.st_size, state.st_ctime_ns
