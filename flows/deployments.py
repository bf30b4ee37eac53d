"""The Prefect flows preprocess, train and evaluate. Each runs all stages up to a target, as `vid2vid run` does."""

import logging
import os
import select
import signal
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from itertools import zip_longest
from pathlib import Path
from threading import Thread
from typing import Any, ParamSpec
from uuid import UUID

from prefect import Flow, State, flow
from prefect.exceptions import CancelledRun, FailedRun, TerminationSignal
from prefect.runtime import flow_run
from prefect.states import Cancelled, Completed, Failed

from flows import driver, environment, recomputing, run_queue, stage_flow, stage_locks
from flows.artifacts import Artifacts
from flows.logged_run import DRY_RUN, SUPERSEDED, TRIAL, logged
from flows.run_display import RunDisplay
from flows.scheduler import Scheduler, StageEnding
from pipeline import paths
from pipeline.engine import final_messages
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target, all_up_to, with_upstream
from pipeline.errors import InputError, Interrupted, with_unit
from pipeline.io.manifest import Row
from pipeline.params.file import load
from pipeline.runtime import log, subprocesses

P = ParamSpec("P")

OUTAGE_SECONDS = 24 * 3600.0
"""How long a run that has ended waits for its server to come back."""
CANCELLED = "Cancelled, or interrupted by SIGTERM; finished work is kept"
PARAMETERS = """

    Args:
        dataset: The name of a dataset in params.yaml.
        path: Folder of the raw files. Needed once, to add a dataset of the catalog to params.yaml.
        trial: Only rehearse the run on a few clips, to find faults and to estimate time, memory and disk space.
        sync: Pull with git and DVC before the run. Commit and push its results afterwards.
        dry: Only list the stages that would run, and why.
        recompute: A stage to recompute, with all later ones. It changes params.yaml.
        quick: Add an entry of the paper as a small run for a CPU. Needed once, like `path`.
"""


def _repeats_the_log(record: logging.LogRecord) -> bool:
    """Returns whether the record is Prefect's copy of the final state, which the run has logged already."""
    is_own = getattr(record, "flow_name", "") in ("preprocess", "train", "evaluate")
    is_traceback = record.exc_info and isinstance(record.exc_info[1], FailedRun | CancelledRun)
    return bool(is_traceback) or (is_own and record.getMessage().startswith("Finished in state"))


logging.getLogger("prefect.flow_runs").addFilter(lambda record: not _repeats_the_log(record))


def _as_flow(function: Callable[P, State[Any]]) -> Flow[P, State[Any]]:
    """Makes a flow, and adds PARAMETERS to its docstring, from which Prefect's form takes their descriptions."""
    summary, _, more_parameters = (function.__doc__ or "").partition("\n\n    Args:\n")
    function.__doc__ = summary + PARAMETERS + more_parameters
    return flow(flow_run_name=f"{function.__name__} {{dataset}}")(function)


@_as_flow
def preprocess(
    dataset: str,
    path: str | None = None,
    trial: bool = False,
    sync: bool = False,
    dry: bool = False,
    recompute: str | None = None,
    quick: bool = False,
) -> State[Any]:
    """Turns raw video into the dataset that a model is trained on."""
    return run_up_to(all_up_to("dataset"), dataset, path, trial, sync=sync, dry=dry, recompute=recompute, quick=quick)


@_as_flow
def train(
    dataset: str,
    path: str | None = None,
    trial: bool = False,
    sync: bool = False,
    dry: bool = False,
    recompute: str | None = None,
    quick: bool = False,
) -> State[Any]:
    """Runs all stages up to the trained networks."""
    return run_up_to(
        ["train", "train_image_generator"], dataset, path, trial, sync=sync, dry=dry, recompute=recompute, quick=quick
    )


@_as_flow
def evaluate(
    dataset: str,
    path: str | None = None,
    trial: bool = False,
    sync: bool = False,
    allow_training: bool = True,
    dry: bool = False,
    recompute: str | None = None,
    quick: bool = False,
) -> State[Any]:
    """Runs the stages that the report needs. The quality page is not among them.

    Args:
        allow_training: With false, a model that is out of date is an error.
    """
    return run_up_to(
        ["report"],
        dataset,
        path,
        trial,
        sync=sync,
        dry=dry,
        recompute=recompute,
        quick=quick,
        allow_training=allow_training,
    )


def run_up_to(
    stages: list[str], dataset: str, path: str | None = None, trial: bool = False, **options: Any
) -> State[Any]:
    """Runs these stages and all that they depend on. `options` are the other parameters of a flow."""
    display = RunDisplay(flow_run.name, environment.api_urls()[0], UUID(flow_run.id) if flow_run.id else None)
    if display.flow_run:
        display.start()
        for descriptor in (1, 2):  # stdout and stderr
            Thread(target=_discard_output_once_closed, args=[descriptor], daemon=True).start()
    try:
        with logged(dataset, f"the flow run {flow_run.name} of Prefect, {flow_run.id}") as ending:
            try:
                targets = [Target(stage, dataset) for stage in stages]
                state = _run(targets, Path(path) if path else None, display, trial=trial, **options)
            except (TerminationSignal, Interrupted):
                state = Cancelled(message=CANCELLED)
            except InputError as error:
                log.error(error)
                state = Failed(message=str(error))
            ending.result = "Succeeded" if state.name in ("Completed", DRY_RUN, TRIAL) else str(state.name)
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
    targets: list[Target],
    path: Path | None,
    display: RunDisplay,
    *,
    trial: bool,
    sync: bool = False,
    dry: bool = False,
    recompute: str | None = None,
    allow_training: bool = True,
    quick: bool = False,
) -> State[Any]:
    dataset = targets[0].dataset
    if dry:  # it changes nothing, so it does not wait
        driver.check_options(dataset, path, recompute, dry=True, trial=trial, sync=sync, quick=quick)
        count = driver.show_dry_run(
            targets, recomputing.with_request(recompute, targets), allow_training=allow_training
        )
        return Completed(name=DRY_RUN, message=f"{with_unit(count, 'stage')} would run")
    on_sigterm = signal.signal(signal.SIGTERM, lambda *_: display.cancelled.set())
    with run_queue.taking_turn(dataset, f"{flow_run.flow_name}/{dataset}", display):
        signal.signal(signal.SIGTERM, on_sigterm)
        subprocesses.terminate_when(display.cancelled.is_set)
        driver.check_options(dataset, path, recompute, dry=False, trial=trial, sync=sync, quick=quick)
        if not sync:  # the pull may bring the dataset
            driver.add_missing(dataset, path, quick=quick)
        if trial:
            return _rehearse([target.stage for target in targets], dataset, display)
        if recompute:
            scheduled = flow_run.scheduled_start_time  # the same in all attempts, so that a retry resumes the stages
            if flow_run.run_count <= 1 or not recomputing.is_saved(recompute, dataset, scheduled):
                recomputing.save_request(recompute, targets, allow_training=allow_training, time=scheduled)
        return (_run_synced if sync else _run_stages)(targets, display, allow_training=allow_training)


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
    with stage_flow.open_display(Target(name, dataset), environment.api_urls()[0], display, None) as transfer:
        subprocesses.terminate_when(transfer.cancelled.is_set)
        yield


def _run_stages(targets: list[Target], display: RunDisplay, *, allow_training: bool) -> State[Any]:
    with stage_locks.using_workspace():
        prepared = driver.prepare(targets, allow_training=allow_training)
        pull = Target("pull", targets[0].dataset)
        for target in (step.target for step in prepared.steps):
            display.upstream[target] = {pull, *with_upstream([target], prepared.all_params)} - {target}
        scheduler = Scheduler(prepared, environment.api_urls()[0], display)
        # SIGTERM cancels the stages, so that a training saves its state. Prefect's handler would wait for their end.
        signal.signal(signal.SIGTERM, lambda *_: display.cancelled.set())
        with suppress(KeyboardInterrupt):
            scheduler.run()
    is_custom = prepared.all_params.entry(targets[0].dataset).train.generator.kind.runs_user_code
    _show_artifacts(endings := scheduler.endings(), targets[0], display, is_custom=is_custom)
    if scheduler.has_succeeded and not display.cancelled.is_set():
        final_messages.show_result(targets, prepared.all_params)
        log.say(summary := scheduler.summary())
        return Completed(message=summary)
    scheduler.show_table()
    failed = "\n".join(f"{target}: {end.why}" for target, end in endings.items() if end.result == "failed")
    return Failed(message=failed) if failed and not display.cancelled.is_set() else Cancelled(message=CANCELLED)


def _rehearse(stages: list[str], dataset: str, display: RunDisplay) -> State[Any]:
    """Runs a trial, and shows its table and its page."""
    from pipeline.engine.trial import command

    with ExitStack() as gpus:
        run_queue.when_free(lambda: gpus.enter_context(run_queue.holding_gpus(load(paths.PARAMS).machine)), display)
        findings = command.run(dataset, stages, log.say)
    log.say("\n".join(findings.lines()))
    columns = findings.columns()
    rows: list[Row] = [dict(zip_longest(columns, row[: len(columns)], fillvalue="")) for row in findings.rows()]
    display.show(Artifacts.show_table, "trial", dataset, rows=rows, description=findings.summary())
    display.show(Artifacts.show_link, ("trial-page", dataset), f"Trial: {dataset}", paths.trial_page(dataset))
    if findings.failures:
        return Failed(message="\n".join(findings.failures))
    return Completed(name=TRIAL, message="\n".join([*findings.warnings, findings.summary()]))


def _show_artifacts(
    endings: dict[Target, StageEnding], last: Target, display: RunDisplay, *, is_custom: bool = False
) -> None:
    """Shows the table of stages, and the pages and scores that they have made."""
    rows: list[Row] = [{"stage": str(target), **ending._asdict()} for target, ending in endings.items()]
    display.show(Artifacts.show_table, *last, "stages", rows=rows, description=f"Stages up to {last}")
    for target in (target for target, ending in endings.items() if ending.has_output):
        if STAGES[target.stage].page_title and (target.folder / "index.html").is_file():
            display.show(Artifacts.show_page, *target)
        if target.stage == "segmentation_scores":
            display.show(Artifacts.show_label_scores, target.dataset)
        if target.stage == "evaluate":
            display.show(Artifacts.show_scores, target.dataset, is_custom=is_custom)
