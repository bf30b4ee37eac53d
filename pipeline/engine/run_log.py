"""Writes the log of a run to `runs/`, with the records of its workers: see pipeline/runtime/log.py."""

import json
import logging
import os
import shutil
import time
import uuid
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Event, Lock, Thread

from pipeline import paths
from pipeline.errors import one_line, with_unit
from pipeline.io.store import Store
from pipeline.runtime import log, progress

COLLECT_SECONDS = 1.0
"""How often the records of the workers are read."""
SILENT_SECONDS = progress.LOG_SECONDS + 5
"""If no bar has advanced for this long, a line says that the run is still alive."""
LISTED_WARNINGS = 5
"""The end of a run repeats at most this many different warnings."""


class RunLog(logging.Handler):
    """Keeps records in memory until `begin`, so that a run with nothing to do writes no file."""

    def __init__(self, path: Path, header: Callable[[], list[str]]) -> None:
        """Prepares a log that starts with the lines of `header`, unless the file exists: DVC's stages share one."""
        super().__init__()
        self.path, self.has_begun = path, False
        self._header, self._start = header, time.time()
        self._spool = Store(paths.store()).temporary / f"log-{uuid.uuid4().hex}"
        self._waiting: list[logging.LogRecord] = []
        self._given_once: set[str] = set()
        self._bytes_read: dict[Path, int] = {}
        self._collecting = Lock()
        self._last_line = time.monotonic()
        self._warnings: list[str] = []
        self._write_error = ""

    def begin(self) -> None:
        """Creates the file. The records so far are written with the next one."""
        with self._collecting:
            if self.has_begun:
                return
            try:
                lines = self.path.read_text(encoding="utf-8", errors="replace").splitlines()
            except OSError:
                lines = []
                self._append(self._start, "INFO", self._header())
            self._warnings += [line.partition(" WARNING ")[2] for line in lines if _begins_warning(line)]
            self.has_begun = True

    def emit(self, record: logging.LogRecord) -> None:
        if getattr(record, "is_repeated", False):
            return
        self._waiting.append(record)
        while self.has_begun and self._waiting:
            first = self._waiting.pop(0)
            first_line, *others = first.getMessage().strip().splitlines() or [""]
            if first.levelno == logging.WARNING:
                self._warnings.append(first_line)
            self._append(first.created, first.levelname, [first_line, *(f"  {line}" for line in others)])

    def _append(self, created: float, level: str, lines: list[str]) -> None:
        prefix = f"{time.strftime('%Y-%m-%dT%H:%M:%S%z', time.localtime(created))} {level:7}"
        self._last_line = time.monotonic()
        try:
            self.path.parent.mkdir(exist_ok=True)
            with self.path.open("a", encoding="utf-8", errors="backslashreplace") as file:
                file.writelines(f"{prefix} {line}\n" for line in lines)
        except OSError as error:
            self._write_error = error.strerror or one_line(error)

    def summary(self) -> str:
        """Returns the last lines for the terminal: the first line of each warning, and then the name of the log."""
        listed = [f"  {one_line(line.removeprefix('warning: '))}" for line in dict.fromkeys(self._warnings) if line]
        if len(listed) > LISTED_WARNINGS:
            listed[LISTED_WARNINGS:] = [f"  and {len(listed) - LISTED_WARNINGS} more"]
        heading = ["Warnings:"] if listed else []
        count = f"{with_unit(len(self._warnings), 'warning')}. " if self._warnings else ""
        shown = self.path.relative_to(Path.cwd()) if self.path.is_relative_to(Path.cwd()) else self.path
        problem = f", but it could not be written: {self._write_error}" if self._write_error else ""
        return "\n".join([*heading, *listed, f"{count}The log is {shown}{problem}"])

    def collect(self) -> None:
        """Logs the records that workers have written since the last call."""
        with self._collecting, suppress(OSError):
            records = [record for file in sorted(self._spool.iterdir()) for record in self._read_new(file)]
            for record in sorted(records, key=lambda record: record.created):
                log.LOGGER.handle(record)

    def _read_new(self, file: Path) -> Iterator[logging.LogRecord]:
        whole_lines: list[bytes] = []
        with suppress(OSError), file.open("rb") as opened:
            opened.seek(self._bytes_read.get(file, 0))
            *whole_lines, unfinished = opened.read().split(b"\n")
            self._bytes_read[file] = opened.tell() - len(unfinished)
        for line in whole_lines:
            with suppress(ValueError):  # a full disk has cut it off
                yield logging.makeLogRecord(json.loads(line) | {"stream": None})

    def is_new(self, record: logging.LogRecord) -> bool:
        """Returns false for a notice that another process has given already, unless it is to be printed."""
        is_repeated = record.__dict__["is_repeated"] = record.msg in self._given_once
        if getattr(record, "once", False):
            self._given_once.add(record.msg)
        return not is_repeated or bool(getattr(record, "stream", None))

    def _collect_until(self, ended: Event) -> None:
        while not ended.wait(COLLECT_SECONDS):
            self.collect()
            if self.has_begun and time.monotonic() - self._last_line > SILENT_SECONDS:
                alive = f"Still running, after {progress.as_time(time.time() - self._start)}."
                log.note(" ".join([alive, "; ".join(progress.open_bars())]).strip())

    @contextmanager
    def recording(self) -> Iterator[None]:
        """Takes the records of this process, and of the workers that it starts in the block."""
        ended = Event()
        os.environ[log.SPOOL] = str(self._spool)
        log.LOGGER.removeHandler(log.TO_SPOOL)
        log.LOGGER.addFilter(self.is_new)
        log.LOGGER.addHandler(self)
        Thread(target=self._collect_until, args=[ended], daemon=True).start()
        try:
            yield
        finally:
            ended.set()
            log.LOGGER.removeHandler(self)
            log.LOGGER.removeFilter(self.is_new)
            log.LOGGER.addHandler(log.TO_SPOOL)
            os.environ.pop(log.SPOOL, None)
            shutil.rmtree(self._spool, ignore_errors=True)


def _begins_warning(line: str) -> bool:
    """Returns whether a line of the file is the first one of a warning. The others are indented."""
    message = line.partition(" ")[2]
    return message.startswith("WARNING ") and not message.startswith("WARNING  ")


def _current() -> RunLog | None:
    """Returns the log of the run that this process leads."""
    return next((handler for handler in log.LOGGER.handlers if isinstance(handler, RunLog)), None)


def begin(first_line: str) -> None:
    """Tells the log that the run has work to do."""
    if run_log := _current():
        run_log.begin()
    log.note(first_line)


def collect() -> None:
    """Logs the records of the workers now, so that they come before the next one."""
    if run_log := _current():
        run_log.collect()
