"""All messages of a run go through the logger `vid2vid`, which prints them. engine/run_log.py also saves them.

A worker prints its messages itself. It passes them to its run in a file of its own, because it may be on another
machine, and several machines cannot append to one file.
"""

import hashlib
import json
import logging
import os
import socket
import sys
import warnings
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext, suppress
from contextvars import ContextVar
from pathlib import Path
from typing import Any, Literal

from tqdm import tqdm

CHANGES_RESULTS = False  # see runtime/fingerprint.py

LOGGER = logging.getLogger("vid2vid")

SPOOL = "V2V_LOG_SPOOL"
"""An environment variable: the folder in which the workers of a run leave their records."""

Stream = Literal["stdout", "stderr"] | None
"""Where a message is printed. None = it is only for the log."""

_stage = ContextVar("stage", default="")


class _Stderr:
    """Standard error. If the terminal or pipe was closed, work continues without output."""

    def write(self, text: str) -> None:
        with suppress(OSError):
            sys.stderr.write(text)

    def flush(self) -> None:
        with suppress(OSError):
            sys.stderr.flush()

    def __getattr__(self, name: str) -> Any:
        return getattr(sys.stderr, name)


STDERR = _Stderr()


def say(message: object) -> None:
    """Prints a result, such as the summary of a stage."""
    write(logging.INFO, message, "stdout")


def warn(message: object) -> None:
    write(logging.WARNING, message, "stderr")


def error(message: object) -> None:
    write(logging.ERROR, message, "stderr")


def note(message: object, level: int = logging.INFO) -> None:
    """Adds a message to the log without printing it."""
    write(level, message, None)


def write(level: int, message: object, stream: Stream, *, once: bool = False) -> None:
    """Logs a message. `once`: a run prints and logs it only once, even if several workers give it."""
    LOGGER.log(level, str(message), extra={"stream": stream, "stage": _stage.get(), "once": once})


@contextmanager
def in_stage(name: str) -> Iterator[None]:
    """Marks the records of the block with the name of a stage. Python's own warnings become records, too."""
    if not isinstance(warnings.showwarning, _LoggedWarnings):
        warnings.showwarning = _LoggedWarnings(warnings.showwarning)
    before = _stage.set(name)
    try:
        yield
    finally:
        _stage.reset(before)


class _LoggedWarnings:
    """Shows a warning as before, and logs it. `logging.captureWarnings` would do only the latter."""

    def __init__(self, show: Any) -> None:
        self._show = show

    def __call__(self, message: Warning | str, category: type[Warning], *place: Any, **named: Any) -> None:
        self._show(message, category, *place, **named)
        write(logging.WARNING, f"{category.__name__}: {message}", None, once=True)


class _TerminalHandler(logging.Handler):
    """Prints only the message, above any bars. If the terminal or pipe was closed, work continues without output."""

    def emit(self, record: logging.LogRecord) -> None:
        stream = getattr(record, "stream", "stderr")
        if stream and (not getattr(record, "once", False) or _is_first_in_run(record.getMessage())):
            with suppress(OSError), tqdm.external_write_mode(file=STDERR) if sys.stderr.isatty() else nullcontext():
                print(record.getMessage(), file=getattr(sys, stream), flush=True)


def _is_first_in_run(message: str) -> bool:
    """Returns False if another process of the run has printed the message. Each leaves an empty file in the spool."""
    if spool := os.environ.get(SPOOL):
        digest = hashlib.sha256(message.encode(errors="backslashreplace")).hexdigest()
        with suppress(OSError):
            Path(spool).mkdir(parents=True, exist_ok=True)
            try:
                Path(spool, digest).touch(exist_ok=False)
            except FileExistsError:
                return False
    return True


class _SpoolHandler(logging.Handler):
    """Appends each record of a worker to its file in the spool, as a line of JSON."""

    def emit(self, record: logging.LogRecord) -> None:
        if not (spool := os.environ.get(SPOOL)):
            return
        names = ("name", "levelno", "levelname", "created", "stage", "once")
        fields = {name: getattr(record, name, "") for name in names} | {"msg": record.getMessage()}
        with suppress(OSError):
            Path(spool).mkdir(parents=True, exist_ok=True)
            with Path(spool, f"{socket.gethostname()}-{os.getpid()}").open("a") as file:
                print(json.dumps(fields), file=file)


TO_SPOOL = _SpoolHandler()
LOGGER.setLevel(logging.INFO)
LOGGER.propagate = False  # Prefect gives the root logger a handler, which would print each message again
LOGGER.addHandler(_TerminalHandler())
LOGGER.addHandler(TO_SPOOL)
