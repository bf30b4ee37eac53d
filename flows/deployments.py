"""The Prefect flows preprocess, train and evaluate. Each runs all stages up to a target, independent ones in parallel.

driver.py prepares the run, as for `vid2vid run`. Each stage runs in a thread, and stage_flow.py shows it as a subflow.
"""

import logging
import os
import select
import signal
import time
import traceback
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import ExitStack, contextmanager, nullcontext, suppress
from dataclasses import dataclass
from itertools import zip_longest
from pathlib import Path
from threading import Lock, Thread
from typing import Any, Literal
from uuid import UUID

from prefect import State, flow
from prefect.exceptions import CancelledRun, FailedRun, TerminationSignal
from prefect.runtime import flow_run
from prefect.states import Cancelled, Completed, Failed

from flows import driver, environment, stage_flow, stage_locks
from flows.artifacts import Artifacts
from flows.logged_run import SUPERSEDED, logged
from flows.run_display import RunDisplay
from flows.stage_locks import FilesInUse
from pipeline import paths
from pipeline.engine.dry_run import StageForecast, table
from pipeline.engine.plan import job_maker
from pipeline.engine.runner import StageSummary
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target, all_up_to, with_upstream
from pipeline.engine.unused_stages import is_unused
from pipeline.errors import InputError, one_line, with_unit
from pipeline.io.manifest import WHOLE, Row
from pipeline.io.store import Store
from pipeline.params.file import load
from pipeline.runtime import log, subprocesses

MAX_ERROR_LINES = 20
"""Only the last lines of a longer error message are shown."""
OUTAGE_SECONDS = 24 * 3600.0
"""How long a run that has ended waits for its server to come back."""
CANCELLED = "Cancelled, or interrupted by SIGTERM; finished work is kept"
BUSY_RETRIES, BUSY_SECONDS = 60, 5.0
"""Number of retries, and the delay between them, for a stage whose files another run or DVC command uses."""

GPUS = Lock()
"""Stages that compute on the GPUs take turns, because each fills all of them. Other stages run beside them."""

# Prefect logs a failed or cancelled state twice: as a message, and as an "unexpected exception" with a traceback.
logging.getLogger("prefect.flow_runs").addFilter(
    lambda record: not (record.exc_info and isinstance(record.exc_info[1], FailedRun | CancelledRun))
)


@dataclass(frozen=True)
class StageEnding:
    """How a stage has ended."""

    result: Literal["ran", "unchanged", "failed", "cancelled", "not run"]
    """`not run`: an upstream stage has failed or was cancelled."""
    counts: str = ""
    """How many clips were computed, reused and failed."""
    errors: str = ""

    @classmethod
    def from_summary(cls, summary: StageSummary | None) -> "StageEnding":
        if summary is None:
            return cls("unchanged")
        errors = "\n".join(summary.errors().splitlines()[-MAX_ERROR_LINES:])
        return cls("failed" if summary.failed else "ran", summary.counts(), errors)


@flow(flow_run_name="preprocess {dataset}")
def preprocess(dataset: str, path: str | None = None, trial: bool = False, sync: bool = False) -> State[Any]:
    """Turns raw video into the data set that a model is trained on.

    Args:
        dataset: The name of a dataset in params.yaml.
        path: Folder of the raw files. Needed once, to add a dataset of the catalog to params.yaml.
        trial: Only rehearse the run on a few clips, to find faults and to estimate time, memory and disk space.
        sync: Pull with git and DVC before the run. Commit and push its results afterwards.
    """
    return run_up_to(all_up_to("dataset"), dataset, path, trial, sync=sync)


@flow(flow_run_name="train {dataset}")
def train(dataset: str, path: str | None = None, trial: bool = False, sync: bool = False) -> State[Any]:
    """Runs all stages up to the trained networks.

    Args:
        dataset: The name of a dataset in params.yaml.
        path: Folder of the raw files. Needed once, to add a dataset of the catalog to params.yaml.
        trial: Only rehearse the run on a few clips, to find faults and to estimate time, memory and disk space.
        sync: Pull with git and DVC before the run. Commit and push its results afterwards.
    """
    return run_up_to(["train", "train_image_generator"], dataset, path, trial, sync=sync)


@flow(flow_run_name="evaluate {dataset}")
def evaluate(
    dataset: str, path: str | None = None, trial: bool = False, sync: bool = False, allow_training: bool = True
) -> State[Any]:
    """Runs all stages up to the scores and the report.

    Args:
        dataset: The name of a dataset in params.yaml.
        path: Folder of the raw files. Needed once, to add a dataset of the catalog to params.yaml.
        trial: Only rehearse the run on a few clips, to find faults and to estimate time, memory and disk space.
        sync: Pull with git and DVC before the run. Commit and push its results afterwards.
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
        for descriptor in (1, 2):  # stdout and stderr
            Thread(target=_discard_output_once_closed, args=[descriptor], daemon=True).start()
    try:
        with logged(dataset, f"the flow run {flow_run.name} of Prefect, {flow_run.id}") as ending:
            folder = Path(path) if path else None
            state = _run(stages, dataset, folder, display, trial=trial, sync=sync, allow_training=allow_training)
            if state.is_failed():
                log.note(state.message, logging.ERROR)
            ending.result = "Succeeded" if state.name == "Completed" else str(state.name)
    finally:
        if display.flow_run:
            display.finish()
            _wait_for_server(display)
    return state


def _discard_output_once_closed(descriptor: int) -> None:
    """Redirects a pipe to /dev/null when its reader, the Prefect worker, dies. A broken pipe would end the run."""
    poller = select.poll()
    poller.register(descriptor, select.POLLERR | select.POLLHUP)
    [(_, event)] = poller.poll()
    if event != select.POLLNVAL:
        os.dup2(os.open(os.devnull, os.O_WRONLY), descriptor)


def _wait_for_server(display: RunDisplay) -> None:
    """Waits until all updates are sent, unless SIGTERM ends the run. Prefect needs its server to record the end."""
    deadline = time.monotonic() + OUTAGE_SECONDS
    for shown in (*display.children.values(), display):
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
    dataset = targets[0].dataset
    with ExitStack() as syncing:
        with _showing_transfer("pull", dataset, display):
            run = syncing.enter_context(synced(targets))
        state = _run_stages(targets, display, allow_training=allow_training)
        if state.is_failed():
            run.result = "failed"
        if not state.is_completed():
            return state
        run.result = "succeeded"
        signal.signal(signal.SIGTERM, on_sigterm)  # so that the push can be cancelled
        with _showing_transfer("push", dataset, display):
            syncing.close()  # `synced` pushes on exit
    return Completed(name=SUPERSEDED if run.is_superseded else "Completed", message=f"{state.message}. {run.outcome}")


@contextmanager
def _showing_transfer(name: str, dataset: str, display: RunDisplay) -> Iterator[None]:
    """Shows the pull or the push as a subflow, like a stage without clips."""
    if not display.flow_run:
        yield
        return
    with stage_flow.open_display(Target(name, dataset), environment.api_urls()[0], display) as transfer:
        subprocesses.terminate_when(transfer.cancelled.is_set)
        yield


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
    results = Counter(row["result"] for row in rows.values())
    if results["cancelled"]:
        return Cancelled(message=CANCELLED)
    if prepared.steps:
        prepared.remember_success()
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
    if findings.failures:
        return Failed(message="\n".join(findings.failures))
    return Completed(message="\n".join([*findings.warnings, findings.summary()]))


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
    """Runs each stage in a thread, after the stages that it reads.

    SIGTERM cancels the stages, so that a training saves its state. Prefect's own handler would wait for their end.
    """
    signal.signal(signal.SIGTERM, lambda *_: display.cancelled.set())
    pull = Target("pull", prepared.targets[0].dataset)
    futures: dict[Target, Future[StageEnding]] = {}
    with prepared.running(), ThreadPoolExecutor(len(prepared.steps)) as threads:
        for step in prepared.steps:
            display.upstream[step.target] = {pull, *with_upstream([step.target], prepared.all_params)} - {step.target}
            inputs = [futures[target] for target in step.target.reads(prepared.all_params)]
            futures[step.target] = threads.submit(_run_after, inputs, step, prepared=prepared, display=display)
        try:
            wait(futures.values())
        except KeyboardInterrupt:
            display.cancelled.set()
    return {target: future.result() for target, future in futures.items()}


def _run_after(
    inputs: list[Future[StageEnding]], step: StageForecast, *, prepared: driver.PreparedRun, display: RunDisplay
) -> StageEnding:
    """Waits for the stages that this one reads, and runs it if they have succeeded."""
    if any(future.result().result not in ("ran", "unchanged") for future in inputs):
        return StageEnding("not run")
    try:
        return _run_when_free(step, prepared, display)
    except InputError as error:
        subflow = display.children.get(step.target, display)
        if display.cancelled.is_set() or subflow.cancelled.is_set():
            return StageEnding("cancelled")
        return StageEnding("failed", errors=str(error))
    except Exception as error:  # independent stages still run
        log.error(traceback.format_exc())
        return StageEnding("failed", errors=one_line(error))


def _run_when_free(step: StageForecast, prepared: driver.PreparedRun, display: RunDisplay) -> StageEnding:
    """Runs a stage once its GPUs and files are free. Its subflow starts only then."""
    retries = 0
    while True:
        try:
            with GPUS if step.missing and _uses_gpus(*step.target) else nullcontext():
                if display.cancelled.is_set():
                    return StageEnding("cancelled")
                return StageEnding.from_summary(prepared.run_stage(step, environment.api_urls()[0], display))
        except FilesInUse as error:
            if retries == BUSY_RETRIES:
                raise
            if retries == 0:
                log.say(f"{step.target} is waiting for its files: {error}")
        retries += 1
        display.cancelled.wait(BUSY_SECONDS)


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
