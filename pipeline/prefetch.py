"""Reads and writes in background threads while the caller computes."""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from itertools import repeat, takewhile
from typing import Any, TypeVar

SourceSequence = TypeVar("SourceSequence")
T = TypeVar("T")

MAX_WAITING = 2
"""How many values of each thread may wait in memory until they are used or written."""


def map_ahead(do: Callable[[SourceSequence], T], sequences: Iterable[SourceSequence], threads: int) -> Iterator[T]:
    """Yields `do(item)` for each item, in order. Threads compute the next ones while the caller works."""
    waiting: deque[Future[T]] = deque()
    pool = ThreadPoolExecutor(threads)
    try:
        for sequence in sequences:
            waiting.append(pool.submit(do, sequence))
            if len(waiting) > MAX_WAITING * threads:
                yield waiting.popleft().result()
        while waiting:
            yield waiting.popleft().result()
    finally:
        pool.shutdown(cancel_futures=True)


def ahead(values: Iterable[T]) -> Iterator[T]:
    """Yields `values`. A thread reads the next ones while the caller works."""
    end: Any = object()  # what `next` returns after the last value
    source = iter(values)
    return takewhile(lambda value: value is not end, map_ahead(lambda _: next(source, end), repeat(None), threads=1))


@contextmanager
def behind(do: Callable[..., None]) -> Iterator[Callable[..., None]]:
    """Yields a function that calls `do` in a thread and returns at once. All calls have finished when the block ends.

    An exception in `do` is raised by a later call or at the end of the block.
    """
    waiting: deque[Future[None]] = deque()

    def later(*arguments: Any) -> None:
        if len(waiting) == MAX_WAITING:
            waiting.popleft().result()
        waiting.append(writer.submit(do, *arguments))

    with ThreadPoolExecutor(max_workers=1) as writer:
        yield later
        while waiting:
            waiting.popleft().result()
