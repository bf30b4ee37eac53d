"""Progress bars on a terminal, or a line every ten seconds elsewhere, such as in log files. Also prints notices.

In a log file, work that takes less than ten seconds prints no progress.
"""

import logging
import os
import re
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from ctypes import c_uint64
from dataclasses import dataclass
from functools import cache
from threading import Event, RLock, Thread, Timer
from typing import Any

from tqdm import tqdm

from pipeline.runtime import log
from pipeline.runtime.log import STDERR

CHANGES_RESULTS = False  # see runtime/fingerprint.py


BAR = "{l_bar}{bar}| {n_fmt}/{total_fmt} [{elapsed}<{left}, {rate_fmt}{postfix}]"
LINE = "{desc}: {n}/{total}, {rate_fmt}, {left} left{postfix}"
COUNT = "{desc}: {n}, {rate_fmt}"
LOG_INTERVAL = "V2V_PROGRESS_SECONDS"
"""An environment variable: the seconds before the first such line, and between two of them."""
LOG_SECONDS = 30.0
"""How often a bar adds such a line to the log of the run."""
SLOW_WORK_SECONDS = 7200
"""Enough to compile the largest networks, or to save 7 GB at 1 MB/s."""

heartbeats = c_uint64()
"""A worker process replaces this counter by one that its parent watches."""


def heartbeat() -> None:
    """Tells the engine that this process makes progress.

    Bars call it, and so does all code that reads or stores frames.
    """
    heartbeats.value += 1


def with_heartbeats[T](items: Iterable[T]) -> Iterator[T]:
    for item in items:
        heartbeat()
        yield item


@contextmanager
def slow_work() -> Iterator[None]:
    """Sends heartbeats for a block that cannot, such as one that saves or compiles, for up to SLOW_WORK_SECONDS."""
    done = Event()

    def send_heartbeats() -> None:
        for _ in range(SLOW_WORK_SECONDS):
            heartbeat()
            if done.wait(1):
                return

    Thread(target=send_heartbeats, daemon=True).start()
    try:
        yield
    finally:
        done.set()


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
    """Formats an estimate. humanize is too coarse to plan with: it calls 35 hours "a day"."""
    for unit, length in (("days", 86400), ("hours", 3600), ("minutes", 60)):
        if seconds >= 2 * length:
            decimals = 0 if seconds >= 10 * length else 1
            return f"{seconds / length:.{decimals}f} {unit}"
    return f"{seconds:.0f} s"


def as_time(seconds: float) -> str:
    """Formats a duration, such as 01:30, or 50:01:30 with hours."""
    return str(tqdm.format_interval(seconds))


def _line_interval() -> float:
    return float(os.environ.get(LOG_INTERVAL, 10))


def _call_after_interval(function: Callable[[], None]) -> Timer:
    timer = Timer(_line_interval(), function)
    timer.daemon = True
    timer.start()
    return timer


@contextmanager
def waiting(line: str) -> Iterator[None]:
    """Prints the line if the block takes more than ten seconds. It is for work that has no items to count."""
    timer = _call_after_interval(lambda: log.write(logging.INFO, line, "stderr"))
    try:
        yield
    finally:
        timer.cancel()


_is_transient = ContextVar("is_transient", default=False)


@contextmanager
def transient_bars() -> Iterator[None]:
    """Erases the bars of the block when they finish. It is for work that is repeated under another bar."""
    token = _is_transient.set(True)
    try:
        yield
    finally:
        _is_transient.reset(token)


class Bar(tqdm):  # type: ignore[misc]  # tqdm has no types
    """Adds whole lines for log files, and heartbeats: tqdm alone redraws one line with carriage returns."""

    seconds_left: float | None = None
    """Set it if later items take longer than earlier ones. Otherwise, it is computed from the speed."""

    def __init__(self, name: str, total: int | None, done: int = 0, unit: str = "it") -> None:
        """Starts a bar with a name.

        `done` items were finished by an earlier run; they do not count for the speed.

        The unit B, for bytes, is shown as kB or MB.
        """
        self._logged_at = time.monotonic()
        self._is_on_terminal = sys.stderr.isatty()
        self._printed_at = 0.0
        self._first_line_timer: Timer | None = None
        on_terminal = {"mininterval": 0.1, "bar_format": COUNT if total is None else BAR}
        on_terminal["leave"] = not _is_transient.get()
        as_lines = {"mininterval": _line_interval(), "delay": _line_interval(), "miniters": 0, "leave": False}
        super().__init__(
            desc=name,
            total=total,
            initial=done,
            disable=total == 0,
            file=STDERR,
            unit=unit,
            unit_scale=unit == "B",
            **(on_terminal if self._is_on_terminal else as_lines),
        )
        if not (self.disable or self._is_on_terminal):
            self._first_line_timer = _call_after_interval(self._print_first_line)

    @property
    def format_dict(self) -> dict[str, Any]:
        """What BAR and LINE show."""
        shown: dict[str, Any] = super().format_dict
        speed = shown["rate"] or (self.n - self.initial) / (shown["elapsed"] or 1)
        seconds = self.seconds_left
        if seconds is None and speed and self.total:
            seconds = (self.total - self.n) / speed
        return {**shown, "left": "?" if seconds is None else as_time(seconds)}

    def display(self, msg: str | None = None, pos: int | None = None) -> bool:
        """Draws the bar on a terminal. Elsewhere, prints a line. tqdm passes a `msg` only to erase the bar."""
        if self._is_on_terminal:
            return bool(super().display(msg, pos))
        if msg is None:
            self._print_line(self.as_line())
        return False

    def _print_first_line(self) -> None:
        """Is called by a timer, because tqdm prints only when an item ends."""
        count = self.n if self.total is None else f"{self.n}/{self.total}"
        without_speed = f"{self.desc}: {count}, still running after {_line_interval():g} s"
        self._print_line(self.as_line() if self.n > self.initial else without_speed)

    def _print_line(self, line: str) -> None:
        """Skips the line if the work is finished, or if the timer and tqdm print at nearly the same time."""
        now = self._time()
        if self.n != self.total and now - self._printed_at >= _line_interval() / 2:
            self._printed_at = now
            STDERR.write(f"{line}\n")
            STDERR.flush()

    def close(self) -> None:
        if self._first_line_timer:
            self._first_line_timer.cancel()
        super().close()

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
        log.write(logging.INFO, line, "stderr")


def open_bars() -> list[str]:
    """Returns a line for each bar of this process."""
    with Bar.get_lock():
        return sorted(bar.as_line() for bar in list(Bar._instances) if isinstance(bar, Bar))


tqdm.set_lock(RLock())  # its own lock is a semaphore, and Python warns about each one that a terminated worker leaves


def track[T](items: Iterable[T], name: str, total: int | None, step: int = 1, *, unit: str = "it") -> Iterator[T]:
    """Yields the items and shows how many are done, unless `name` is empty.

    Each counts as `step`, such as the frames of a batch.
    """
    with Bar(name, total if name else 0, unit=unit) as bar:
        for item in items:
            yield item
            bar.update(step if total is None else min(step, total - bar.n))


def track_frames[T](items: Iterable[T], name: str, total: int | None, step: int = 1) -> Iterator[T]:
    return track(items, name, total, step, unit="frame")


@dataclass(frozen=True)
class RereadableProgress[T]:
    """Like `track_frames`, for frames that are read several times."""

    items: Iterable[T]
    name: str
    total: int

    def __iter__(self) -> Iterator[T]:
        return track_frames(self.items, self.name, self.total)
