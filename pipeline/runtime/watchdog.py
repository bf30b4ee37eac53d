"""Ends a training in several processes if it hangs, with a message. Its last saved state is kept.

Processes often wait for each other, so a training hangs only if none of them has a heartbeat: see progress.py.
"""

import os
import socket
import sys
import time
import traceback
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from dataclasses import dataclass, field
from pathlib import Path
from threading import Event, Thread, get_ident

from pipeline.runtime import log, progress, torchrun

CHANGES_RESULTS = False  # see runtime/fingerprint.py

ARRIVAL_SECONDS = 600
"""As long as torchrun waits for machines that are started by hand."""
FIRST_EXCHANGE_SECONDS = 300
EXCHANGE_REMEDY = "try again with NCCL_P2P_DISABLE=1, and check that /dev/shm has free space (Docker: --shm-size)"
RECONNECT_SECONDS = 30
REPORT_SECONDS = 3
"""All processes notice a hang within this time. Each reports its position before the first one exits."""


@dataclass
class Watchdog:
    """Counts the seconds that it has waited. A clock would also count those in which the run was suspended."""

    stall_seconds: int
    report: Callable[[str], object]
    watched_thread: int = field(default_factory=get_ident)
    ended: Event = field(default_factory=Event)
    relay: Thread | None = None
    shared_count: int = 0
    """It rises whenever any process has a heartbeat."""

    def start(self) -> None:
        """Starts to watch the heartbeats. A separate thread relays them, because a frozen host blocks it."""
        from torch._dynamo import on_compile_end, on_compile_start

        compiling = ExitStack()
        on_compile_start(lambda _: compiling.enter_context(progress.slow_work()))
        on_compile_end(lambda _: compiling.close())
        self.relay = Thread(target=self._relay_heartbeats, daemon=True)
        self.relay.start()
        Thread(target=self._watch_heartbeats, daemon=True).start()

    def _relay_heartbeats(self) -> None:
        from torch.distributed import DistError, TCPStore  # type: ignore[attr-defined]

        store, relayed = None, 0
        while not self.ended.wait(0.5):
            try:
                store = store or TCPStore(os.environ["MASTER_ADDR"], int(os.environ["MASTER_PORT"]))
                own = progress.heartbeats.value
                self.shared_count = store.add("vid2vid/heartbeats", int(own != relayed))
                relayed = own
            except DistError:  # connects again, in case only the connection was lost
                store = None
                self.ended.wait(RECONNECT_SECONDS)

    def _watch_heartbeats(self) -> None:
        last_counts, idle_seconds = None, 0
        while not self.ended.wait(1):
            counts = progress.heartbeats.value, self.shared_count
            idle_seconds = idle_seconds + 1 if counts == last_counts else 0
            last_counts = counts
            if idle_seconds == self.stall_seconds:
                self._exit(
                    f"no process of the training has made progress for {idle_seconds} s, so it was ended: run it again "
                    "to resume from the last saved state, and raise machine.stall_seconds if one step takes that long"
                )

    def exit_unless(self, done: Event, seconds: int, problem: str) -> None:
        if not any(done.wait(1) for _ in range(seconds)):
            self._exit(problem)

    def _exit(self, problem: str) -> None:
        """Exits without cleaning up, because the watched thread may wait inside of torch, where no handler runs."""
        Thread(target=self._report, args=[problem], daemon=True).start()  # a drive that hangs would block it
        time.sleep(REPORT_SECONDS)
        os._exit(1)

    def _report(self, problem: str) -> None:
        stack = traceback.extract_stack(sys._current_frames()[self.watched_thread], limit=4)
        calls = " > ".join(f"{Path(call.filename).name}:{call.lineno} ({call.name})" for call in stack)
        log.warn(f"process {torchrun.this_process().rank} on {socket.gethostname()} waits in {calls}")
        self.report(problem)


_watchdog: Watchdog | None = None


@contextmanager
def watching(stall_seconds: int | None, report: Callable[[str], object]) -> Iterator[None]:
    """Watches the block from its `arrival` on, unless `stall_seconds` is None. `report` gets the message."""
    global _watchdog
    _watchdog = watchdog = Watchdog(stall_seconds, report) if stall_seconds else None
    try:
        yield
    finally:
        _watchdog = None
        if watchdog and watchdog.relay:
            watchdog.ended.set()
            watchdog.relay.join(REPORT_SECONDS)  # a thread that is inside of torch aborts Python's exit


def arrival() -> AbstractContextManager[None]:
    """Limits the wait for the other processes. Before a later training, their heartbeats count instead."""
    problem = (
        f"not all processes of the training have arrived after {ARRIVAL_SECONDS} s: check the log and the drives of "
        "those that do not say where they wait, and that all machines reach each other"
    )
    is_first = _watchdog and not _watchdog.relay
    return _time_limit(ARRIVAL_SECONDS, "the other processes of the training", problem) if is_first else nullcontext()


@contextmanager
def first_exchange() -> Iterator[None]:
    """Limits the time of the block, which all processes must enter together. Afterwards, heartbeats are watched."""
    subject, seconds = "the first exchange between the GPUs", FIRST_EXCHANGE_SECONDS
    with _time_limit(seconds, subject, f"{subject} hangs after {seconds} s: {EXCHANGE_REMEDY}"):
        yield
    if _watchdog and not _watchdog.relay:
        _watchdog.start()


@contextmanager
def _time_limit(seconds: int, awaited: str, problem: str) -> Iterator[None]:
    done = Event()
    if _watchdog:
        Thread(target=_watchdog.exit_unless, args=[done, seconds, problem], daemon=True).start()
    try:
        with progress.waiting(f"waiting for {awaited}"):
            yield
    finally:
        done.set()
