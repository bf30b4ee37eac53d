"""Progress bars on a terminal, or a line every ten seconds elsewhere, such as in log files. Also prints notices."""

import logging
import os
import re
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import nullcontext, suppress
from ctypes import c_uint64
from dataclasses import dataclass
from functools import cache
from threading import RLock
from typing import Any, Generic, TypeVar

from tqdm import tqdm

from pipeline import log

T = TypeVar("T")

BAR = "{l_bar}{bar}| {n_fmt}/{total_fmt} [{elapsed}<{left}, {rate_fmt}{postfix}]"
LINE = "{desc}: {n}/{total}, {rate_fmt}, {left} left{postfix}"
COUNT = "{desc}: {n}, {rate_fmt}"
LOG_INTERVAL = "V2V_PROGRESS_SECONDS"
"""An environment variable: the seconds between two such lines."""
LOG_SECONDS = 60.0
"""How often a bar adds such a line to the log of the run."""


class _Stderr:
    """Standard error. If the terminal or pipe was closed, the work goes on without output."""

    def write(self, text: str) -> None:
        with suppress(OSError):
            sys.stderr.write(text)

    def flush(self) -> None:
        with suppress(OSError):
            sys.stderr.flush()

    def __getattr__(self, name: str) -> Any:
        return getattr(sys.stderr, name)


STDERR = _Stderr()

heartbeats = c_uint64()
"""A worker process replaces this counter by one that its parent watches."""


def heartbeat() -> None:
    """Tells the engine that this process makes progress.

    Bars call it, and so does all code that reads or stores frames.
    """
    heartbeats.value += 1


def with_heartbeats(items: Iterable[T]) -> Iterator[T]:
    for item in items:
        heartbeat()
        yield item


@cache
def notice(line: str, level: int = logging.INFO) -> None:
    """Prints and logs a line once in each process, although files are read several times.

    A line that begins with `warning:` counts as a warning.
    """
    log.write(logging.WARNING if line.startswith("warning:") else level, line, "stderr", once=True)


def notice_all(lines: Iterable[str]) -> None:
    for line in lines:
        notice(line)


def as_bytes(number: float) -> str:
    """Formats a number of bytes, such as 1.20 TB."""
    return re.sub(r"(?=[a-zA-Z])", " ", tqdm.format_sizeof(number, "B"), count=1)


def format_duration(seconds: float) -> str:
    for unit, length in (("days", 86400), ("hours", 3600), ("minutes", 60)):
        if seconds >= 2 * length:
            decimals = 0 if seconds >= 10 * length else 1
            return f"{seconds / length:.{decimals}f} {unit}"
    return f"{seconds:.0f} s"


def as_time(seconds: float) -> str:
    """Formats a duration, such as 01:30, or 50:01:30 with hours."""
    return str(tqdm.format_interval(seconds))


class Bar(tqdm):  # type: ignore[misc]  # tqdm has no types
    seconds_left: float | None = None
    """Set it if later items take longer than earlier ones. Otherwise, it is computed from the speed."""

    def __init__(self, name: str, total: int | None, done: int = 0, unit: str = "it") -> None:
        """Starts a bar with a name.

        `done` items were finished by an earlier run; they do not count for the speed.

        The unit B, for bytes, is shown as kB or MB.
        """
        self._logged_at = time.monotonic()
        seconds = float(os.environ.get(LOG_INTERVAL, 10))
        # at other positions, tqdm writes codes that move the cursor
        in_log = {"mininterval": seconds, "bar_format": LINE, "position": 0}
        style = {"mininterval": 0.1, "bar_format": BAR} if sys.stderr.isatty() else in_log
        if total is None:
            style["bar_format"] = COUNT
        super().__init__(
            desc=name,
            total=total,
            initial=done,
            disable=total == 0,
            file=STDERR,
            unit=unit,
            unit_scale=unit == "B",
            **style,
        )

    @property
    def format_dict(self) -> dict[str, Any]:
        """What BAR and LINE show."""
        shown: dict[str, Any] = super().format_dict
        speed = shown["rate"] or (self.n - self.initial) / (shown["elapsed"] or 1)
        seconds = self.seconds_left
        if seconds is None and speed and self.total:
            seconds = (self.total - self.n) / speed
        return {**shown, "left": "?" if seconds is None else as_time(seconds)}

    @staticmethod
    def status_printer(file: Any) -> Callable[[str], None]:
        """Returns the function that prints the bar."""
        if sys.stderr.isatty():
            printer: Callable[[str], None] = tqdm.status_printer(file)
            return printer
        return lambda line: print(line, file=file, flush=True)

    def update(self, n: float = 1) -> None:
        heartbeat()
        super().update(n)
        if not self.disable and time.monotonic() - self._logged_at >= LOG_SECONDS:
            self._logged_at = time.monotonic()
            log.note(self.as_line())

    def as_line(self) -> str:
        """Returns the progress as text, also on a terminal."""
        return str(self.format_meter(**self.format_dict | {"bar_format": LINE if self.total else COUNT, "ncols": None}))

    def advance(self, note: str = "") -> None:
        """Counts one more finished item and shows the note."""
        self.set_postfix_str(note, refresh=False)
        self.update()

    def say(self, line: str) -> None:
        """Prints a line above the bars, and logs it."""
        with self.external_write_mode(file=STDERR) if sys.stderr.isatty() else nullcontext():
            log.write(logging.INFO, line, "stderr")


tqdm.set_lock(RLock())  # its own lock is a semaphore, and Python warns about each one that a terminated worker leaves


def track(items: Iterable[T], name: str, total: int | None, step: int = 1) -> Iterator[T]:
    """Yields the items and shows how many are done, unless `name` is empty.

    Each counts as `step`, such as the frames of a batch.
    """
    with Bar(name, total if name else 0) as bar:
        for item in items:
            yield item
            bar.update(step if total is None else min(step, total - bar.n))


@dataclass(frozen=True)
class RereadableProgress(Generic[T]):
    """Like `track`, for items that are read several times."""

    items: Iterable[T]
    name: str
    total: int

    def __iter__(self) -> Iterator[T]:
        return track(self.items, self.name, self.total)
