"""Waiting for conditions and for the end of processes."""

import time
from collections.abc import Callable, Collection
from contextlib import suppress

import psutil

MAX_SECONDS = 180
"""The default limit of a wait for a process or a condition."""


def assert_ended(processes: Collection[psutil.Process], within_seconds: float = 10) -> None:
    wait_for(lambda: not any(map(is_running, processes)), within_seconds, lambda: list(filter(is_running, processes)))


def is_running(process: psutil.Process) -> bool:
    """False for zombies, because they may stay forever in a container."""
    with suppress(psutil.NoSuchProcess):
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    return False


def wait_for(
    condition: Callable[[], bool], within_seconds: float = MAX_SECONDS, message: Callable[[], object] = lambda: ""
) -> None:
    deadline = time.monotonic() + within_seconds
    while not condition():
        assert time.monotonic() < deadline, message()
        time.sleep(0.05)
