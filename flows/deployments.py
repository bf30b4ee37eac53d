"""The Prefect flows preprocess, train and evaluate. Each runs all stages up to a target, independent ones in parallel.

driver.py prepares the run, as for `vid2vid run`. It also runs the stages, each in a task.
"""

import logging
import os
import signal
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext, redirect_stderr, redirect_stdout, suppress
from dataclasses import dataclass
from itertools import zip_longest
from multiprocessing import Pipe
from multiprocessing.connection import Connection
from pathlib import Path
from threading import Lock, Thread
from typing import Any, Literal
from uuid import UUID

from prefect import State, flow, get_run_logger, task
from prefect.cache_policies import NO_CACHE
from prefect.client.orchestration import get_client
from prefect.exceptions import FailedRun
from prefect.futures import PrefectFuture
from prefect.runtime import flow_run
from prefect.states import Cancelled, Completed, Failed
from prefect.task_runners import TaskRunner, ThreadPoolTaskRunner
from prefect.utilities.annotations import quote

from flows import driver, environment
from flows.artifacts import PAGES, Artifacts
from flows.dvc_records import FilesInUse
from flows.stage_flow import OPEN_DISPLAYS
from pipeline import paths
from pipeline.engine.dry_run import StageForecast, table
from pipeline.engine.plan import job_maker
from pipeline.engine.runner import StageSummary
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target, with_upstream
from pipeline.engine.unused_stages import has_own_model, is_unused
from pipeline.errors import InputError, with_unit
from pipeline.graphs import reachable
from pipeline.io.manifest import WHOLE, Row
from pipeline.io.store import Store
from pipeline.params.file import load

MAX_ERROR_LINES = 20
"""Only the last lines of a longer error message are shown."""
LAST_LINES_SECONDS = 5.0
"""How long the log waits for its last lines. A program that a back-end has started may keep the pipe open."""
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
def preprocess(dataset: str, path: str | None = None, trial: bool = False) -> State[Any]:
    """Turns raw video into the data set that a model is trained on.

    Args:
        dataset: One of `datasets` in params.yaml. Each deployment is for one.
        path: Folder of the raw files. Needed once, to add a data set of the catalog to params.yaml.
        trial: Only rehearse the run on a few clips, to find faults, and its time, memory and disk space.
    """
    return run_up_to(["dataset", "quality_page", "segmentation_scores"], dataset, path, trial)


@flow(flow_run_name="train {dataset}", task_runner=IN_PARALLEL)
def train(dataset: str, path: str | None = None, trial: bool = False) -> State[Any]:
    """Runs all stages up to the trained networks. The parameters are those of `preprocess`."""
    return run_up_to(["train", "train_image_generator"], dataset, path, trial)


@flow(flow_run_name="evaluate {dataset}", task_runner=IN_PARALLEL)
def evaluate(dataset: str, path: str | None = None, trial: bool = False) -> State[Any]:
    """Runs all stages up to the scores and the report. The parameters are those of `preprocess`."""
    return run_up_to(["report"], dataset, path, trial)


def run_up_to(stages: list[str], dataset: str, path: str | None = None, trial: bool = False) -> State[Any]:
    """Runs these stages and all that they depend on. Returns a failed state if any stage fails."""
    try:
        if trial:
            driver.require_added(dataset, Path(path) if path else None, "a trial")
        driver.add_missing(dataset, Path(path) if path else None)
        if not has_own_model(dataset, load(paths.PARAMS)):
            stages = [stage for stage in stages if stage != "segmentation_scores"]
        if trial:
            return _rehearse(stages, dataset)
        prepared = driver.prepare([Target(stage, dataset) for stage in stages])
        for line in prepared.rerun_messages():
            get_run_logger().info("%s", line)
        rows = _stage_table(prepared, _run_all(prepared) if prepared.steps else {})
    except InputError as error:
        return Failed(message=str(error))
    _show_artifacts(rows, prepared.targets[0])
    if failed := [f"{row['stage']}: {row['why']}" for row in rows.values() if row["result"] == "failed"]:
        return Failed(message="\n".join(failed))
    if prepared.steps:
        prepared.remember_success()
    results = Counter(row["result"] for row in rows.values())
    ran = f"{with_unit(results['ran'], 'stage')} ran"
    unchanged = f"{results['unchanged']} {'was' if results['unchanged'] == 1 else 'were'} up to date"
    return Completed(message=f"{ran}, {unchanged}")


def _rehearse(stages: list[str], dataset: str) -> State[Any]:
    """Runs a trial, and shows its table and its page."""
    from pipeline.engine.trial import command

    findings = command.run(dataset, stages, get_run_logger().info)
    get_run_logger().info("%s", "\n".join(findings.lines()))
    artifacts, columns = Artifacts(get_client(sync_client=True), UUID(flow_run.id)), findings.columns()
    rows: list[Row] = [dict(zip_longest(columns, row[: len(columns)], fillvalue="")) for row in findings.rows()]
    artifacts.show_table("trial", dataset, rows=rows, description=findings.summary())
    artifacts.show_link(("trial-page", dataset), f"Trial: {dataset}", paths.trial_page(dataset))
    return Failed(message="\n".join(findings.failures)) if findings.failures else Completed(message=findings.summary())


def _show_artifacts(rows: dict[Target, Row], last: Target) -> None:
    """Shows the table of stages, and the pages and scores that they have made."""
    artifacts = Artifacts(get_client(sync_client=True), UUID(flow_run.id))
    artifacts.show_table(*last, "stages", rows=list(rows.values()), description=f"Stages up to {last}")
    for target, row in rows.items():
        if row["result"] not in ("ran", "unchanged"):
            continue
        if target.stage in PAGES and (target.folder / "index.html").is_file():
            artifacts.show_page(*target)
        if target.stage == "segmentation_scores":
            artifacts.show_label_scores(target.dataset)


def _end_at_once(*_: object) -> None:
    """Handles SIGTERM, for example when the run is cancelled. Prefect's own handler would wait for the stages.

    The workers end with this process, and a training first saves its state.
    """
    for display in list(OPEN_DISPLAYS):
        display.close(Cancelled())
    os._exit(0)


def _run_all(prepared: driver.PreparedRun) -> dict[Target, StageEnding]:
    """Runs each stage as a task, after the stages that it reads."""
    signal.signal(signal.SIGTERM, _end_at_once)
    futures: dict[_StageTask, PrefectFuture[Any]] = {}
    with _printing_to_log() as output, prepared.running(output):
        for stage_task in _tasks(prepared):
            earlier = [futures[other] for other in stage_task.waits_for]
            futures[stage_task] = run_stages.submit(
                stage_task.name, quote((prepared, stage_task.steps)), return_state=False, wait_for=earlier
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


@contextmanager
def _printing_to_log() -> Iterator[Connection]:
    """Sends what this process prints to the log of the flow run. Yields a pipe that does the same for the workers."""
    logger, (reader, writer) = get_run_logger(), Pipe(duplex=False)

    def log_lines() -> None:
        with reader, os.fdopen(reader.fileno(), errors="replace", closefd=False) as lines:
            for line in filter(str.strip, lines):
                logger.info("%s", line.rstrip())

    thread = Thread(target=log_lines, daemon=True)
    thread.start()
    try:
        printed = os.fdopen(writer.fileno(), "w", buffering=1, closefd=False)
        with writer, printed, redirect_stdout(printed), redirect_stderr(printed):
            yield writer
    finally:
        thread.join(LAST_LINES_SECONDS)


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
    """Runs some stages in their order, until one fails. `work`: the prepared run, and their forecasts."""
    prepared, steps = work
    endings: dict[Target, StageEnding] = {}
    for step in steps:
        state = "Failed"
        try:
            with GPUS if step.missing and _uses_gpus(*step.target) else nullcontext():
                summary = prepared.run_stage(step, environment.api_urls()[0], UUID(flow_run.id))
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
