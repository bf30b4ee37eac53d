"""Decides when each stage runs, with and without Prefect.

A stage runs after the stages that it reads. A failure skips only the stages that depend on it.
"""

import traceback
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, nullcontext
from threading import Event, Lock
from typing import Literal, NamedTuple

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
from pipeline.engine.workers.dispatch import Observer
from pipeline.errors import InputError, Interrupted, one_line, storage_problem, with_unit
from pipeline.runtime import log
from pipeline.runtime.text import aligned

MAX_ERROR_LINES = 20


class StageEnding(NamedTuple):
    result: Literal["ran", "unchanged", "failed", "cancelled", "skipped"]
    why: str = ""
    summary: StageSummary | None = None

    @classmethod
    def of(cls, summary: StageSummary | None, why: str = "") -> StageEnding:
        if summary and summary.failed:
            return cls("failed", "\n".join(summary.errors().splitlines()[-MAX_ERROR_LINES:]), summary)
        return cls("ran" if summary and (summary.computed or summary.bad_footage) else "unchanged", why, summary)

    @property
    def has_output(self) -> bool:
        return self.result in ("ran", "unchanged")


class Scheduler:
    def __init__(self, prepared: PreparedRun, on_wait: run_queue.OnWait | None = None) -> None:
        """With `on_wait`, as in a deployment, stages wait for the GPUs and the files that other runs use."""
        self.prepared, self._params, self._on_wait = prepared, prepared.all_params, on_wait
        self._stages = with_upstream(prepared.targets, self._params)
        self._steps = {step.target: step for step in prepared.steps}
        self._endings = {target: StageEnding("unchanged") for target in self._stages if target not in self._steps}
        self._locks = {target: Lock() for target in self._stages}
        self._gpus = Lock()  # stages on the GPUs take turns, because each fills all of them
        self._cancelled, self._causes = Event(), list[BaseException]()
        self.observers = {target: Observer(self._cancelled) for target in self._stages}
        # On a CPU, the stages of a command would share the same cores, and mix their output.
        self.threads = len(self._stages) if on_wait or self._params.machine.device == "cuda" else 1

    def graph(self) -> dict[Target, set[Target]]:
        """Returns the stages that are used, in an order in which they can run, each with those directly before it."""
        used = [target for target in self._stages if not is_unused(*target, self._params)]
        before = {target: {*with_upstream([target], self._params)}.intersection(used) - {target} for target in used}
        return {target: before[target].difference(*(before[earlier] for earlier in before[target])) for target in used}

    @property
    def has_succeeded(self) -> bool:
        return all(ending.has_output for ending in self._endings.values())

    def endings(self) -> dict[Target, StageEnding]:
        """Returns the result of each stage. Unused stages are left out, unless they have failed."""
        every = {target: self._endings[target] for target in self._stages}
        return {key: end for key, end in every.items() if end.result == "failed" or not is_unused(*key, self._params)}

    def summary(self) -> str:
        results = Counter(ending.result for ending in self.endings().values())
        unchanged = f"{results['unchanged']} {'was' if results['unchanged'] == 1 else 'were'} up to date"
        others = (f"{results[result]} {result}" for result in ("failed", "cancelled", "skipped") if results[result])
        left_out = final_messages.describe_left_out(self.prepared.targets[0].dataset, self._params)
        return ", ".join([f"{with_unit(results['ran'], 'stage')} ran", unchanged, *others]) + left_out

    def show_result(self) -> None:
        """Prints the scores and the page or, after a failure, how each stage has ended."""
        if self.has_succeeded:
            return final_messages.show_result(self.prepared.targets, self._params)
        rows = [
            (str(key), end.result, end.summary.counts() if end.summary else end.why * (end.result == "skipped"))
            for key, end in self.endings().items()
        ]
        log.say("\n".join([*aligned(rows), self.summary()]))

    def run(self) -> None:
        """Runs the stages without Prefect."""
        with self.running(), ThreadPoolExecutor(self.threads) as threads, self.cancelling():
            list((threads.map if self.threads > 1 else map)(self.run_stage, self._stages))

    @contextmanager
    def running(self) -> Iterator[None]:
        """Starts the workers for the block, which calls `run_stage` in threads. Raises what has cancelled the run."""
        if not self._steps:
            yield
            return
        for line in filter(None, map(table.rerun_message, self._steps.values())):
            log.say(line)
        with self.prepared.running():
            run_queue.when_free(self.prepared.record_scans, self._on_wait)
            yield
            for target in self._stages:  # DVC also records the unused stages
                self.run_stage(target)
        if self._causes:
            raise self._causes[0]
        # The same run can end at once next time, unless somebody has deleted outputs meanwhile.
        if self.has_succeeded and all(stage_outputs.is_whole(STAGES[name], data) for name, data in self._steps):
            self.prepared.last_run.remember()

    @contextmanager
    def cancelling(self) -> Iterator[None]:
        """After an exception such as Ctrl-C, no stage starts, and a training saves its state."""
        try:
            yield
        except BaseException as cause:
            self._causes.append(cause)
            self._cancelled.set()

    def run_stage(self, target: Target) -> StageEnding:
        """Runs a stage once, after its inputs. Further calls wait for its end."""
        with self._locks[target]:
            if target not in self._endings:
                self._endings[target] = StageEnding("cancelled")
                with self.cancelling():
                    self._endings[target] = self._run_after_inputs(self._steps[target])
        return self._endings[target]

    def _run_after_inputs(self, step: StageForecast) -> StageEnding:
        if missing := [target for target in step.target.reads(self._params) if not self.run_stage(target).has_output]:
            return StageEnding("skipped", f"it needs {missing[0]}")
        try:
            return StageEnding.of(self._run_when_free(step), table.why(step) if step.record else step.remark)
        except Exception as error:
            if isinstance(error, FilesInUse | Interrupted) or self._cancelled.is_set():
                raise  # if this run continued, it would lock stages that the other run needs
            problem = str(error) if isinstance(error, InputError) else storage_problem(error)
            with log.in_stage(str(step.target)):
                log.error(problem or traceback.format_exc())
            return StageEnding("failed", problem or one_line(error))

    def _run_when_free(self, step: StageForecast) -> StageSummary | None:
        stage, dataset = step.target
        needs_gpus = bool(step.missing) and uses_gpus(STAGES[stage], dataset, self._params)

        def attempt() -> StageSummary | None:
            if self._cancelled.is_set():
                raise Interrupted
            with run_queue.holding_gpus(self._params.machine) if needs_gpus and self._on_wait else nullcontext():
                return self.prepared.run_stage(step, self.observers[step.target])

        with log.in_stage(str(step.target)):
            if needs_gpus and self._gpus.locked():
                log.note(f"{step.target} is waiting for another stage on the GPUs")
            with self._gpus if needs_gpus else nullcontext():
                return run_queue.when_free(attempt, self._on_wait)
