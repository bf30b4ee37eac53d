"""The Prefect flows preprocess, train and evaluate.
Each runs all DVC stages up to a target, independent ones in parallel.

DVC decides which stages there are and which are out of date, so the results are the same as those of `dvc repro`.
"""

import logging
import os
import signal
from contextlib import nullcontext, suppress
from graphlib import TopologicalSorter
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

from flows import dvc_commands, environment
from flows.artifacts import PAGES, Artifacts
from flows.dvc_commands import Repro
from pipeline import paths
from pipeline.engine import preflight, store_admin
from pipeline.engine.plan import job_maker
from pipeline.engine.stages import STAGES, has_own_model, is_unused
from pipeline.errors import InputError
from pipeline.io.manifest import WHOLE
from pipeline.io.store import Store
from pipeline.params.file import load
from pipeline.project import new_dataset

BUSY = "Busy"
"""State of a stage whose files are in use by another DVC command. It is tried again."""

IN_PARALLEL: TaskRunner[Any] = ThreadPoolTaskRunner[Any](max_workers=8)
GPUS = Lock()
"""Stages that compute on the GPUs take turns, because each fills all of them. Other stages run beside them."""

logging.getLogger("prefect.flow_runs").addFilter(  # Prefect logs a failed state twice: as a message and as an exception
    lambda record: not (record.exc_info and isinstance(record.exc_info[1], FailedRun))
)


@flow(flow_run_name="preprocess {dataset}", task_runner=IN_PARALLEL)
def preprocess(dataset: str, path: str | None = None) -> State[Any]:
    """Turns raw video into the data set that a model is trained on.

    Args:
        dataset: One of `datasets` in params.yaml. Each deployment is for one.
        path: Folder of the raw files. Needed once, to add a data set of the catalog to params.yaml.
    """
    try:
        new_dataset.add_missing(dataset, Path(path) if path else None)
        all_params = load(paths.PARAMS)
        is_scored = not is_unused("segmentation_scores", dataset, all_params) and has_own_model(dataset, all_params)
    except InputError as error:
        return Failed(message=str(error))
    state = run_up_to(["dataset", "quality_page", *["segmentation_scores"] * is_scored], dataset)
    if is_scored and state.is_completed():
        _artifacts().show_label_scores(dataset)
    return state


@flow(flow_run_name="train {dataset}", task_runner=IN_PARALLEL)
def train(dataset: str) -> State[Any]:
    """Runs all stages up to the trained networks."""
    return run_up_to(["train"], dataset)


@flow(flow_run_name="evaluate {dataset}", task_runner=IN_PARALLEL)
def evaluate(dataset: str) -> State[Any]:
    """Runs all stages up to the scores and the report."""
    return run_up_to(["report"], dataset)


def run_up_to(targets: list[str], dataset: str) -> State[Any]:
    """Scans the raw files, then runs the stages `targets` and all that they depend on.

    Returns a failed state if any stage fails.
    """
    try:
        load(paths.PARAMS).require(dataset)
        stages: dict[str, set[str]] = {}
        for target in targets:
            stages |= dvc_commands.upstream_stages(f"{target}@{dataset}")
        # the segmentation model may come from another data set
        datasets = sorted({stage.split("@")[1] for stage in stages})
        for name in datasets:
            get_run_logger().info("%s: %d raw files", name, len(store_admin.scan(name)))
    except InputError as error:
        return Failed(message=str(error))
    states = _run_all(stages, " ".join(f"{target}@{dataset}" for target in targets))
    rows = [_row(stage, state) for stage, state in states.items()]
    _artifacts().show_table(
        targets[0], dataset, "stages", rows=rows, description=f"Stages up to {targets[0]}@{dataset}"
    )
    for stage in PAGES:
        if (
            (state := states.get(f"{stage}@{dataset}"))
            and state.is_completed()
            and (paths.stage(dataset, stage) / "index.html").is_file()
        ):
            _artifacts().show_page(stage, dataset)
    if failed := [f"{row['stage']}: {row['why']}" for row in rows if row["result"] == "failed"]:
        return Failed(message="\n".join(failed))
    ran, unchanged = (sum(row["result"] == result for row in rows) for result in ("ran", "unchanged"))
    return Completed(
        message=f"{ran} stage{'s' * (ran != 1)} ran, {unchanged} {'was' if unchanged == 1 else 'were'} up to date"
    )


def _artifacts() -> Artifacts:
    return Artifacts(get_client(sync_client=True), UUID(flow_run.id))


def _end_at_once(*_: object) -> None:
    """Handles SIGTERM, for example when the run is cancelled.

    The stages end with DVC. Prefect's own handler would wait for them.
    """
    for dvc in psutil.Process().children():
        dvc.terminate()
    os._exit(0)


def _run_all(stages: dict[str, set[str]], targets: str) -> dict[str, State[Any]]:
    """Runs each stage as a task, after the stages that it depends on: `stages` maps to these.

    Returns the final state of each.
    """
    signal.signal(signal.SIGTERM, _end_at_once)
    futures: dict[str, PrefectFuture[Any]] = {}
    for stage in TopologicalSorter(stages).static_order():
        upstream = [futures[name] for name in stages[stage]]
        futures[stage] = repro.submit(stage=stage, targets=targets, wait_for=upstream, return_state=False)
    for future in futures.values():
        future.wait()
    return {stage: future.state for stage, future in futures.items()}


@task(
    task_run_name="{stage}",
    retries=60,
    retry_delay_seconds=5,
    retry_condition_fn=lambda _task, _run, state: state.name == BUSY,
    cache_policy=NO_CACHE,
    persist_result=False,
)
def repro(stage: str, targets: str) -> State[Repro]:
    """Runs `dvc repro` for one stage. `targets`: see `preflight.TARGETS`."""
    name, dataset = stage.split("@")
    options = dvc_commands.options_to_heal([dataset], [name])
    variables = {environment.PARENT_FLOW_RUN: str(flow_run.id), preflight.TARGETS: targets}
    with GPUS if _uses_gpus(name, dataset) else nullcontext():
        done = dvc_commands.repro(stage, variables=variables, log=get_run_logger().info, options=options)
    if done.result in ("ran", "unchanged"):
        return Completed(message=done.result, data=done)
    return Failed(name=BUSY if done.result == "busy" else "Failed", message=done.errors, data=done)


def _uses_gpus(stage: str, dataset: str) -> bool:
    with suppress(InputError):  # the stage reports it
        all_params = load(paths.PARAMS)
        if all_params.machine.device == "cuda" and not is_unused(stage, dataset, all_params):
            return job_maker(STAGES[stage], dataset, all_params, Store(paths.store()))(WHOLE, {}, {}).uses_gpu
    return False


def _row(stage: str, state: State[Any]) -> dict[str, object]:
    """A row of the table in the UI."""
    done = state.result(raise_on_failure=False) if state.is_final() else None
    result: str | None = "not run"  # because a stage before it failed
    if state.is_completed():
        result = state.message  # ran or unchanged
    elif state.is_failed():
        result = "failed"
    return {
        "stage": stage,
        "result": result,
        "clips": done.counts if isinstance(done, Repro) else "",
        "why": state.message if state.is_failed() else "",
    }
