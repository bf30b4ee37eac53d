"""The Prefect flows preprocess, train and evaluate. Each runs all stages up to a target, as `vid2vid run` does."""

import logging
import os
import select
import signal
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import ExitStack
from functools import partial
from itertools import zip_longest
from pathlib import Path
from threading import Thread
from typing import Any

from prefect import Flow, State, flow
from prefect.artifacts import create_table_artifact
from prefect.context import FlowRunContext
from prefect.exceptions import Pause
from prefect.runtime import flow_run
from prefect.states import Cancelled, Completed, Failed

from flows import artifacts, driver, recomputing, run_queue, stage_locks, tasks
from flows import fine_tune as fine_tuning
from flows.logged_run import DRY_RUN, PAUSED, SUPERSEDED, TRIAL, logged
from flows.reporter import Reporter
from flows.scheduler import Scheduler
from pipeline import paths
from pipeline.engine.targets import Target, all_up_to
from pipeline.errors import InputError, with_unit
from pipeline.params.file import load
from pipeline.runtime import log, stop_signals

OUTAGE_SECONDS = 24 * 3600.0
"""How long a run that has ended waits for its server, which must record the end."""
SIGNALS = (signal.SIGINT, signal.SIGTERM)
"""After Ctrl-C in the terminal of the server, a run gets both."""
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


def _as_flow[**P](function: Callable[P, State[Any]]) -> Flow[P, State[Any]]:
    """Makes a flow, and adds PARAMETERS to its docstring, from which Prefect's form takes their descriptions."""
    summary, _, more_parameters = (function.__doc__ or "").partition("\n\nArgs:\n")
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
    return run_up_to(all_up_to("dataset"), **locals())


@_as_flow
def train(
    dataset: str,
    path: str | None = None,
    trial: bool = False,
    sync: bool = False,
    dry: bool = False,
    recompute: str | None = None,
    quick: bool = False,
    fine_tune: bool = False,
) -> State[Any]:
    """Runs all stages up to the trained networks.

    Args:
        fine_tune: Continue a model that is out of date, in a quarter of the steps. It changes params.yaml.
    """
    return run_up_to(["train", "train_image_generator"], **locals())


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
    fine_tune: bool = False,
) -> State[Any]:
    """Runs the stages that the report needs. The quality page is not among them.

    Args:
        allow_training: With false, a model that is out of date is an error.
        fine_tune: Continue a model that is out of date, in a quarter of the steps. It changes params.yaml.
    """
    return run_up_to(["report"], **locals())


def run_up_to(stages: list[str], dataset: str, path: str | None, **options: Any) -> State[Any]:
    """Runs these stages and all that they depend on. `options` are the other parameters of a flow."""
    reporter, targets = Reporter(), [Target(stage, dataset) for stage in stages]

    def cancel(number: int, _frame: object) -> None:
        """Replaces Prefect's handler, which would let waiting stages start. Only the first signal counts."""
        reporter.is_cancelled = True
        for each in SIGNALS:
            signal.signal(each, lambda *_: None)
        raise KeyboardInterrupt if number == signal.SIGINT else SystemExit(128 + number)

    for number in SIGNALS:
        signal.signal(number, cancel)
    stop_signals.wake_main_thread_on_signals()
    for descriptor in (1, 2):  # stdout and stderr
        Thread(target=_discard_output_once_closed, args=[descriptor], daemon=True).start()
    command = f"the flow run {flow_run.name} of Prefect, {flow_run.id}"
    with reporter.reporting(OUTAGE_SECONDS), logged(dataset, command) as ending:
        try:
            state = _run(targets, Path(path) if path else None, reporter, **options)
        except (InputError, KeyboardInterrupt, SystemExit, Pause) as error:
            state = tasks.state_of_error(error)
            if name := PAUSED if isinstance(error, Pause) else reporter.stopped_as:  # only the log gets this state
                state = Cancelled(name=name, message=f"{name}; finished work is kept")
            log.write(logging.ERROR if state.is_failed() else logging.INFO, state.message, "stderr")
        ending.result = "Succeeded" if state.name in ("Completed", DRY_RUN, TRIAL) else str(state.name)
    return state


def _discard_output_once_closed(descriptor: int) -> None:
    """Redirects a pipe to /dev/null when its reader, the Prefect worker, dies. A broken pipe would end the run."""
    poller = select.poll()
    poller.register(descriptor, select.POLLERR | select.POLLHUP)
    [(_, event)] = poller.poll()
    if event != select.POLLNVAL:
        os.dup2(os.open(os.devnull, os.O_WRONLY), descriptor)


def _run(
    targets: list[Target],
    path: Path | None,
    reporter: Reporter,
    *,
    trial: bool,
    sync: bool,
    dry: bool,
    recompute: str | None,
    quick: bool,
    allow_training: bool = True,
    fine_tune: bool = False,
) -> State[Any]:
    dataset = targets[0].dataset
    if fine_tune:
        fine_tuning.check_options(recompute=recompute, trial=trial, allow_training=allow_training)
    if dry:  # it changes nothing, so it does not wait
        driver.check_options(dataset, path, recompute, dry=True, trial=trial, sync=sync, quick=quick)
        requested = fine_tuning.with_request(targets) if fine_tune else recomputing.with_request(recompute, targets)
        count = driver.show_dry_run(targets, requested, allow_training=allow_training, suggests=not fine_tune)
        return Completed(name=DRY_RUN, message=f"{with_unit(count, 'stage')} would run")
    with run_queue.taking_turn(dataset, f"{flow_run.flow_name}/{dataset}", str(flow_run.id), reporter.show_waiting):
        driver.check_options(dataset, path, recompute, dry=False, trial=trial, sync=sync, quick=quick)
        if not sync:  # the pull may bring the dataset
            driver.add_missing(dataset, path, quick=quick)
        if trial:
            return _rehearse([target.stage for target in targets], dataset, reporter)
        if recompute:
            scheduled = flow_run.scheduled_start_time  # the same in all attempts, so that a retry resumes the stages
            if _is_first_attempt() or not recomputing.is_saved(recompute, dataset, scheduled):
                recomputing.save_request(recompute, targets, allow_training=allow_training, time=scheduled)
        if sync:
            return _run_synced(targets, reporter, [], allow_training=allow_training, fine_tune=fine_tune)
        if fine_tune:
            with stage_locks.using_workspace():
                fine_tuning.save_request(targets)
        return _run_stages(targets, reporter, [], allow_training=allow_training)


def _is_first_attempt() -> bool:
    """`run_count` does not tell, because Resume does not raise it."""
    context = FlowRunContext.get()
    return not (context and context.flow_run and context.flow_run.total_run_time)


def _run_synced(
    targets: list[Target], reporter: Reporter, last: list[Any], *, allow_training: bool, fine_tune: bool
) -> State[Any]:
    from flows.sync.synced_run import synced  # it imports DVC

    def transfer(name: str, work: Callable[[], None]) -> None:
        target, outcome = Target(name, targets[0].dataset), Future[None]()
        work_with_state = partial(tasks.capturing_errors, work, outcome)
        last[:] = [tasks.named(target)(target, work_with_state, wait_for=last, return_state=True)]
        outcome.result() if outcome.done() else work()  # Prefect has not started the task

    with synced(targets, transfer, fine_tune=fine_tune) as run:
        state = _run_stages(targets, reporter, last, allow_training=allow_training)
        run.result = "succeeded" if state.is_completed() else "failed"
    if state.is_failed():
        return state
    return Completed(name=SUPERSEDED if run.is_superseded else "Completed", message=f"{state.message}. {run.outcome}")


def _run_stages(targets: list[Target], reporter: Reporter, last: list[Any], *, allow_training: bool) -> State[Any]:
    """`last` has the tasks that the stages follow. It gets those that a push must follow."""
    with stage_locks.using_workspace():
        scheduler = Scheduler(driver.prepare(targets, allow_training=allow_training), reporter.show_waiting)
        last[:] = tasks.run_stages(scheduler, reporter, after=[*last])
    scheduler.show_result()
    if scheduler.has_succeeded:
        log.say(scheduler.summary())
    return tasks.final_state(scheduler)


def _rehearse(stages: list[str], dataset: str, reporter: Reporter) -> State[Any]:
    """Runs a trial, and shows its table and its page."""
    from pipeline.engine.trial import command

    with ExitStack() as gpus:
        machine = load(paths.PARAMS).machine
        run_queue.when_free(lambda: gpus.enter_context(run_queue.holding_gpus(machine)), reporter.show_waiting)
        findings = command.run(dataset, stages, log.say)
    log.say("\n".join(findings.lines()))
    columns = findings.columns()
    rows = [dict(zip_longest(columns, row[: len(columns)], fillvalue="")) for row in findings.rows()]
    reporter.send(create_table_artifact, rows, artifacts.key("trial", dataset), findings.summary())
    key = artifacts.key("trial-page", dataset)
    reporter.send(artifacts.show_link, key, f"Trial: {dataset}", paths.trial_page(dataset))
    if findings.failures:
        return Failed(message="\n".join(findings.failures))
    return Completed(name=TRIAL, message="\n".join([*findings.warnings, findings.summary()]))
