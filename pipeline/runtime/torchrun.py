"""Starts the processes that train together with torchrun, and tells a process which one it is."""

import os
import signal
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from threading import Event, Thread

from pipeline.errors import one_line
from pipeline.runtime import log
from pipeline.runtime.hashing import key_of
from pipeline.runtime.resources import cores

SAVE_SECONDS = 110
"""After SIGTERM, a training has this long to finish a step and save. The Slurm scripts and the server allow 120."""


@dataclass(frozen=True)
class ProcessRank:
    """One of the processes that train together, in torchrun's terms."""

    rank: int
    """Number of this process, from 0."""
    world_size: int
    """Number of processes on all machines."""
    local_world_size: int
    """Number of processes on this machine."""


def this_process() -> ProcessRank:
    """Reads the variables that torchrun sets. Without them, this process trains alone."""
    names = ("RANK", "WORLD_SIZE", "LOCAL_WORLD_SIZE")
    if not all(name in os.environ for name in names):
        return ProcessRank(rank=0, world_size=1, local_world_size=1)
    return ProcessRank(*(int(os.environ[name]) for name in names))


def share_of_cores() -> int:
    """Returns this process's share of the cores, if several train together on this machine."""
    return max(1, cores() // this_process().local_world_size)


@contextmanager
def failing_together(folder: Path) -> Iterator[None]:
    """Ends this process if another one of the training fails. `folder` is on a drive that all machines share.

    torchrun does that only within a machine. The others would wait a day for a process that has refused its settings.
    """
    if this_process().world_size == 1:
        yield
        return
    import psutil  # type: ignore[import-untyped]

    ended, start_of_torchrun = Event(), psutil.Process(os.getppid()).create_time()
    Thread(target=_exit_after_failure, args=[folder, start_of_torchrun, ended], daemon=True).start()
    try:
        yield
    except Exception as error:
        ended.set()
        report_failure(folder, one_line(error))
        raise
    finally:
        ended.set()


def report_failure(folder: Path, problem: str) -> None:
    """Ends the other processes that are in `failing_together`."""
    if (process := this_process()).world_size > 1:
        with suppress(OSError):
            folder.mkdir(parents=True, exist_ok=True)
            (folder / f"{_failure_prefix()}{process.rank}").write_text(f"process {process.rank} has failed: {problem}")


def _failure_prefix() -> str:
    names = ("TORCHELASTIC_RUN_ID", "TORCHELASTIC_RESTART_COUNT", "MASTER_ADDR", "MASTER_PORT", "SLURM_JOB_ID")
    return f"failed-{key_of({name: os.environ.get(name) for name in names})[:16]}-"


def _exit_after_failure(folder: Path, since: float, ended: Event) -> None:
    """Older files are those of an earlier training with the same address."""
    while not ended.wait(1):
        with suppress(OSError):
            for file in folder.glob(f"{_failure_prefix()}*"):
                if file.stat().st_mtime > since and not file.name.endswith(f"-{this_process().rank}"):
                    log.error(file.read_text())
                    os._exit(1)  # the main thread may wait inside of torch, where no signal handler runs


def launch(processes: int, threads: int, arguments: list[str]) -> bool:
    """Runs a program in several processes on this machine. Returns whether all have succeeded.

    `arguments`: further options of torchrun, and the program.
    A signal is passed on to the processes, and has its usual effect when they have ended.
    """
    from torch.distributed.elastic.multiprocessing.api import SignalException
    from torch.distributed.elastic.multiprocessing.errors import ChildFailedError
    from torch.distributed.run import main

    os.environ.setdefault("OMP_NUM_THREADS", str(threads))
    handlers = {number: signal.getsignal(number) for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP)}
    received = None
    try:
        main(["--standalone", f"--nproc-per-node={processes}", f"--shutdown-timeout={SAVE_SECONDS}", *arguments])
    except ChildFailedError:  # the processes have told the reason
        return False
    except SignalException as stopped:
        received = stopped.sigval
    finally:
        for number, handler in handlers.items():  # torchrun leaves its own
            signal.signal(number, handler)
    if received:
        signal.raise_signal(received)
    return received is None
