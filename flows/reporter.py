"""Connects a flow run to its server without waiting for it: a thread sends the artifacts, and outlasts outages."""

import logging
import os
import signal
import time
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import copy_context
from functools import partial
from threading import Event, Thread, get_ident
from typing import Any
from uuid import UUID

from prefect import get_client, get_run_logger
from prefect.events import emit_event
from prefect.runtime import flow_run
from prefect.states import Running

from flows import connection
from pipeline.engine import run_log
from pipeline.engine.targets import Target
from pipeline.runtime import log, progress

POLL_SECONDS = 3.0
LAST_SECONDS = 5.0
"""How long a run that may not wait for its server gives it for the last artifacts."""


class Reporter(logging.Handler):
    """Passes the records of the logger `vid2vid` to Prefect's logger of their task, or of the flow."""

    def __init__(self) -> None:
        super().__init__()
        self._id, self._title = UUID(flow_run.id), flow_run.name
        self._loggers = {"": get_run_logger()}
        self._views: dict[object, Callable[[], None]] = {}
        self._updates: deque[Callable[[], object]] = deque()
        self._waiting_for: dict[int, str] = {}
        self._ended, self._abandoned = Event(), False
        self.is_cancelled = self._is_in_outage = False

    @contextmanager
    def reporting(self, outage_seconds: float = 0.0) -> Iterator[Reporter]:
        """After the block, waits this long for a server that is away, unless the run is cancelled."""
        connection.guard()
        thread = Thread(target=copy_context().run, args=[self._report_until_ended], daemon=True)
        for console in logging.getLogger().handlers:
            console.addFilter(lambda record: not hasattr(record, "is_printed"))
        log.LOGGER.addHandler(self)
        thread.start()
        try:
            yield self
        finally:
            log.LOGGER.removeHandler(self)
            self._ended.set()
            if outage_seconds and not self.is_cancelled:
                with suppress(SystemExit, KeyboardInterrupt):  # a signal only ends the wait
                    thread.join(outage_seconds)
            elif not self._is_in_outage:
                thread.join(LAST_SECONDS)
            self._abandoned = True

    @contextmanager
    def following(self, target: Target, refresh: Callable[..., None]) -> Iterator[None]:
        """Logs the records of a stage in the current task, and refreshes its progress during and after the block."""
        self._loggers[str(target)] = self._loggers[target.stage] = get_run_logger()  # workers know only the stage
        self._views[refresh] = partial(copy_context().run, refresh)
        try:
            yield
        finally:
            run_log.collect()
            del self._views[refresh]
            self.send(refresh, is_last=True)

    def emit(self, record: logging.LogRecord) -> None:
        if not getattr(record, "is_repeated", False):
            text = record.getMessage().strip().encode(errors="backslashreplace")  # a file's name may not be UTF-8
            logger = self._loggers.get(getattr(record, "stage", ""), self._loggers[""])
            logger.log(record.levelno, text.decode(), extra={"is_printed": True})

    def send(self, function: Callable[..., object], *arguments: Any, **named: Any) -> None:
        """Queues a call that needs the server. It belongs to the current task."""
        self._updates.append(partial(copy_context().run, function, *arguments, **named))

    def show_waiting(self, holder: str) -> None:
        """Puts what this thread waits for into the run's name, because a state could overwrite a cancellation."""
        if holder != self._waiting_for.get(get_ident(), ""):
            self._waiting_for[get_ident()] = holder
            if holder:
                log.say(f"{self._title} is waiting for {holder}")
            holder = next(filter(None, self._waiting_for.copy().values()), "")
            name = f"{self._title} (waiting for {holder})" if holder else self._title
            self.send(get_client(sync_client=True).set_flow_run_name, self._id, name)

    def _report_until_ended(self) -> None:
        is_last = False
        while not is_last:
            is_last = self._ended.wait(POLL_SECONDS)
            for update in (self._check_state, *self._views.copy().values()):
                self._repeat_during_outage(update)
            while self._updates:
                self._repeat_during_outage(self._updates.popleft())

    def _repeat_during_outage(self, update: Callable[[], object]) -> None:
        while not self._abandoned:
            try:
                update()
                return
            except Exception as error:
                if not self._abandoned:
                    progress.notice(f"{connection.describe_error(error)}: {self._title} continues", logging.WARNING)
                if not connection.is_temporary(error):
                    return
                self._is_in_outage = True
                time.sleep(POLL_SECONDS)

    def _check_state(self) -> None:
        client = get_client(sync_client=True)
        state = client.read_flow_run(self._id).state
        assert state
        if self._is_in_outage:  # Prefect sends the task states of the outage only with the next event
            self._is_in_outage = False
            emit_event("vid2vid.reconnected", {"prefect.resource.id": f"prefect.flow-run.{self._id}"})
        if self._ended.is_set():
            return
        if state.is_crashed():  # the server has missed heartbeats
            client.set_flow_run_state(self._id, Running())
        # Commands have no runner, and that of a deployment may miss the cancellation after an outage.
        if (state.is_cancelling() or state.is_cancelled()) and not self.is_cancelled:
            self.is_cancelled = True
            os.kill(os.getpid(), signal.SIGTERM)
