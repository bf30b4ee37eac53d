"""Makes `vid2vid run` and a stage of DVC a flow run. The server never changes their result, and hardly delays them."""

import logging
import signal
from collections.abc import Callable
from concurrent.futures import Future
from functools import partial
from typing import Any

from prefect import State, flow, get_run_logger, tags
from prefect.context import TagsContext
from prefect.exceptions import Abort, TerminationSignal
from prefect.settings import temporary_settings
from prefect.task_runners import ThreadPoolTaskRunner

from flows import connection, driver, environment, tasks
from flows.reporter import Reporter
from flows.scheduler import Scheduler, StageEnding
from pipeline.engine.targets import Target
from pipeline.engine.workers.dispatch import Observer
from pipeline.runtime import progress


def run_stages(scheduler: Scheduler) -> None:
    def work(reporter: Reporter) -> State[Any]:
        tasks.run_stages(scheduler, reporter)
        return tasks.final_state(scheduler)

    dataset = scheduler.prepared.targets[0].dataset
    if not _run_as_flow("run", f"run {dataset}", [f"dataset:{dataset}"], work, scheduler.threads):
        scheduler.run()


def run_stage(target: Target, own_tags: list[str]) -> StageEnding:
    """Runs the stage in a flow run, or without one if the server cannot start it."""
    observer, ending = Observer(), Future[StageEnding]()

    def run() -> StageEnding:
        ending.set_result(StageEnding.of(driver.run_and_report(target, observer)))
        return ending.result()

    if not _run_as_flow("stage", str(target), own_tags, partial(tasks.show_stage, target, run, observer)):
        run()
    return ending.result()


def _run_as_flow(
    name: str, title: str, own_tags: list[str], work: Callable[[Reporter], State[Any]], threads: int = 1
) -> bool:
    """Calls `work` in a flow run, and raises its exceptions. Returns False if the server could not start the run."""
    on_sigterm, outcome = signal.getsignal(signal.SIGTERM), Future[None]()
    runner: Any = ThreadPoolTaskRunner(threads)

    @flow(name=name, flow_run_name=title, task_runner=runner, persist_result=False)
    def command() -> State[Any]:
        signal.signal(signal.SIGTERM, on_sigterm)
        # A task with tags would ask the server for their concurrency limits.
        with TagsContext(), Reporter().reporting() as reporter:
            state = tasks.capturing_errors(lambda: work(reporter), outcome)
            if outcome.exception() and not state.is_cancelled():  # the command logs it only after the flow run
                get_run_logger().error(state.message)
            return state

    connection.silence("prefect")  # the command prints all that matters
    if not (problem := connection.check()):
        try:
            with temporary_settings(connection.IMPATIENT | {"client.max_retries": 1}), tags(environment.TAG, *own_tags):
                command(return_state=True)
        except (Exception, Abort) as error:
            cause: BaseException | None = error
            while isinstance(cause, Exception):
                cause = cause.__context__
            if isinstance(cause, KeyboardInterrupt | SystemExit | TerminationSignal):  # Prefect has failed to report it
                raise cause from None
            problem = connection.describe_error(error)
    if problem and not (outcome.done() and outcome.exception()):
        progress.notice(f"{problem}: {title} continues", logging.WARNING)
    if outcome.done():
        outcome.result()
    return outcome.done()
