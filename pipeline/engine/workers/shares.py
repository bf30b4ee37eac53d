"""Shares `machine.workers` among the stages that compute on the CPU at the same time.

Each stage gets its first worker before any gets a second, so a short stage need not wait for the end of a long one.
Only if there are more stages than workers, the later ones wait.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from threading import Lock
from typing import NamedTuple


class WorkerRequest(NamedTuple):
    """A stage asks for a worker. Lower values come first."""

    rank: int
    """0 for its first worker, 1 for its second, and so on."""
    stage: int
    """Counts the stages in the order of their start."""


_lock = Lock()
_requests: set[WorkerRequest] = set()
_working: set[WorkerRequest] = set()


@contextmanager
def requesting(request: WorkerRequest) -> Iterator[None]:
    with _lock:
        _requests.add(request)
    try:
        yield
    finally:
        with _lock:
            _requests.discard(request)
            _working.discard(request)


def may_work(request: WorkerRequest, workers: int) -> bool:
    """Returns whether the worker may begin a job. It counts as working until the next call."""
    with _lock:
        _working.discard(request)
        if request in sorted(_requests)[:workers] and len(_working) < workers:
            _working.add(request)
        return request in _working
