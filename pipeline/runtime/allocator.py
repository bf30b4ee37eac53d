"""Tunes malloc and the garbage collector, which otherwise slow down trainings and imports."""

import atexit
import ctypes
import gc
import sys
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress


def keep_memory(largest: int = 2**30) -> None:
    """Keeps freed memory for the next arrays, except that of arrays with more than `largest` bytes.

    Otherwise, Linux hands out the same pages again in each step, and fills them with zeros.
    """
    with suppress(AttributeError):  # only glibc has `mallopt`
        for option in (-1, -3):  # M_TRIM_THRESHOLD and M_MMAP_THRESHOLD
            ctypes.CDLL(None).mallopt(option, largest)


def release_memory() -> None:
    """Gives the memory that `keep_memory` has kept back to the system."""
    gc.collect()
    _trim()


def trimming_heap[T](values: Iterable[T], every: int = 32) -> Iterator[T]:
    """Yields the values, and gives free pages back to the system now and then.

    With `keep_memory`, glibc may fail to reuse the aligned buffers of FFmpeg, and then grows by one for each frame.
    """
    for number, value in enumerate(values, start=1):
        if number % every == 0:
            _trim()
        yield value


def _trim() -> None:
    with suppress(AttributeError):
        ctypes.CDLL(None).malloc_trim(0)


@contextmanager
def fast_imports() -> Iterator[None]:
    """Keeps the garbage collector away from the objects of imported modules.

    It would search them again and again: a second for torch.
    """
    num_modules, was_enabled = len(sys.modules), gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if len(sys.modules) > num_modules:  # frozen garbage is never freed, so this must not happen for each job
            gc.freeze()
            atexit.register(_unfreeze_for_triton)
        if was_enabled:
            gc.enable()


def _unfreeze_for_triton() -> None:
    """Triton warns about objects that are left at the exit. Other processes save the time of collecting them."""
    if "triton" in sys.modules:
        gc.unfreeze()
