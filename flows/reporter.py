"""Connects a flow run to its server without waiting for it: a thread sends the artifacts, and outlasts outages."""

import logging
import os
import signal
import time
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import copy_context
from datetime import UTC, datetime
from functools import partial
from threading import Event, Thread, get_ident
from typing import Any
from uuid import UUID

from prefect import State, get_client, get_run_logger
from prefect.context import FlowRunContext
from prefect.events import emit_event
from prefect.exceptions import Abort, ObjectNotFound, Pause
from prefect.runtime import flow_run
from prefect.states import Running, Suspended

from flows import attempts, connection
from flows.logged_run import PAUSED
from pipeline.engine import run_log
from pipeline.engine.targets import Target
from pipeline.runtime import log, progress

POLL_SECONDS = 3.0
LAST_SECONDS = 5.0
"""How long a run that may not wait for its server gives it for the last artifacts."""
STOPPED = "vid2vid.stopped"
"""The last event of a process that sets no final state, so that its missing heartbeats do not count as a crash."""


class Reporter(logging.Handler):
    """Passes the records of the logger `vid2vid` to Prefect's logger of their task, or of the flow."""

    def __init__(self) -> None:
        super().__init__()
        self._id, self._title = UUID(flow_run.id), flow_run.name
        context = FlowRunContext.get()
        assert context and context.flow_run
        self._is_deployed = bool(context.flow_run.deployment_id)
        self._suspension = context.flow_run_suspension_request
        """Prefect's engine records each pause here, however short. It then starts no further task."""
        self._loggers = {"": get_run_logger()}
        self._views: dict[object, Callable[[], None]] = {}
        self._updates: deque[Callable[[], object]] = deque()
        self._waiting_for: dict[int, str] = {}
        self._ended, self._abandoned = Event(), False
        self.is_cancelled = self._is_in_outage = False
        self.stopped_as = ""
        """What a user has made of the run, other than cancelling it: Paused, Deleted, or the name of a state."""

    @contextmanager
    def reporting(self, outage_seconds: float = 0.0) -> Iterator[Reporter]:
        """After the block, waits this long for a server that is away, unless the run is cancelled.

        If the run is paused or deleted, it then raises the signal that keeps Prefect from setting a final state.
        """
        connection.guard()
        thread = Thread(target=copy_context().run, args=[self._report_until_ended, datetime.now(UTC)], daemon=True)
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
        if self.stopped_as or self._suspension.is_requested():
            self._emit(STOPPED)
            raise Pause if self.stopped_as in ("", PAUSED) else Abort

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

    def _report_until_ended(self, start: datetime) -> None:
        self._repeat_during_outage(partial(attempts.show_start, self._id))
        if self._is_deployed:
            self._repeat_during_outage(partial(attempts.clear_earlier, self._id, start))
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
        state = self._read_state()
        if self._is_in_outage:  # Prefect sends the task states of the outage only with the next event
            self._is_in_outage = False
            self._emit("vid2vid.reconnected")
        if self._ended.is_set():
            return
        if state and state.is_crashed():  # the server has missed heartbeats
            get_client(sync_client=True).set_flow_run_state(self._id, Running())
        elif not self.is_cancelled and (not state or not state.is_running() or self._suspension.is_requested()):
            self._stop(state)

    def _read_state(self) -> State[Any] | None:
        """Returns None if the run has been deleted."""
        try:
            return get_client(sync_client=True).read_flow_run(self._id).state
        except ObjectNotFound as error:
            if "Flow run not found" not in str(error.http_exc):  # a proxy may answer 404 during an outage
                raise error.http_exc from None
            return None

    def _stop(self, state: State[Any] | None) -> None:
        """Ends the run as SIGTERM does, so that a training saves its state.

        That includes a cancellation: commands have no runner, and that of a deployment may miss it after an outage.
        """
        if not state:
            self.stopped_as = "Deleted"
        elif self._is_deployed and not (state.is_cancelling() or state.is_cancelled()):
            self.stopped_as = str(state.name) if state.is_final() else PAUSED  # it may be resuming already
            if state.is_paused() and not state.state_details.pause_reschedule:  # Resume would start no new process
                suspended: State[Any] = Suspended(pause_expiration_time=state.state_details.pause_timeout)
                get_client(sync_client=True).set_flow_run_state(self._id, suspended, force=True)
        if self.stopped_as:
            log.say(f"{self._title} stops, because it is {self.stopped_as.lower()} in Prefect")
        self.is_cancelled = True
        os.kill(os.getpid(), signal.SIGTERM)

    def _emit(self, event: str) -> None:
        emit_event(event, {"prefect.resource.id": f"prefect.flow-run.{self._id}"})
