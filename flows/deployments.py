"""The Prefect flows preprocess, train and evaluate. Each runs all stages up to a target, independent ones in parallel.

driver.py prepares the run, as for `vid2vid run`. It also runs the stages, each in a task.
"""

import logging
import signal
import time
from collections import Counter
from contextlib import nullcontext, suppress
from dataclasses import dataclass
from itertools import zip_longest
from pathlib import Path
from threading import Lock
from typing import Any, Literal
from uuid import UUID

from prefect import State, flow, task
from prefect.cache_policies import NO_CACHE
from prefect.exceptions import FailedRun, TerminationSignal
from prefect.futures import PrefectFuture
from prefect.runtime import flow_run
from prefect.states import Cancelled, Completed, Failed
from prefect.task_runners import TaskRunner, ThreadPoolTaskRunner
from prefect.utilities.annotations import quote

from flows import driver, environment, stage_locks
from flows.artifacts import Artifacts
from flows.logged_run import logged
from flows.run_display import RunDisplay
from flows.stage_locks import FilesInUse
from pipeline import log, paths
from pipeline.engine.dry_run import StageForecast, table
from pipeline.engine.plan import job_maker
from pipeline.engine.runner import StageSummary
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target, all_up_to, with_upstream
from pipeline.engine.unused_stages import is_unused
from pipeline.errors import InputError, with_unit
from pipeline.graphs import reachable
from pipeline.io.manifest import WHOLE, Row
from pipeline.io.store import Store
from pipeline.params.file import load
from pipeline.runtime import subprocesses

MAX_ERROR_LINES = 20
"""Only the last lines of a longer error message are shown."""
OUTAGE_SECONDS = 24 * 3600.0
"""How long a run that has ended waits for its server to come back."""
CANCELLED = "Cancelled, or interrupted by SIGTERM; finished work is kept"
SUPERSEDED = "Superseded"
"""State of a synced run whose results do not fit the branch any more. It triggers no deployment."""
BUSY = "Busy"
"""State of a stage whose files are in use by another DVC command. It is tried again."""

IN_PARALLEL: TaskRunner[Any] = ThreadPoolTaskRunner[Any](max_workers=8)
GPUS = Lock()
"""Stages that compute on the GPUs take turns, because each fills all of them. Other stages run beside them."""

logging.getLogger("prefect.flow_runs").addFilter(  # Prefect logs a failed state twice: as a message and as an exception
    lambda record: not (record.exc_info and isinstance(record.exc_info[1], FailedRun))
)


@dataclass(frozen=True)
class StageEnding:
    """How a stage has ended."""

    result: Literal["ran", "unchanged", "failed", "not run"]
    """`not run`: a stage before it has failed."""
    counts: str = ""
    """How many clips were computed, reused and failed."""
    errors: str = ""

    @classmethod
    def from_summary(cls, summary: StageSummary | None) -> "StageEnding":
        if summary is None:
            return cls("unchanged")
        errors = "\n".join(summary.errors().splitlines()[-MAX_ERROR_LINES:])
        return cls("failed" if summary.failed else "ran", summary.counts(), errors)


@flow(flow_run_name="preprocess {dataset}", task_runner=IN_PARALLEL)
def preprocess(dataset: str, path: str | None = None, trial: bool = False, sync: bool = False) -> State[Any]:
    """Turns raw video into the data set that a model is trained on.

    Args:
        dataset: One of `datasets` in params.yaml. Each deployment is for one.
        path: Folder of the raw files. Needed once, to add a data set of the catalog to params.yaml.
        trial: Only rehearse the run on a few clips, to find faults, and its time, memory and disk space.
        sync: Pull with git and DVC before the run. Commit and push its results afterwards.
    """
    return run_up_to(all_up_to("dataset"), dataset, path, trial, sync=sync)


@flow(flow_run_name="train {dataset}", task_runner=IN_PARALLEL)
def train(dataset: str, path: str | None = None, trial: bool = False, sync: bool = False) -> State[Any]:
    """Runs all stages up to the trained networks. The parameters are those of `preprocess`."""
    return run_up_to(["train", "train_image_generator"], dataset, path, trial, sync=sync)


@flow(flow_run_name="evaluate {dataset}", task_runner=IN_PARALLEL)
def evaluate(
    dataset: str, path: str | None = None, trial: bool = False, sync: bool = False, allow_training: bool = True
) -> State[Any]:
    """Runs all stages up to the scores and the report. The other parameters are those of `preprocess`.

    Args:
        allow_training: With false, a model that is out of date is an error.
    """
    return run_up_to(["report"], dataset, path, trial, sync=sync, allow_training=allow_training)


def run_up_to(
    stages: list[str],
    dataset: str,
    path: str | None = None,
    trial: bool = False,
    *,
    sync: bool = False,
    allow_training: bool = True,
) -> State[Any]:
    """Runs these stages and all that they depend on. Returns a failed state if any stage fails."""
    display = RunDisplay(flow_run.name, environment.api_urls()[0], UUID(flow_run.id) if flow_run.id else None)
    if display.flow_run:
        display.start()
    try:
        with logged(dataset, f"the flow run {flow_run.name} of Prefect, {flow_run.id}") as ending:
            folder = Path(path) if path else None
            state = _run(stages, dataset, folder, display, trial=trial, sync=sync, allow_training=allow_training)
            if state.is_failed():
                log.note(state.message, logging.ERROR)
            ending.result = "Succeeded" if state.is_completed() else str(state.name)
    finally:
        if display.flow_run:
            display.finish()
            _wait_for_server(display)
    return state


def _wait_for_server(display: RunDisplay) -> None:
    """Waits until all updates are sent, unless SIGTERM ends the run. Prefect needs its server to record the end."""
    deadline = time.monotonic() + OUTAGE_SECONDS
    for shown in (*display.children, display):
        while not shown.wait_until_sent(1) and not display.cancelled.is_set() and time.monotonic() < deadline:
            continue


def _run(
    stages: list[str],
    dataset: str,
    path: Path | None,
    display: RunDisplay,
    *,
    trial: bool,
    sync: bool,
    allow_training: bool,
) -> State[Any]:
    try:
        if trial:
            driver.require_added(dataset, path, "a trial")
        if sync:  # the pull may bring the dataset
            driver.reject_path(dataset, path, "a synced run")
        else:
            driver.add_missing(dataset, path)
        subprocesses.terminate_when(display.cancelled.is_set)
        deployment = f"{flow_run.flow_name}/{dataset}"
        with stage_locks.taking_turn(deployment, f"an earlier run of {deployment}"):
            if trial:
                return _rehearse(stages, dataset, display)
            run = _run_synced if sync else _run_stages
            return run([Target(stage, dataset) for stage in stages], display, allow_training=allow_training)
    except InputError as error:
        return Failed(message=str(error))
    except TerminationSignal:
        return Cancelled(message=CANCELLED)


def _run_synced(targets: list[Target], display: RunDisplay, *, allow_training: bool) -> State[Any]:
    from flows.sync.synced_run import synced  # it imports DVC

    on_sigterm = signal.getsignal(signal.SIGTERM)
    with synced(targets) as run:
        state = _run_stages(targets, display, allow_training=allow_training)
        if not state.is_cancelled():
            run.result = "succeeded" if state.is_completed() else "failed"
            signal.signal(signal.SIGTERM, on_sigterm)  # so that the push can be cancelled
    name = SUPERSEDED if run.is_superseded else "Completed"
    return Completed(name=name, message=f"{state.message}. {run.outcome}") if state.is_completed() else state


def _run_stages(targets: list[Target], display: RunDisplay, *, allow_training: bool) -> State[Any]:
    with stage_locks.using_workspace():
        prepared = driver.prepare(targets, allow_training=allow_training)
        for line in prepared.rerun_messages():
            log.say(line)
        rows = _stage_table(prepared, _run_all(prepared, display) if prepared.steps else {})
    _show_artifacts(rows, prepared.targets[0], display)
    if display.cancelled.is_set():
        return Cancelled(message=CANCELLED)
    if failed := [f"{row['stage']}: {row['why']}" for row in rows.values() if row["result"] == "failed"]:
        return Failed(message="\n".join(failed))
    if prepared.steps:
        prepared.remember_success()
    results = Counter(row["result"] for row in rows.values())
    ran = f"{with_unit(results['ran'], 'stage')} ran"
    unchanged = f"{results['unchanged']} {'was' if results['unchanged'] == 1 else 'were'} up to date"
    return Completed(message=f"{ran}, {unchanged}")


def _rehearse(stages: list[str], dataset: str, display: RunDisplay) -> State[Any]:
    """Runs a trial, and shows its table and its page."""
    from pipeline.engine.trial import command

    findings = command.run(dataset, stages, log.say)
    log.say("\n".join(findings.lines()))
    columns = findings.columns()
    rows: list[Row] = [dict(zip_longest(columns, row[: len(columns)], fillvalue="")) for row in findings.rows()]
    display.show(Artifacts.show_table, "trial", dataset, rows=rows, description=findings.summary())
    display.show(Artifacts.show_link, ("trial-page", dataset), f"Trial: {dataset}", paths.trial_page(dataset))
    return Failed(message="\n".join(findings.failures)) if findings.failures else Completed(message=findings.summary())


def _show_artifacts(rows: dict[Target, Row], last: Target, display: RunDisplay) -> None:
    """Shows the table of stages, and the pages and scores that they have made."""
    display.show(Artifacts.show_table, *last, "stages", rows=list(rows.values()), description=f"Stages up to {last}")
    for target, row in rows.items():
        if row["result"] not in ("ran", "unchanged"):
            continue
        if STAGES[target.stage].page_title and (target.folder / "index.html").is_file():
            display.show(Artifacts.show_page, *target)
        if target.stage == "segmentation_scores":
            display.show(Artifacts.show_label_scores, target.dataset)
        if target.stage == "evaluate":
            display.show(Artifacts.show_scores, target.dataset)


def _run_all(prepared: driver.PreparedRun, display: RunDisplay) -> dict[Target, StageEnding]:
    """Runs each stage as a task, after the stages that it reads.

    SIGTERM cancels the stages, so that a training saves its state. Prefect's own handler would wait for their end.
    """
    signal.signal(signal.SIGTERM, lambda *_: display.cancelled.set())
    futures: dict[_StageTask, PrefectFuture[Any]] = {}
    with prepared.running():
        for stage_task in _tasks(prepared):
            earlier = [futures[other] for other in stage_task.waits_for]
            futures[stage_task] = run_stages.submit(
                stage_task.name, quote((prepared, stage_task.steps, display)), return_state=False, wait_for=earlier
            )
        for future in futures.values():
            future.wait()
    return {
        step.target: _ending(step.target, future.state)
        for stage_task, future in futures.items()
        for step in stage_task.steps
    }


@dataclass(eq=False)
class _StageTask:
    name: str
    steps: list[StageForecast]
    waits_for: list["_StageTask"]

    def ancestors(self) -> set["_StageTask"]:
        return reachable(self.waits_for, lambda earlier: earlier.waits_for)


def _tasks(prepared: driver.PreparedRun) -> list[_StageTask]:
    """Returns a task for each stage with work to do, in an order in which they can run.

    The stages that are up to date share the first task. One that is not used joins the task that it waits for.
    """
    outdated = {step.target for step in prepared.steps if step.is_outdated and step.is_used}
    up_to_date, task_of = _StageTask("check the stages that are up to date", [], []), dict[Target, _StageTask]()
    for step in prepared.steps:
        read = list(dict.fromkeys(task_of[target] for target in step.target.reads(prepared.all_params)))
        last = [earlier for earlier in read if not any(earlier in other.ancestors() for other in read)]
        if outdated.isdisjoint(with_upstream([step.target], prepared.all_params)):
            task_of[step.target] = up_to_date
        elif not step.is_used and len(last) == 1:
            task_of[step.target] = last[0]
        else:
            task_of[step.target] = _StageTask(str(step.target), [], last)
        task_of[step.target].steps.append(step)
    return list(dict.fromkeys(task_of.values()))


def _ending(target: Target, state: State[Any]) -> StageEnding:
    endings = state.result(raise_on_failure=False) if state.is_final() else {}
    if not isinstance(endings, dict):  # an exception
        return StageEnding("failed", errors=state.message or "")
    return endings.get(target, StageEnding("not run"))


@task(
    task_run_name="{name}",
    retries=60,
    retry_delay_seconds=5,
    retry_condition_fn=lambda _task, _run, state: state.name == BUSY,
    cache_policy=NO_CACHE,
    persist_result=False,
)
def run_stages(name: str, work: Any) -> State[dict[Target, StageEnding]]:
    """Runs some stages in their order, until one fails. `work`: the prepared run, their forecasts, its display."""
    prepared, steps, display = work
    endings: dict[Target, StageEnding] = {}
    for step in steps:
        state = "Failed"
        try:
            with GPUS if step.missing and _uses_gpus(*step.target) else nullcontext():
                if display.cancelled.is_set():
                    raise InputError(CANCELLED)
                summary = prepared.run_stage(step, environment.api_urls()[0], display)
            endings[step.target] = StageEnding.from_summary(summary)
        except InputError as error:
            endings[step.target] = StageEnding("failed", errors=str(error))
            state = BUSY if isinstance(error, FilesInUse) else state
        if endings[step.target].result == "failed":
            return Failed(name=state, message=endings[step.target].errors, data=endings)
    return Completed(message=endings[steps[0].target].counts or "up to date", data=endings)


def _uses_gpus(stage: str, dataset: str) -> bool:
    with suppress(InputError):  # the stage reports it
        all_params = load(paths.PARAMS)
        if all_params.machine.device == "cuda" and not is_unused(stage, dataset, all_params):
            make_job = job_maker(STAGES[stage], dataset, all_params, Store(paths.store()))
            names = all_params.entry(dataset).extra_maps or [""]  # each has its own back-end
            return any(make_job(WHOLE, {"map": name}, {}).uses_gpu for name in names)
    return False


def _stage_table(prepared: driver.PreparedRun, ended: dict[Target, StageEnding]) -> dict[Target, Row]:
    """Returns the table in the UI, with a row for each stage that is used or has failed."""
    causes = {step.target: table.why(step) for step in prepared.steps}
    rows = {}
    for stage in with_upstream(prepared.targets, prepared.all_params):
        ending = ended.get(stage, StageEnding("unchanged"))
        if ending.result == "failed":
            rows[stage] = {"stage": str(stage), "result": "failed", "clips": ending.counts, "why": ending.errors}
        elif not is_unused(*stage, prepared.all_params):
            rows[stage] = {
                "stage": str(stage),
                "result": ending.result,
                "clips": ending.counts,
                "why": causes.get(stage, ""),
            }
    return rows
