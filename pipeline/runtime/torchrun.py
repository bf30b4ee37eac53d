"""Starts the processes that train together with torchrun, and tells a process which one it is."""

import os
import signal
from dataclasses import dataclass

SAVE_SECONDS = 60
"""After SIGTERM, a training has this long to finish a step and save a checkpoint."""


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
