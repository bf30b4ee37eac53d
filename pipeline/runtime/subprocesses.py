"""Starts child processes cheaply, and ends them when nobody waits for them."""

import os
import signal
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from threading import Lock, Thread
from types import ModuleType

_MAIN_MODULE_LOCK = Lock()


def terminate_when(ended: Callable[[], bool]) -> None:
    """Sends SIGTERM to this process when nobody waits for it any longer. Otherwise it would stay in the background."""

    def watch() -> None:
        while not ended():
            time.sleep(1)
        os.kill(os.getpid(), signal.SIGTERM)

    Thread(target=watch, daemon=True).start()


@contextmanager
def hiding_main_module() -> Iterator[None]:
    """Keeps a new process from running the main module again: all of Prefect, or a script that starts a run."""
    with _MAIN_MODULE_LOCK:
        main, sys.modules["__main__"] = sys.modules["__main__"], ModuleType("__main__")
        try:
            yield
        finally:
            sys.modules["__main__"] = main
