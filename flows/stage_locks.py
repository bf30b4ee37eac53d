"""Keeps two runs, or a run and a command of DVC, from using the files of a stage at once.

DVC lists the files in use in .dvc/tmp/rwlock, each with a process id. That id says nothing after a restart, or on
another machine. So a running stage also holds a file lock, which the system frees when its process ends.
"""

import fcntl
import json
import os
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext, suppress
from math import inf
from pathlib import Path
from typing import NamedTuple

import psutil  # type: ignore[import-untyped]

from pipeline import paths
from pipeline.engine.targets import Target
from pipeline.io.store import InUse, Store
from pipeline.runtime import log

DVC_TMP = Path(".dvc/tmp")
RWLOCK = DVC_TMP / "rwlock"
OWN_COMMAND = "vid2vid, for "
"""Our entries in rwlock have this and the target as their `cmd`."""
HANDOVER_SECONDS = 10.0
"""`dvc repro` lists its files before its stage has started and taken the file lock. This is the time for that."""


class Busy(InUse):
    """Something that a run needs is in use. A deployment waits for the `holder`, and other runs show the message."""

    def __init__(self, holder: str, message: str = "") -> None:
        super().__init__(message or holder)
        self.holder = holder


class FilesInUse(Busy):
    """Another run or DVC command has locked files of a stage."""


class Claim(NamedTuple):
    """An entry of rwlock."""

    mode: str
    """read or write"""
    path: str
    pid: int
    cmd: str

    @property
    def is_own(self) -> bool:
        """Whether a run of vid2vid has made it, and not a command of DVC."""
        return self.cmd.startswith(OWN_COMMAND)

    def conflicts_with(self, other: Claim) -> bool:
        overlap = Path(self.path).is_relative_to(other.path) or Path(other.path).is_relative_to(self.path)
        return overlap and "write" in (self.mode, other.mode)


def file_lock(name: object, wait_seconds: float = 0.0, *, shared: bool = False) -> AbstractContextManager[None]:
    """Holds a lock of this project, such as that of an output folder. Raises InUse if another process has it."""
    if has_locks():
        return Store(DVC_TMP).locked(str(name), wait_seconds, shared=shared)
    # Other projects may share the store.
    return Store(paths.store()).locked(f"{name} of {Path.cwd()}", wait_seconds, shared=shared)


@contextmanager
def taking_turn(name: str, holder: str, *, shared: bool = False) -> Iterator[None]:
    """Holds a lock. If another process has it, says that this one waits for the `holder`."""
    with ExitStack() as turn:
        try:
            turn.enter_context(file_lock(name, shared=shared))
        except InUse:
            log.say(f"waiting for {holder} to end")
            turn.enter_context(file_lock(name, inf, shared=shared))
        yield


def using_workspace(*, alone: bool = False) -> AbstractContextManager[None]:
    """All runs share this lock. A synced run needs it `alone` to pull or push, so no files change under a stage."""
    holder = "the other runs in this clone" if alone else "the transfer of a synced run"
    return taking_turn("workspace", holder, shared=not alone)


def has_locks() -> bool:
    """Returns whether the drive of the project has file locks. Some network drives have none."""
    with paths.PARAMS.open() as file:
        try:
            fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:  # held by another process
            return True
        except OSError:
            return False
    return True


@contextmanager
def claiming(
    target: Target,
    read: list[str],
    written: list[str],
    guard: Callable[[], AbstractContextManager[None]],
    *,
    has_lock: bool = False,
) -> Iterator[None]:
    """Claims the files of a stage. Raises FilesInUse if a live process has any. Claims of ended ones are removed.

    `guard` holds DVC's locks, under which rwlock may be changed. `has_lock`: the caller holds the stage's file lock.
    """
    files = [*(("read", path) for path in read), *(("write", path) for path in written)]
    own = [Claim(mode, path, os.getpid(), f"{OWN_COMMAND}{target}") for mode, path in files]
    with ExitStack() as held:
        with guard():
            of_dvc = [claim for claim in _ended_conflicts(own) if not claim.is_own]
        if of_dvc:
            time.sleep(HANDOVER_SECONDS)
        with guard():
            ended = _ended_conflicts(own)
            if new := [claim for claim in ended if not claim.is_own and claim not in of_dvc]:
                raise _busy_error(new[0])
            try:
                held.enter_context(nullcontext() if has_lock else file_lock(target.folder))
            except InUse:
                message = f"another run computes {target}: wait for that to end, or cancel it"
                raise FilesInUse(f"another run of {target}", message) from None
            _write_claims([*(claim for claim in _read_claims() if claim not in ended), *own])
        try:
            yield
        finally:
            with guard():
                _write_claims([claim for claim in _read_claims() if claim not in own])


def _ended_conflicts(own: list[Claim]) -> list[Claim]:
    """Returns all claims of the processes that are in the way but have ended. Raises FilesInUse if one is alive."""
    claims, ended = _read_claims(), list[Claim]()
    for claim in claims:
        if claim not in ended and any(map(claim.conflicts_with, own)):
            of_process = [other for other in claims if (other.pid, other.cmd) == (claim.pid, claim.cmd)]
            if _is_alive(of_process):
                raise _busy_error(claim)
            ended += of_process
    return ended


def _busy_error(claim: Claim) -> FilesInUse:
    path = os.path.relpath(claim.path)
    return FilesInUse(
        f"{path}, which process {claim.pid} uses",
        f"{path} is busy, it is being used by process {claim.pid} ({claim.cmd}): wait for that to end, or cancel it",
    )


def _is_alive(of_process: list[Claim]) -> bool:
    pid, command = of_process[0].pid, of_process[0].cmd
    if of_process[0].is_own:
        return is_locked(Target(*command.removeprefix(OWN_COMMAND).split("@")).folder)
    with suppress(psutil.Error):  # it is a command of DVC; another program may have its id now
        if pid != os.getpid() and _has_command(pid, command):
            return True
    # For DVC on another machine, check the file lock of its stage. An output is the stage's folder, or a file in it.
    outputs = [Path(os.path.relpath(claim.path)) for claim in of_process if claim.mode == "write"]
    return any(is_locked(folder) for output in outputs for folder in (output, output.parent))


def _has_command(pid: int, command: str) -> bool:
    """Compares only the last word, because DVC records its program by another name than the system does."""
    return " ".join(psutil.Process(pid).cmdline()).endswith(command.rpartition(" ")[2])


def is_locked(path: Path) -> bool:
    with suppress(InUse), file_lock(path):
        return False
    return True


def mend_rwlock() -> None:
    """Replaces a damaged file, at which DVC would stop. The caller must hold DVC's locks."""
    if RWLOCK.exists() and not _read_claims():
        _write_claims([])


def _read_claims() -> list[Claim]:
    """Returns none if the file is damaged. DVC empties it before it writes it, so a kill may leave it so."""
    with suppress(FileNotFoundError, ValueError, TypeError, AttributeError):
        lock = json.loads(RWLOCK.read_bytes())
        readers = [Claim("read", path, **owner) for path, owners in lock.get("read", {}).items() for owner in owners]
        return readers + [Claim("write", path, **owner) for path, owner in lock.get("write", {}).items()]
    return []


def _write_claims(claims: list[Claim]) -> None:
    readers: dict[str, list[dict[str, object]]] = {}
    writers = {}
    for claim in claims:
        owner = {"pid": claim.pid, "cmd": claim.cmd}
        if claim.mode == "read":
            readers.setdefault(claim.path, []).append(owner)
        else:
            writers[claim.path] = owner
    new = RWLOCK.with_suffix(".new")
    new.write_text(json.dumps({"read": readers, "write": writers}))
    new.replace(RWLOCK)
