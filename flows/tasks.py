"""The stages as Prefect tasks. Their engine reports through events, so a task starts and ends without the server.

The store is the cache, and the workers compute the clips, so a task has neither a cache policy nor retries.
"""

import logging
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from functools import partial
from typing import Any

from prefect import State, get_run_logger, task
from prefect.cache_policies import NO_CACHE
from prefect.exceptions import CancelledRun, FailedRun
from prefect.futures import PrefectFuture, wait
from prefect.states import Cancelled, Completed, Crashed, Failed

from flows import artifacts
from flows.logged_run import CACHED, LEFT_OUT, describe_interruption
from flows.progress_view import ProgressView
from flows.reporter import Reporter
from flows.scheduler import Scheduler, StageEnding
from pipeline.engine.targets import Target
from pipeline.engine.workers.dispatch import Observer
from pipeline.errors import InputError, Interrupted, one_line

MAX_TRACEBACKS = 20
"""A stage logs this many. All are in runs/."""
REPEATS = ("Task run failed with state", "Finished in state")


def _is_new(record: logging.LogRecord) -> bool:
    """Returns False for Prefect's copies of a result that the run has logged already."""
    is_traceback = record.exc_info and isinstance(record.exc_info[1], FailedRun | CancelledRun)
    is_own = getattr(record, "flow_name", "") in ("preprocess", "train", "evaluate", "run", "stage")
    return not (is_traceback or (is_own and record.getMessage().startswith(REPEATS)))


for name in ("prefect.flow_runs", "prefect.task_runs"):
    logging.getLogger(name).addFilter(_is_new)


@task(task_run_name="{target}", cache_policy=NO_CACHE, persist_result=False)
def stage(target: Target, work: Callable[[], State[Any]]) -> State[Any]:
    """A stage of a dataset, or the pull or the push of a synced run."""
    return work()


def named(target: Target) -> Any:
    """Prefect applies `task_run_name` only when a task starts."""
    return stage.with_options(name=str(target))


def run_stages(scheduler: Scheduler, reporter: Reporter, after: Sequence[object] = ()) -> list[PrefectFuture[Any]]:
    """Submits a task for each stage, and waits for all. Returns those that no other follows."""
    graph, futures = scheduler.graph(), dict[Target, PrefectFuture[Any]]()
    with scheduler.running():
        with scheduler.cancelling():
            for target, inputs in graph.items():
                run = partial(scheduler.run_stage, target)
                work = partial(show_stage, target, run, scheduler.observers[target], reporter)
                upstream = [futures[earlier] for earlier in inputs] or after
                futures[target] = named(target).submit(target, work, wait_for=upstream)
            wait([*futures.values()])
        wait([*futures.values()])  # a cancelled training saves its state
    return [futures[target] for target in graph.keys() - set().union(*graph.values())]


def show_stage(target: Target, run: Callable[[], StageEnding], observer: Observer, reporter: Reporter) -> State[Any]:
    """Runs a stage with its log, its progress and its artifacts. Returns its final state."""
    with reporter.following(target, ProgressView(target, observer).refresh):
        result, why, summary = ending = run()
    if ending.has_output:
        reporter.send(artifacts.show_results, target)
        name = CACHED if result == "unchanged" else "Completed"
        name = LEFT_OUT if result == "ran" and summary and (summary.left_out or summary.bad_footage) else name
        return Completed(name=name, message="; ".join(filter(None, [summary.counts() if summary else "", why])) or None)
    for outcome in [outcome for outcome in summary.failed if outcome.trace][:MAX_TRACEBACKS] if summary else ():
        get_run_logger().error(f"{outcome.name}: {outcome.trace}")
    return Failed(message=why) if result == "failed" else Cancelled(message=why or "Finished work is kept")


def final_state(scheduler: Scheduler) -> State[Any]:
    """Returns the state of a flow whose stages have ended."""
    failed = [f"{target}: {end.why}" for target, end in scheduler.endings().items() if end.result == "failed"]
    return Failed(message="\n".join(failed)) if failed else Completed(message=scheduler.summary())


def state_of_error(error: BaseException) -> State[Any]:
    if isinstance(error, KeyboardInterrupt | SystemExit):
        return Cancelled(message=f"{describe_interruption(error)}; finished work is kept")
    if isinstance(error, InputError):
        return (Cancelled if isinstance(error, Interrupted) else Failed)(message=str(error))
    return Crashed(message=one_line(error))


def capturing_errors(work: Callable[[], State[Any] | None], outcome: Future[None]) -> State[Any]:
    """Returns a state for Prefect's engine, and leaves any exception of `work` in `outcome`, for the caller."""
    try:
        state = work() or Completed()
    except BaseException as error:
        outcome.set_exception(error)
        return state_of_error(error)
    outcome.set_result(None)
    return state
