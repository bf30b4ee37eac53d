"""Decides when each stage runs, for `vid2vid run` and the deployments alike.

A stage runs after the stages that it reads. A failure skips only the stages that depend on it.
"""

import traceback
from collections import Counter
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import nullcontext
from threading import Event, Lock
from typing import TYPE_CHECKING, Literal, NamedTuple

from flows import run_queue
from flows.driver import PreparedRun
from flows.stage_locks import FilesInUse
from pipeline.engine import final_messages
from pipeline.engine.cache import stage_outputs
from pipeline.engine.dry_run import StageForecast, table
from pipeline.engine.plan import uses_gpus
from pipeline.engine.runner import StageSummary
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target, with_upstream
from pipeline.engine.unused_stages import is_unused
from pipeline.errors import InputError, Interrupted, one_line, storage_problem, with_unit
from pipeline.runtime import log

if TYPE_CHECKING:
    from flows.run_display import RunDisplay

MAX_ERROR_LINES = 20


class StageEnding(NamedTuple):
    result: Literal["ran", "unchanged", "failed", "cancelled", "skipped"]
    clips: str = ""
    """How many were computed, reused and failed."""
    why: str = ""

    @property
    def has_output(self) -> bool:
        return self.result in ("ran", "unchanged")


class Scheduler:
    def __init__(self, prepared: PreparedRun, server: str = "", deployment: "RunDisplay | None" = None) -> None:
        """Prepares the stages. The Prefect `server` at this address shows them, within the run of a `deployment`."""
        self._prepared, self._params, self._server, self._deployment = prepared, prepared.all_params, server, deployment
        self._cancelled = deployment.cancelled if deployment else Event()
        self._endings = {step.target: StageEnding("cancelled") for step in prepared.steps}
        self._has_ended = {target: Event() for target in self._endings}
        self._gpus = Lock()  # stages on the GPUs take turns, because each fills all of them

    @property
    def has_succeeded(self) -> bool:
        return all(ending.has_output for ending in self._endings.values())

    def endings(self) -> dict[Target, StageEnding]:
        """Returns the result of each stage. Unused stages are left out, unless they have failed."""
        stages = with_upstream(self._prepared.targets, self._params)
        every = {stage: self._endings.get(stage, StageEnding("unchanged")) for stage in stages}
        return {key: end for key, end in every.items() if end.result == "failed" or not is_unused(*key, self._params)}

    def summary(self) -> str:
        results = Counter(ending.result for ending in self.endings().values())
        unchanged = f"{results['unchanged']} {'was' if results['unchanged'] == 1 else 'were'} up to date"
        others = (f"{results[result]} {result}" for result in ("failed", "cancelled", "skipped") if results[result])
        left_out = final_messages.describe_left_out(self._prepared.targets[0].dataset, self._params)
        return ", ".join([f"{with_unit(results['ran'], 'stage')} ran", unchanged, *others]) + left_out

    def show_table(self) -> None:
        """Prints how each stage has ended. Its errors have been printed already."""
        rows = [
            (key, end.result, end.why if end.result == "skipped" else end.clips) for key, end in self.endings().items()
        ]
        log.say("\n".join([*table.aligned(rows), self.summary()]))

    def run(self) -> None:
        """Runs the stages that are out of date. After an exception such as Ctrl-C, a training saves its state."""
        if not (steps := self._prepared.steps):
            return
        for line in filter(None, map(table.rerun_message, steps)):
            log.say(line)
        with self._prepared.running():
            run_queue.when_free(self._prepared.record_scans, self._deployment)
            if self._deployment or self._params.machine.device == "cuda":
                self._run_in_threads(steps)
            else:  # parallel stages would share the same cores, and mix their output
                for step in steps:
                    self._run_after_inputs(step)
        # The same run can end at once next time, unless somebody has deleted outputs meanwhile.
        if self.has_succeeded and all(stage_outputs.is_whole(STAGES[name], data) for name, data in self._endings):
            self._prepared.last_run.remember()

    def _run_in_threads(self, steps: list[StageForecast]) -> None:
        with ThreadPoolExecutor(len(steps)) as threads:
            try:
                for future in as_completed([threads.submit(self._run_after_inputs, step) for step in steps]):
                    future.result()
            except BaseException:
                self._cancelled.set()
                raise

    def _run_after_inputs(self, step: StageForecast) -> None:
        try:
            inputs = step.target.reads(self._params)
            for target in inputs:
                self._has_ended[target].wait()
            if missing := [target for target in inputs if not self._endings[target].has_output]:
                self._endings[step.target] = StageEnding("skipped", why=f"it needs {missing[0]}")
            else:
                self._endings[step.target] = self._run_when_free(step)
        except Exception as error:
            if isinstance(error, FilesInUse) and not self._deployment:
                raise  # if this run continued, it would lock stages that the other run needs
            if not (isinstance(error, Interrupted) or self._cancelled.is_set()):
                problem = str(error) if isinstance(error, InputError) else storage_problem(error)
                with log.in_stage(step.target.stage):  # so that the subflows of other stages do not show it
                    log.error(problem or traceback.format_exc())
                self._endings[step.target] = StageEnding("failed", why=problem or one_line(error))
        finally:
            self._has_ended[step.target].set()

    def _run_when_free(self, step: StageForecast) -> StageEnding:
        """Runs a stage once its GPUs and files are free. Its subflow starts only then."""
        stage, dataset = step.target
        needs_gpus = bool(step.missing) and uses_gpus(STAGES[stage], dataset, self._params)

        def attempt() -> StageSummary | None:
            if self._cancelled.is_set():
                raise Interrupted
            with run_queue.holding_gpus(self._params.machine) if needs_gpus and self._deployment else nullcontext():
                return self._prepared.run_stage(step, self._server, self._deployment, self._cancelled)

        with self._gpus if needs_gpus else nullcontext():
            summary = run_queue.when_free(attempt, self._deployment, step.target)
        if summary and summary.failed:
            return StageEnding("failed", summary.counts(), "\n".join(summary.errors().splitlines()[-MAX_ERROR_LINES:]))
        return StageEnding("ran" if summary else "unchanged", summary.counts() if summary else "", table.why(step))
