"""The Prefect flows preprocess, train and evaluate. Each runs all stages up to a target, independent ones in parallel.

driver.py prepares the run, as for `vid2vid run`. DVC runs each stage, so the results are those of `dvc repro`.
"""

import logging
import os
import signal
from collections import Counter
from collections.abc import Callable
from contextlib import nullcontext, suppress
from functools import partial
from itertools import zip_longest
from pathlib import Path
from threading import Lock
from typing import Any
from uuid import UUID

import psutil  # type: ignore[import-untyped]
from prefect import State, flow, get_run_logger, task
from prefect.cache_policies import NO_CACHE
from prefect.client.orchestration import get_client
from prefect.exceptions import FailedRun
from prefect.futures import PrefectFuture
from prefect.runtime import flow_run
from prefect.states import Completed, Failed
from prefect.task_runners import TaskRunner, ThreadPoolTaskRunner

from flows import driver, dvc_commands, environment
from flows.artifacts import PAGES, Artifacts
from flows.dvc_commands import Repro
from pipeline import paths
from pipeline.engine.dry_run import table
from pipeline.engine.plan import job_maker
from pipeline.engine.stages import STAGES, Target, has_own_model, is_unused, with_upstream
from pipeline.errors import InputError
from pipeline.io.manifest import WHOLE, Row
from pipeline.io.store import Store
from pipeline.params.file import load

FAILED = ("failed", "busy")
BUSY = "Busy"
"""State of a stage whose files are in use by another DVC command. It is tried again."""

IN_PARALLEL: TaskRunner[Any] = ThreadPoolTaskRunner[Any](max_workers=8)
GPUS = Lock()
"""Stages that compute on the GPUs take turns, because each fills all of them. Other stages run beside them."""

logging.getLogger("prefect.flow_runs").addFilter(  # Prefect logs a failed state twice: as a message and as an exception
    lambda record: not (record.exc_info and isinstance(record.exc_info[1], FailedRun))
)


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
    except InputError as error:
        return Failed(message=str(error))
    for line in prepared.repetitions():
        get_run_logger().info("%s", line)
    rows = _rows(prepared, _run_all(prepared))
    _show(rows, prepared.targets[0])
    if failed := [f"{row['stage']}: {row['why']}" for row in rows.values() if row["result"] == "failed"]:
        return Failed(message="\n".join(failed))
    if prepared.steps:
        prepared.succeeded()
    results = Counter(row["result"] for row in rows.values())
    ran = f"{results['ran']} stage{'s' * (results['ran'] != 1)} ran"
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


def _show(rows: dict[Target, Row], last: Target) -> None:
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
    """Handles SIGTERM, for example when the run is cancelled.

    The stages end with DVC. Prefect's own handler would wait for them.
    """
    for dvc in psutil.Process().children():
        dvc.terminate()
    os._exit(0)


def _run_all(prepared: driver.Run) -> dict[Target, Repro]:
    """Runs each stage as a task, after the stages that it reads. Those that are up to date share the first task."""
    signal.signal(signal.SIGTERM, _end_at_once)
    futures: dict[Target, PrefectFuture[Any]] = {}
    for stages in filter(None, [prepared.unaffected, *([stage] for stage in prepared.affected)]):
        earlier = [futures[one] for one in stages[0].reads(prepared.all_params)]
        name = str(stages[0]) if len(stages) == 1 else "check the stages that are up to date"
        must_force = partial(prepared.must_force, stages[0])  # asked at each attempt
        future = repro.submit(name, stages, must_force, prepared.variables(), wait_for=earlier, return_state=False)
        futures |= dict.fromkeys(stages, future)
    for future in futures.values():
        future.wait()
    return {stage: _ending(stage, future.state) for stage, future in futures.items()}


def _ending(stage: Target, state: State[Any]) -> Repro:
    ended = state.result(raise_on_failure=False) if state.is_final() else {stage: Repro("not run")}
    return ended[stage] if isinstance(ended, dict) else Repro("failed", errors=state.message or "")


@task(
    task_run_name="{name}",
    retries=60,
    retry_delay_seconds=5,
    retry_condition_fn=lambda _task, _run, state: state.name == BUSY,
    cache_policy=NO_CACHE,
    persist_result=False,
)
def repro(
    name: str, stages: list[Target], must_force: Callable[[], bool], variables: dict[str, str]
) -> State[dict[Target, Repro]]:
    """Runs `dvc repro`. `variables` are added to its environment."""
    variables = {**variables, environment.PARENT_FLOW_RUN: str(flow_run.id)}
    with GPUS if len(stages) == 1 and _uses_gpus(*stages[0]) else nullcontext():
        ended = dvc_commands.repro(stages, force=must_force(), variables=variables, log=get_run_logger().info)
    for one in ended.values():
        if one.result in FAILED:
            return Failed(name=BUSY if one.result == "busy" else "Failed", message=one.errors, data=ended)
    return Completed(message=", ".join(sorted({one.result for one in ended.values()})), data=ended)


def _uses_gpus(stage: str, dataset: str) -> bool:
    with suppress(InputError):  # the stage reports it
        all_params = load(paths.PARAMS)
        if all_params.machine.device == "cuda" and not is_unused(stage, dataset, all_params):
            make_job = job_maker(STAGES[stage], dataset, all_params, Store(paths.store()))
            names = all_params.entry(dataset).extra_maps or [""]  # each has its own back-end
            return any(make_job(WHOLE, {"map": name}, {}).uses_gpu for name in names)
    return False


def _rows(prepared: driver.Run, ended: dict[Target, Repro]) -> dict[Target, Row]:
    """Returns the table in the UI, with a row for each stage that is used or has failed."""
    causes = {step.target: table.why(step) for step in prepared.steps}
    rows = {}
    for stage in with_upstream(prepared.targets, prepared.all_params):
        one = ended.get(stage, Repro("unchanged"))
        if one.result in FAILED:
            rows[stage] = {"stage": str(stage), "result": "failed", "clips": one.counts, "why": one.errors}
        elif not is_unused(*stage, prepared.all_params):
            rows[stage] = {"stage": str(stage), "result": one.result, "clips": one.counts, "why": causes.get(stage, "")}
    return rows
