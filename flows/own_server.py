"""The password of the project's own Prefect server, and the record by which clients find that server while it runs."""

import fcntl
import json
import os
import secrets
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO

from pipeline.errors import InputError

FOLDER = Path(".prefect")
PASSWORD, RECORD = FOLDER / "password", FOLDER / "server.json"
BOOT_ID = Path("/proc/sys/kernel/random/boot_id")
"""Differs between machines that share the project's folder, but not between a container and its host."""


def password() -> str:
    """Returns the generated password. The first call creates it."""
    with _open_private(PASSWORD) as file:
        if not (stored := file.read().strip()):
            stored = f"vid2vid:{secrets.token_hex(16)}"
            print(stored, file=file)
    return stored


@contextmanager
def recording() -> Iterator[Callable[[dict[str, str]], object]]:
    """Locks the record, and yields a function that writes the variables for clients. Even a kill releases the lock."""
    with _open_private(RECORD) as file:
        if not _lock(file, fcntl.LOCK_EX):
            raise InputError("this project's server is already running: use it, or stop it first")
        file.truncate(0)
        try:
            yield lambda variables: print(json.dumps({_machine(): variables}), file=file, flush=True)
        finally:
            file.truncate(0)


def variables() -> dict[str, str]:
    """Returns the variables for clients, if the server is running on this machine. DVC's experiments find it, too."""
    with suppress(OSError, ValueError), Path(os.environ.get("DVC_ROOT", "."), RECORD).open() as file:
        if not _lock(file, fcntl.LOCK_SH):
            return dict(json.load(file).get(_machine(), {}))
    return {}


def _lock(file: IO[str], kind: int) -> bool:
    """Returns False if another process has the lock. Some network drives have no locks.

    `filelock` has no shared lock on a plain file, so one client would take another for the server.
    """
    try:
        fcntl.flock(file, kind | fcntl.LOCK_NB)
    except OSError as error:
        return not isinstance(error, BlockingIOError)
    return True


def _machine() -> str:
    return BOOT_ID.read_text() if BOOT_ID.exists() else ""


def _open_private(path: Path) -> IO[str]:
    """Opens or creates a file that neither other users nor git see."""
    FOLDER.mkdir(exist_ok=True)
    FOLDER.chmod(0o700)
    (FOLDER / ".gitignore").write_text("*\n")
    path.touch(0o600)
    return path.open("r+", errors="replace")
