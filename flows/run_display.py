"""Shows a flow run in the Prefect UI: its log, a training, and how it has ended.

The work never waits for the server. It queues its updates, and a thread sends them.
If the server stops, they wait until it is back.
"""

import logging
import time
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from functools import partial
from itertools import count, islice
from threading import Event, Thread
from typing import Any
from uuid import UUID

import httpx
from prefect import State, events
from prefect.client.orchestration import SyncPrefectClient
from prefect.client.schemas.actions import LogCreate
from prefect.events.related import tags_as_related_resources
from prefect.states import Cancelled, Running

from flows import connection, environment
from flows.artifacts import Artifacts
from flows.training_view import TrainingView
from pipeline.engine.targets import Target
from pipeline.runtime import log, progress

CANCELLED = "Cancelled; finished work is kept"
POLL_SECONDS = 2.0
"""How often to look for news of a training, and whether somebody has cancelled the run."""
HEARTBEAT = "prefect.flow-run.heartbeat"
HEARTBEAT_SECONDS = 30.0
LAST_UPDATES_SECONDS = 60.0
"""Longest time that finished work waits for a slow server."""
RECORDS_AT_ONCE = 100
MAX_WAITING_RECORDS = 100_000
"""Older records are dropped during an outage. They are still in the log file."""
MAX_RECORD_BYTES = 24_000
"""Prefect Cloud refuses a record of more than 25 kB, including its other fields."""


class RunDisplay(logging.Handler):
    """Public methods queue updates. All others run in the thread, which repeats an update that has failed."""

    _client: SyncPrefectClient

    def __init__(self, name: str, url: str, flow_run: UUID | None = None) -> None:
        """Without `flow_run`, the first update must create one. `start` must follow."""
        super().__init__()
        self._title, self._url = name, url
        self.flow_run: Any = flow_run
        self.children: dict[Target, RunDisplay] = {}
        """The displays of the stages that have started."""
        self.upstream: dict[Target, set[Target]] = {}
        """The direct and indirect dependencies of each stage. A step without an entry follows all earlier ones."""
        self.cancelled = Event()
        self.trainings: dict[str, TrainingView] = {}
        """The trainings that this run shows, by their names."""
        self._waiting_for: dict[Target | None, str] = {}
        self._artifacts: Artifacts | None = None
        self._updates: deque[Callable[[], None]] = deque()
        self._records: deque[logging.LogRecord] = deque(maxlen=MAX_WAITING_RECORDS)
        self._next_poll = self._next_heartbeat = 0.0
        self._finished, self._is_unreachable = Event(), Event()
        self._thread = Thread(target=self._send_until_finished, daemon=True)

    def start(self) -> None:
        log.LOGGER.addHandler(self)
        self._thread.start()

    def add_child(self, target: Target, child: "RunDisplay") -> list["RunDisplay"]:
        """Adds a node to the run graph. Returns its nearest upstream nodes, where its arrows start."""
        self.show_waiting(target, "")
        started = set(self.children)
        ancestors = started & self.upstream.get(target, started)
        indirect = {earlier for ancestor in ancestors for earlier in self.upstream.get(ancestor, ())}
        self.children[target] = child
        return [self.children[ancestor] for ancestor in ancestors - indirect]

    def emit(self, record: logging.LogRecord) -> None:
        if not getattr(record, "is_repeated", False):
            self._records.append(record)

    def show(self, method: Callable[..., None], *arguments: Any, **named: Any) -> None:
        """Queues a call of a method of `Artifacts`."""
        self._updates.append(lambda: method(self._own_artifacts(), *arguments, **named))

    def show_waiting(self, stage: Target | None, holder: str) -> None:
        """Shows what a stage, or the whole run, waits for. An empty `holder` ends the wait."""
        if holder != self._waiting_for.get(stage, ""):
            self._waiting_for[stage] = holder
            if holder:
                log.say(f"{stage or self._title} is waiting for {holder}")
            self._updates.append(self._rename)

    def end_training(self, name: str) -> None:
        """Shows a training for the last time."""
        if training := self.trainings.pop(name, None):
            self.show(Artifacts.show_training, name, training, at_once=True)

    def finish(self, state: State[Any] | None = None) -> None:
        """Sends the last updates and this state. If the server is away, the thread keeps trying, and this returns."""
        log.LOGGER.removeHandler(self)
        for name in list(self.trainings):
            self.end_training(name)
        if state and not self.cancelled.is_set():
            self._updates.append(partial(self._set_state, state))
        self._finished.set()
        deadline = time.monotonic() + LAST_UPDATES_SECONDS
        while not self.wait_until_sent(0.05) and not self._is_unreachable.is_set():
            if time.monotonic() > deadline:
                log.warn(f"the Prefect server at {self._url} is too busy to show the end of {self._title}")
                return

    def wait_until_sent(self, seconds: float) -> bool:
        """Waits for the thread after `finish`. Returns whether it has ended."""
        self._thread.join(seconds)
        return not self._thread.is_alive()

    def _send_until_finished(self) -> None:
        with connection.client(self._url) as self._client:
            for attempt in count():
                try:
                    return self._send()
                except Exception as error:
                    if connection.is_busy(error, attempt):
                        time.sleep(1)
                        continue
                    problem = connection.describe_error(self._url, error)
                    progress.notice(f"{problem}: {self._title} runs without it", logging.WARNING)
                    self._is_unreachable.set()
                    if not connection.is_temporary(error):
                        return
                    time.sleep(POLL_SECONDS)

    def _send(self) -> None:
        while not self._finished.is_set() or self._updates or self._records:
            if self._records and self.flow_run:  # first, so that the log is whole when the last state is set
                self._send_records()
            elif self._updates:
                with self._skipping_refused():
                    self._updates[0]()
                self._updates.popleft()
            else:
                self._finished.wait(0.1)
            if time.monotonic() > self._next_poll and not self._finished.is_set() and self.flow_run:
                with self._skipping_refused():
                    self._poll()
                self._next_poll = time.monotonic() + POLL_SECONDS
                self._is_unreachable.clear()

    @contextmanager
    def _skipping_refused(self) -> Iterator[None]:
        """Continues after an update that can never succeed, such as one of a run that somebody has deleted."""
        try:
            yield
        except Exception as error:
            if connection.is_temporary(error) or not self.flow_run:
                raise
            progress.notice(f"{connection.describe_error(self._url, error)}: {self._title} is not shown whole")

    def _send_records(self) -> None:
        records = list(islice(self._records.copy(), RECORDS_AT_ONCE))
        with self._skipping_refused(), suppress(httpx.ReadTimeout):  # a slow server has them, and would show them twice
            self._client.create_logs([self._as_log(one.levelno, one.getMessage(), one.created) for one in records])
        for _ in records:
            self._records.popleft()

    def _as_log(self, level: int, message: str, created: float, task_run: UUID | None = None) -> LogCreate:
        when: Any = datetime.fromtimestamp(created, UTC)
        encoded = message.strip().encode(errors="backslashreplace")  # a file's name may not be UTF-8
        text = encoded[:MAX_RECORD_BYTES].decode(errors="ignore")  # the cut may split a character
        if len(encoded) > MAX_RECORD_BYTES:
            text += " [truncated]"
        runs = {"flow_run_id": self.flow_run, "task_run_id": task_run}
        return LogCreate(name=log.LOGGER.name, level=level, message=text, timestamp=when, **runs)

    def _own_artifacts(self) -> Artifacts:
        self._artifacts = self._artifacts or Artifacts(self._client, self.flow_run)
        return self._artifacts

    def _set_state(self, state: State[Any]) -> None:
        self._client.set_flow_run_state(self.flow_run, state, force=True)

    def _rename(self) -> None:
        """Puts the wait in the run's name. A state of its own could overwrite a cancellation."""
        holder = next(filter(None, self._waiting_for.copy().values()), "")
        name = f"{self._title} (waiting for {holder})" if holder else self._title
        self._client.update_flow_run(self.flow_run, name=name)

    def _poll(self) -> None:
        state = self._client.read_flow_run(self.flow_run).state
        assert state
        if state.is_cancelling():  # Prefect's runner may miss this after an outage
            self._set_state(Cancelled(message=CANCELLED))
        if (state.is_cancelling() or state.is_cancelled()) and not self.cancelled.is_set():
            log.write(logging.INFO, f"{self._title}: cancelled; finished work is kept", "stderr")
            self.cancelled.set()
        if state.is_crashed():  # the server has missed heartbeats
            self._set_state(Running())
        if state.is_crashed() or time.monotonic() > self._next_heartbeat:
            self._send_heartbeat()
        for name, training in list(self.trainings.items()):
            self._own_artifacts().show_training(name, training)

    def _send_heartbeat(self) -> None:
        names = {"prefect.resource.id": f"prefect.flow-run.{self.flow_run}", "prefect.resource.name": self._title}
        tags = tags_as_related_resources([environment.TAG])
        event = events.Event(event=HEARTBEAT, resource=events.Resource(names), related=tags)
        self._client.request("POST", "/events", json=[event.model_dump(mode="json")])
        self._next_heartbeat = time.monotonic() + HEARTBEAT_SECONDS
