"""Makes the run of a deployment wait for the other runs of its dataset, and for the GPUs of this host.

Every run has a numbered ticket in the project, and holds a file lock that shows that it is alive. Only deployments
wait. `vid2vid run` and `dvc repro` start at once, and have tickets only to be waited for.
"""

import fcntl
import json
import os
import socket
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from dataclasses import asdict, dataclass
from math import inf
from pathlib import Path
from urllib.parse import quote

import psutil  # type: ignore[import-untyped]

from flows.stage_locks import DVC_TMP, Busy, file_lock, is_locked
from pipeline import params, paths

OnWait = Callable[[str], None]
"""Is called with what a run waits for, and with an empty string afterwards."""

TICKETS = DVC_TMP / "vid2vid-queue"
RETRY_SECONDS = 3.0
GPU_LOCKS = Path("/tmp")
"""All projects of a host must use the same folder, so TMPDIR counts only if this one is read-only."""


@dataclass(frozen=True)
class Ticket:
    dataset: str
    run: str
    """What the UI calls the run when another one waits for it."""
    waits: bool = False
    dvc_process: str = ""
    """Identifies the process of `dvc repro`. The ticket stays valid between its stages, when nobody holds the lock."""
    flow_run: str = ""
    """The ID of a deployment's run."""

    def is_alive(self, number: int) -> bool:
        with suppress(psutil.Error, ValueError):
            process = psutil.Process(int(self.dvc_process.partition(" ")[0]))
            if _identify(process) == self.dvc_process and process.status() != psutil.STATUS_ZOMBIE:
                return True
        return is_locked(TICKETS / str(number))


def registered(dataset: str, command: str, dvc: psutil.Process | None = None) -> AbstractContextManager[object]:
    """Makes later deployments of the dataset wait for the block, or for the end of the process `dvc`."""
    if dvc:
        return _holding(Ticket(dataset, f"dvc repro, process {dvc.pid}", dvc_process=_identify(dvc)))
    return _holding(Ticket(dataset, f"{command}, process {os.getpid()}"))


@contextmanager
def taking_turn(dataset: str, deployment: str, flow_run: str, on_wait: OnWait) -> Iterator[None]:
    """Enters the block once all commands and all earlier deployments of the dataset have ended."""

    def require_turn(own_number: int) -> None:
        with file_lock(TICKETS, inf):
            for number, other in _live_tickets().items():
                if other.dataset == dataset and (number < own_number or not other.waits):
                    raise Busy(other.run)

    with _holding(Ticket(dataset, f"a run of {deployment}", waits=True, flow_run=flow_run)) as own_number:
        if own_number:
            when_free(lambda: require_turn(own_number), on_wait)
        yield


def has_ticket(flow_run: str) -> bool:
    for file in TICKETS.glob("*"):
        with suppress(FileNotFoundError):  # another run has just ended
            if flow_run in file.read_text():
                return True
    return False


def when_free[T](attempt: Callable[[], T], on_wait: OnWait | None) -> T:
    """Repeats `attempt` for as long as it raises Busy. Without `on_wait`, there is one attempt."""
    if not on_wait:
        return attempt()
    try:
        while True:
            try:
                return attempt()
            except Busy as busy:
                on_wait(busy.holder)
            time.sleep(RETRY_SECONDS)
    finally:
        on_wait("")


@contextmanager
def holding_gpus(machine: params.Machine) -> Iterator[None]:
    """Locks the GPUs of these settings for all projects and users of this host. Raises Busy if one is locked."""
    from pipeline.engine.workers.pool import visible_gpu  # DVC's unused stages must not wait for this import

    parent = GPU_LOCKS if os.access(GPU_LOCKS, os.W_OK) else Path(tempfile.gettempdir())
    with ExitStack() as locks:
        for gpu in sorted({gpu for index in range(machine.devices) if (gpu := visible_gpu(index, machine))}):
            # Other users can open a folder although they may not write to it. `filelock` locks only files.
            folder = parent / f"vid2vid-gpu-{quote(gpu, safe='')}.lock"
            with suppress(FileExistsError):
                folder.mkdir()
                folder.chmod(0o755)
            descriptor = os.open(folder, os.O_RDONLY)
            locks.callback(os.close, descriptor)
            try:
                fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                raise Busy(f"GPU {gpu}") from None
        yield


@contextmanager
def _holding(ticket: Ticket) -> Iterator[int | None]:
    """Appends the ticket to the queue, and yields its number. Yields None outside a project."""
    if not (DVC_TMP.parent.is_dir() and paths.PARAMS.is_file()):
        yield None
        return
    with ExitStack() as held:
        with file_lock(TICKETS, inf):
            tickets = _live_tickets()
            number = max(tickets, default=0) + 1
            file = TICKETS / str(number)
            held.enter_context(file_lock(file, inf))
            TICKETS.mkdir(parents=True, exist_ok=True)
            file.write_text(json.dumps(asdict(ticket)))
        if not ticket.dvc_process or ticket in tickets.values():  # the first ticket of `dvc repro` stays
            held.callback(file.unlink, missing_ok=True)
        yield number


def _live_tickets() -> dict[int, Ticket]:
    """Returns the tickets in order, and deletes those of ended runs. The caller must hold the lock of TICKETS."""
    tickets = {}
    for number in sorted(int(file.name) for file in TICKETS.glob("*") if file.name.isdecimal()):
        file = TICKETS / str(number)
        with suppress(FileNotFoundError, ValueError):  # its run has just ended, or was killed while writing it
            ticket = Ticket(**json.loads(file.read_bytes()))
            if ticket.is_alive(number):
                tickets[number] = ticket
                continue
        file.unlink(missing_ok=True)
    return tickets


def _identify(process: psutil.Process) -> str:
    return f"{process.pid} {process.create_time():.0f} {socket.gethostname()}"
