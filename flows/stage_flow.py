"""Shows a stage as a flow run in the Prefect UI. Each clip is a task run, unless its result is already in the store.

The stage never waits for the server. It queues its updates, and a thread sends them.
If the server stops, they wait until it is back.
"""

import logging
import time
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import partial
from itertools import count
from math import ceil
from threading import Event, Thread
from typing import Any
from uuid import UUID, uuid4

from prefect import Flow, State, Task, events
from prefect.client.orchestration import SyncPrefectClient
from prefect.client.schemas.actions import LogCreate
from prefect.events.related import tags_as_related_resources
from prefect.states import Cancelled, Completed, Crashed, Failed, Pending, Retrying, Running

from flows import connection, environment
from flows.artifacts import PAGES, Artifacts
from pipeline import progress
from pipeline.engine import runner
from pipeline.engine.plan import Job
from pipeline.engine.runner import StageSummary
from pipeline.engine.targets import Target
from pipeline.engine.workers import worker
from pipeline.engine.workers.dispatch import Observer
from pipeline.engine.workers.worker import Outcome
from pipeline.errors import InputError, one_line
from pipeline.io.manifest import WHOLE

MAX_TASKS = 100
"""With more clips, each task run stands for several. The server needs about a tenth of a second for each."""
POLL_SECONDS = 2.0
"""How often to look for a new preview, and whether somebody has cancelled the run."""
HEARTBEAT = "prefect.flow-run.heartbeat"
HEARTBEAT_SECONDS = 30.0
LAST_UPDATES_SECONDS = 60.0
"""Longest time that a finished stage waits for a slow server."""


OPEN_DISPLAYS: "set[PrefectDisplay]" = set()
"""The displays of the stages that run now."""


@contextmanager
def open_display(target: Target, url: str, parent: UUID | None) -> Iterator["PrefectDisplay"]:
    """Shows the block as a flow run on this server. The block sets `summary`. `parent`: the run of a deployment."""
    display = PrefectDisplay(*target, url, parent)
    OPEN_DISPLAYS.add(display)
    try:
        yield display
    except BaseException as error:
        display.close(Failed(message=str(error)) if isinstance(error, InputError) else Crashed(message=one_line(error)))
        raise
    else:
        summary = display.summary
        assert summary
        display.close(Failed(message=summary.errors()) if summary.failed else Completed(message=str(summary)))
    finally:
        OPEN_DISPLAYS.discard(display)


@dataclass
class JobGroup:
    """The jobs of a task run."""

    names: list[str]
    key: str = field(default_factory=lambda: uuid4().hex)
    task_run: UUID | None = None
    begun: set[str] = field(default_factory=set)
    outcomes: dict[str, Outcome] = field(default_factory=dict)


class PrefectDisplay(Observer):
    """Sends the progress of one stage to a Prefect server.

    Public methods queue updates. All others run in the thread, which repeats an update that has failed.
    """

    _client: SyncPrefectClient
    _id: UUID
    _artifacts: Artifacts

    def __init__(self, stage: str, dataset: str, url: str, parent: UUID | None = None) -> None:
        self._stage, self._dataset, self._url = stage, dataset, url
        self._name = f"{stage}@{dataset}"
        self._parent = parent
        self.summary: StageSummary | None = None
        self._group_of: dict[str, JobGroup] = {}
        self._training: Job | None = None
        self._next_poll = self._next_heartbeat = 0.0
        self._updates: deque[Callable[[], None]] = deque([self._create, partial(self._set_state, Running())])
        self._closed = Event()
        self.cancelled = Event()
        self._thread = Thread(target=self._send_until_closed, daemon=True)
        self._thread.start()

    def planned(self, jobs: list[Job]) -> None:
        if jobs[0].key_fields and jobs[0].name in self._group_of:
            return  # the job starts again after its subjobs, and is shown already
        size = ceil(len(jobs) / MAX_TASKS)
        for start in range(0, len(jobs), size):
            group = JobGroup([job.name for job in jobs[start : start + size]])
            self._group_of |= dict.fromkeys(group.names, group)
        if len(jobs) == 1 and jobs[0].stage.takes("work"):
            self._training = jobs[0]

    def started(self, name: str) -> None:
        self._updates.append(partial(self._show_start, self._group_of[name], name))

    def ended(self, outcome: Outcome) -> None:
        self._updates.append(partial(self._show_end, self._group_of[outcome.name], outcome))

    def is_cancelled(self) -> bool:
        return self.cancelled.is_set()

    def close(self, state: State[Any]) -> None:
        if self.summary:
            self._updates.append(partial(self._show_summary, self.summary))
        self._updates.append(partial(self._set_state, state))
        self._closed.set()
        self._thread.join(LAST_UPDATES_SECONDS)
        if self._thread.is_alive():
            progress.notice(f"the Prefect server at {self._url} is too busy to show the end of {self._name}")

    def _send_until_closed(self) -> None:
        with connection.client(self._url) as self._client:
            for attempt in count():
                try:
                    return self._send()
                except Exception as error:
                    if connection.is_busy(error, attempt):
                        time.sleep(1)
                        continue
                    progress.notice(f"{connection.describe_error(self._url, error)}: {self._name} runs without it")
                    if self._closed.is_set() or not connection.is_temporary(error):
                        return
                    self._closed.wait(POLL_SECONDS)

    def _send(self) -> None:
        while not self.cancelled.is_set() and (not self._closed.is_set() or self._updates):
            if self._updates:
                self._updates[0]()
                self._updates.popleft()
            else:
                self._closed.wait(0.1)
            if time.monotonic() > self._next_poll and not self._closed.is_set():
                self._poll()
                self._next_poll = time.monotonic() + POLL_SECONDS

    def _create(self) -> None:
        flow = Flow(lambda stage, dataset: None, name=f"{self._stage} stage")  # the server stores only its name
        task_run = None
        if self._parent:  # as in any subflow, the parent has a task run that stands for the child
            child = Task(runner.run, name=self._name)
            created = self._client.create_task_run(child, self._parent, uuid4().hex, name=self._name, state=Pending())
            task_run = created.id
        parameters = {"stage": self._stage, "dataset": self._dataset}
        tags = [environment.TAG, *(f"{key}:{value}" for key, value in parameters.items())]
        self._id = self._client.create_flow_run(flow, self._name, parameters, tags=tags, parent_task_run_id=task_run).id
        self._artifacts = Artifacts(self._client, self._id)

    def _set_state(self, state: State[Any]) -> None:
        self._client.set_flow_run_state(self._id, state, force=True)

    def _poll(self) -> None:
        runs = [self._client.read_flow_run(run_id) for run_id in (self._id, self._parent) if run_id]
        states = [run.state for run in runs if run.state]
        if any(state.is_cancelling() or state.is_cancelled() for state in states):
            self._set_state(Cancelled())
            print(f"{self._name}: cancelled; finished work is kept", file=progress.STDERR)
            self.cancelled.set()
            return
        if states[0].is_crashed():  # the server has missed heartbeats
            self._set_state(Running())
        if time.monotonic() > self._next_heartbeat:
            resource = events.Resource(
                {"prefect.resource.id": f"prefect.flow-run.{self._id}", "prefect.resource.name": self._name}
            )
            event = events.Event(
                event=HEARTBEAT, resource=resource, related=tags_as_related_resources([environment.TAG])
            )
            self._client.request("POST", "/events", json=[event.model_dump(mode="json")])
            self._next_heartbeat = time.monotonic() + HEARTBEAT_SECONDS
        if self._training:
            self._artifacts.show_preview(self._name, self._training.store.work_path(self._training.key))

    def _task_run(self, group: JobGroup) -> UUID:
        """Creates the task run at the first call.

        It is named after its clip, or after the first and the last of several.
        """
        if group.task_run is None:
            name = " .. ".join(dict.fromkeys([group.names[0], group.names[-1]])).replace(WHOLE, self._stage)
            task = Task(worker.compute, name="compute_clips")
            group.task_run = self._client.create_task_run(task, self._id, group.key, name=name, state=Running()).id
        return group.task_run

    def _show_start(self, group: JobGroup, name: str) -> None:
        task_run = self._task_run(group)
        if name in group.begun and name not in group.outcomes:  # Dask may report a start after the end
            self._client.set_task_run_state(task_run, Retrying(), force=True)
        group.begun.add(name)

    def _show_end(self, group: JobGroup, outcome: Outcome) -> None:
        task_run = self._task_run(group)
        group.outcomes[outcome.name] = outcome
        if outcome.state == "failed":
            self._log(logging.ERROR, f"{outcome}\n{outcome.trace}", task_run)
        if len(group.outcomes) == len(group.names):
            errors = "\n".join(str(ended) for ended in group.outcomes.values() if ended.state == "failed")
            state: State[Any] = Failed(message=errors) if errors else Completed(message=f"{len(group.names)} computed")
            self._client.set_task_run_state(task_run, state, force=True)

    def _log(self, level: int, message: str, task_run: UUID | None = None) -> None:
        now: Any = datetime.now(UTC)
        log = LogCreate(
            name="vid2vid", level=level, message=message, timestamp=now, flow_run_id=self._id, task_run_id=task_run
        )
        self._client.create_logs([log])

    def _show_summary(self, summary: StageSummary) -> None:
        self._log(logging.INFO, str(summary))
        self._artifacts.show_table(self._stage, self._dataset, rows=_summary_table(summary), description=str(summary))
        if self._training:
            self._artifacts.show_preview(self._name, self._training.store.path(self._training.key))
        if self._stage in PAGES and not summary.failed:
            self._artifacts.show_page(self._stage, self._dataset)


def _summary_table(summary: StageSummary) -> list[dict[str, object]]:
    """Returns the table for the UI: the number of clips with each result, then those that failed or were left out."""
    left_out = summary.left_out + len(summary.bad_footage)
    counts = {
        "computed": summary.computed,
        "reused": summary.reused,
        "failed": len(summary.failed),
        "left out": left_out,
    }
    rows: list[dict[str, object]] = [{"result": result, "clips": count, "why": ""} for result, count in counts.items()]
    for result, outcomes in {"failed": summary.failed, "left out": summary.bad_footage}.items():
        rows += [{"result": result, "clips": outcome.name, "why": outcome.problem} for outcome in outcomes]
    return rows
