"""Shows a stage as a flow run in the Prefect UI. Each clip is a task run, unless its result is already in the store."""

import logging
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from math import ceil
from threading import Event
from typing import Any
from uuid import UUID, uuid4

from prefect import Flow, State, Task
from prefect.client.schemas.objects import FlowRunResult
from prefect.exceptions import TerminationSignal
from prefect.states import Cancelled, Completed, Crashed, Failed, Pending, Retrying, Running

from flows import environment
from flows.artifacts import Artifacts
from flows.logged_run import describe_interruption
from flows.run_display import CANCELLED, RunDisplay
from flows.training_view import TrainingView
from pipeline.engine import run_log, runner
from pipeline.engine.plan import Job
from pipeline.engine.runner import StageSummary
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target
from pipeline.engine.workers import worker
from pipeline.engine.workers.dispatch import Observer
from pipeline.engine.workers.worker import Outcome
from pipeline.errors import InputError, one_line
from pipeline.io.manifest import WHOLE

MAX_TASKS = 100
"""With more clips, each task run stands for several. The server needs about a tenth of a second for each."""


@contextmanager
def open_display(target: Target, url: str, parent: RunDisplay | None, stop: Event | None) -> Iterator["StageDisplay"]:
    """Shows the block as a flow run on this server. A stage sets `summary`. `parent`: the run of a deployment."""
    display = StageDisplay(*target, url, parent, stop)
    display.start()
    state: State[Any]
    try:
        yield display
        state = Completed()
        if summary := display.summary:
            display.show(Artifacts.show_table, *target, rows=_summary_table(summary), description=str(summary))
            if STAGES[target.stage].page_title and not summary.failed:
                display.show(Artifacts.show_page, *target)
            state = Failed(message=summary.errors()) if summary.failed else Completed(message=str(summary))
    except (KeyboardInterrupt, SystemExit, TerminationSignal) as signal:
        reason = "Cancelled" if isinstance(signal, TerminationSignal) else describe_interruption(signal)
        state = Cancelled(message=f"{reason}; finished work is kept")
        raise
    except BaseException as error:
        state = Failed(message=str(error)) if isinstance(error, InputError) else Crashed(message=one_line(error))
        raise
    finally:
        if display.is_cancelled() and not state.is_completed():
            state = Cancelled(message=CANCELLED)
        display.finish(state)


@dataclass
class JobGroup:
    """The jobs of a task run."""

    names: list[str]
    key: str = field(default_factory=lambda: uuid4().hex)
    task_run: UUID | None = None
    begun: set[str] = field(default_factory=set)
    outcomes: dict[str, Outcome] = field(default_factory=dict)

    def final_state(self) -> State[Any]:
        """Unusable footage does not fail a task run, because the stage may continue without it."""
        failed = [outcome for outcome in self.outcomes.values() if outcome.state == "failed"]
        message = "\n".join(map(str, failed)) or f"{len(self.names)} computed"
        if all(outcome.is_bad_footage for outcome in failed):
            return Completed(name="Unusable" if failed else "Completed", message=message)
        return Failed(message=message)


class StageDisplay(RunDisplay, Observer):
    """Sends the progress of one stage to a Prefect server. A training is also shown in the run of the deployment."""

    def __init__(
        self, stage: str, dataset: str, url: str, parent: RunDisplay | None = None, stop: Event | None = None
    ) -> None:
        RunDisplay.__init__(self, f"{stage}@{dataset}", url)
        Observer.__init__(self, stop)
        self._stage, self._dataset, self._parent = stage, dataset, parent
        self.summary: StageSummary | None = None
        self._group_of: dict[str, JobGroup] = {}
        self._trainings_of_jobs: dict[str, TrainingView] = {}
        self._updates += [self._create, partial(self._set_state, Running())]
        self._inputs = parent.add_child(Target(stage, dataset), self) if parent else []
        self._task_key = uuid4().hex  # a repeated request must not add a second node

    def emit(self, record: logging.LogRecord) -> None:
        """Takes the records of this stage, and those of the whole run. Other stages may run beside it."""
        if getattr(record, "stage", "") in ("", self._stage):
            super().emit(record)
            for training in list(self.trainings.values()):
                training.add_to_log(record)

    def planned(self, jobs: list[Job]) -> None:
        size = ceil(len(jobs) / MAX_TASKS)
        for start in range(0, len(jobs), size):
            group = JobGroup([job.name for job in jobs[start : start + size]])
            self._group_of |= dict.fromkeys(group.names, group)
        self._trainings_of_jobs |= {job.name: TrainingView(job) for job in jobs if job.stage.has_checkpoints}

    def started(self, name: str) -> None:
        self._updates.append(partial(self._show_start, self._group_of[name], name))
        if training := self._trainings_of_jobs.get(name):
            for display in filter(None, (self, self._parent)):
                display.trainings[self._title_of_job(name)] = training

    def ended(self, outcome: Outcome) -> None:
        self._updates.append(partial(self._show_end, self._group_of[outcome.name], outcome))
        if outcome.name in self._trainings_of_jobs:
            run_log.collect()  # its last lines belong on its page
            for display in filter(None, (self, self._parent)):
                display.end_training(self._title_of_job(outcome.name))

    def finish(self, state: State[Any] | None = None) -> None:
        """Ends the run and its unfinished clips with this state. The clips would otherwise stay Running."""
        if state:
            for group in {group.key: group for group in self._group_of.values()}.values():
                self._updates.append(partial(self._end_unfinished, group, state))
        super().finish(state)

    def _title_of_job(self, name: str) -> str:
        return self._title if name == WHOLE else f"{self._title} {name}"

    def is_cancelled(self) -> bool:
        return self.cancelled.is_set() or super().is_cancelled()

    def _create(self) -> None:
        flow = Flow(lambda stage, dataset: None, name=f"{self._stage} stage")  # the server stores only its name
        task_run = self._create_parent_task(self._parent.flow_run) if self._parent else None
        parameters = {"stage": self._stage, "dataset": self._dataset}
        tags = [environment.TAG, *(f"{key}:{value}" for key, value in parameters.items())]
        created = self._client.create_flow_run(flow, self._title, parameters, tags=tags, parent_task_run_id=task_run)
        self.flow_run = created.id

    def _create_parent_task(self, parent: UUID) -> UUID:
        """Creates the task run that Prefect merges with this subflow into one node. Its inputs are the arrows."""
        for earlier in self._inputs:
            while not earlier.flow_run and not earlier.wait_until_sent(0.5):  # it began during an outage
                self._client.hello()  # raises while the outage lasts, so that `finish` does not wait
        inputs: list[Any] = [FlowRunResult(id=earlier.flow_run) for earlier in self._inputs if earlier.flow_run]
        task = Task(runner.run, name=self._title)
        return self._client.create_task_run(
            task, parent, self._task_key, name=self._title, state=Pending(), task_inputs={"wait_for": inputs}
        ).id

    def _task_run(self, group: JobGroup) -> UUID:
        """Creates the task run at the first call. It is named after its clip, or the first and the last of several."""
        if group.task_run is None:
            name = " .. ".join(dict.fromkeys([group.names[0], group.names[-1]])).replace(WHOLE, self._stage)
            task = Task(worker.compute, name="compute_clips")
            group.task_run = self._client.create_task_run(task, self.flow_run, group.key, name=name, state=Running()).id
        return group.task_run

    def _show_start(self, group: JobGroup, name: str) -> None:
        task_run = self._task_run(group)
        if name in group.begun and name not in group.outcomes:  # Dask may report a start after the end
            self._client.set_task_run_state(task_run, Retrying(), force=True)
        group.begun.add(name)

    def _show_end(self, group: JobGroup, outcome: Outcome) -> None:
        task_run = self._task_run(group)
        group.outcomes[outcome.name] = outcome
        if outcome.trace:
            self._client.create_logs([self._as_log(logging.ERROR, outcome.trace, time.time(), task_run)])
        if len(group.outcomes) == len(group.names):
            self._client.set_task_run_state(task_run, group.final_state(), force=True)

    def _end_unfinished(self, group: JobGroup, state: State[Any]) -> None:
        if group.task_run and len(group.outcomes) < len(group.names):
            self._client.set_task_run_state(group.task_run, state, force=True)


def _summary_table(summary: StageSummary) -> list[dict[str, object]]:
    """Returns the table for the UI: the number of clips with each result, then those that failed or were left out."""
    counts = {"computed": summary.computed, "reused": summary.reused, "failed": len(summary.failed)}
    counts["left out"] = summary.left_out + len(summary.bad_footage)
    rows: list[dict[str, object]] = [{"result": result, "clips": count, "why": ""} for result, count in counts.items()]
    for result, outcomes in {"failed": summary.failed, "left out": summary.bad_footage}.items():
        rows += [{"result": result, "clips": outcome.name, "why": outcome.problem} for outcome in outcomes]
    return rows
