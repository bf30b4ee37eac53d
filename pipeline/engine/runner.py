"""Runs a stage for a dataset: computes the jobs that are not in the store, and links all results to the output."""

import shutil
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path
from tempfile import TemporaryDirectory

from pipeline import paths
from pipeline.engine import run_log
from pipeline.engine.cache import foreign_files
from pipeline.engine.cache.publish import AllLeftOut, publish
from pipeline.engine.cache.records import RunRecord
from pipeline.engine.cache.stage_outputs import require_complete
from pipeline.engine.checks import kept_models, preflight, raw_changes, sequence_checks
from pipeline.engine.dry_run import causes
from pipeline.engine.plan import Job, StagePlan, plan
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target
from pipeline.engine.unused_stages import is_unused, skip_if_unused
from pipeline.engine.workers import dispatch
from pipeline.engine.workers.dispatch import Observer
from pipeline.engine.workers.subjobs import with_subjobs
from pipeline.engine.workers.worker import Outcome, call
from pipeline.errors import InputError, format_names, one_line, storage_problem, with_unit
from pipeline.io import manifest
from pipeline.io.store import ALL_RESULTS, InUse, Store
from pipeline.params.file import load
from pipeline.preprocessing.clips import clip_table
from pipeline.runtime import log, source_code
from pipeline.runtime.progress import notice_all, waiting


@dataclass(frozen=True)
class StageSummary:
    """What a run of one stage has done."""

    stage: str
    dataset: str
    computed: int
    reused: int
    """The numbers of jobs that were computed, and of those whose results were in the store."""
    failed: list[Outcome]
    seconds: float
    left_out: int = 0
    """The number of clips that could not be used."""
    bad_footage: tuple[Outcome, ...] = ()
    """The videos or sequences that were left out."""
    advice: str = ""

    def counts(self) -> str:
        counts = f"{self.computed} computed, {self.reused} reused, {len(self.failed)} failed in {self.seconds:.1f} s"
        numbers = {"sequence": len(self.bad_footage), "clip": self.left_out}
        left_out = " and ".join(with_unit(number, unit) for unit, number in numbers.items() if number)
        if not left_out:
            return counts
        return f"{counts}; {left_out} left out, see {paths.left_out(paths.stage(self.dataset, self.stage))}"

    def errors(self) -> str:
        return "\n".join([*map(str, self.failed), self.advice]).strip()

    def __str__(self) -> str:
        return f"{self.stage}@{self.dataset}: {self.counts()}"


def run(stage_name: str, dataset: str, observer: Observer | None = None, *, is_checked: bool = False) -> StageSummary:
    """Computes a stage and creates its output folder.

    If a job fails, the old output stays, and the other results stay in the store.
    Raises InputError if the stage cannot run, or if its settings or inputs have changed while it ran.
    `is_checked`: the driver has looked for missing weights and libraries already.
    """
    if skip_if_unused(stage_name, dataset):
        return StageSummary(stage_name, dataset, 0, 0, [], 0.0)
    target, store = Target(stage_name, dataset), Store(paths.store())
    with _locking_output(str(target), target.folder, store):
        start = time.monotonic()
        with waiting(f"{target}: checking the cache, the libraries and the weights"):
            planned, missing = _plan_and_check(target, store, is_checked=is_checked)
        run_log.begin(f"{target}: {len(missing)} of {len(planned.jobs)} to compute")
        if missing and not is_checked:  # the driver has told the causes already
            _log_causes(planned, target)
        unfinished = store.project / "planned" / str(target)
        outcomes = []
        store.claim(planned.chosen.values())
        if missing:
            manifest.write(unfinished, planned.results)  # if the stage fails, `store prune` must keep what is finished
            outcomes = _compute(planned, missing, observer or Observer())
        num_jobs, computed = len(planned.jobs), sum(outcome.state == "computed" for outcome in outcomes)
        failed = [outcome for outcome in outcomes if outcome.state == "failed"]
        reused = num_jobs - computed - len(failed)
        bad = tuple(outcome for outcome in failed if outcome.is_bad_footage)
        may_go_on = len(bad) == len(failed) and planned.keys.entry.clips.may_leave_out(len(bad), num_jobs)
        if failed and not may_go_on:
            advice = sequence_checks.advice_to_leave_out(len(bad), num_jobs, dataset, planned.keys.all_params)
            return StageSummary(*target, computed, reused, failed, time.monotonic() - start, advice=advice)
        _require_same_code(planned)
        with waiting(f"{target}: linking the results into {target.folder}"):
            left_out = _publish(_plan_again(planned) if missing else planned, target, bad)
        shutil.rmtree(unfinished, ignore_errors=True)
        return StageSummary(*target, computed, reused, [], time.monotonic() - start, left_out, bad)


def _plan_and_check(target: Target, store: Store, *, is_checked: bool) -> tuple[StagePlan, list[Job]]:
    """Returns the plan, and its jobs without a result. Only these need footage and libraries."""
    stage, all_params = STAGES[target.stage], load(paths.PARAMS)

    def check() -> None:
        if not is_checked:
            preflight.check(stage, target.dataset, all_params, None)

    try:
        planned = plan(stage, target.dataset, all_params, store)
    except InputError:
        check()  # it has the better message
        raise
    missing = [job for job in planned.jobs if not job.is_stored()]
    if refusal := kept_models.refusal(planned, [job.name for job in missing]):
        raise InputError(refusal)
    if missing or not planned.jobs:
        check()
        planned.kind.check_before_computing()
    if problems := [job.record.problem for job in missing if job.record and job.record.problem]:
        raise InputError(problems[0])
    notice_all(planned.kind.warnings())
    return planned, missing


def _log_causes(planned: StagePlan, target: Target) -> None:
    last = RunRecord.last(planned.keys.stage, target.dataset, planned.keys.store)
    if last and (changes := causes.list_changes(planned, last, RunRecord.from_plan(planned))):
        log.note(f"{target} runs again, because {format_names(changes)}")


def _compute(planned: StagePlan, missing: list[Job], observer: Observer) -> list[Outcome]:
    keys = planned.keys
    stage, target = keys.stage, Target(keys.stage.name, keys.dataset)
    require_complete([*stage.reads(), *stage.models(keys.entry)], keys.dataset)
    # The longest clips start first, so that the workers end at about the same time.
    lengths = {row["clip"]: row["num_frames"] for row in planned.kind.clips}
    jobs = [with_subjobs(job, keys.dataset) for job in sorted(missing, key=lambda job: -lengths.get(job.name, 0))]
    outcomes, reused = [], len(planned.jobs) - len(jobs)
    with raw_changes.require_unchanged(jobs, keys.dataset, keys.entry.source):
        # extra maps take turns, because their backends may need other devices
        for extra_map, map_jobs in groupby(jobs, lambda job: job.arguments.get("name", "")):
            title = f"{target} {extra_map}".strip()
            outcomes += dispatch.compute(title, [*map_jobs], keys.all_params.machine, observer, reused, target.folder)
    for outcome in outcomes:
        if outcome.is_bad_footage:  # its other parts would count as unfinished work for ever
            shutil.rmtree(keys.store.work_path(planned.chosen[outcome.name]), ignore_errors=True)
    return outcomes


def _require_same_code(planned: StagePlan) -> None:
    """Raises InputError if DVC would record other code than the keys were made from."""
    keys = planned.keys
    modules = {module for own in (keys, *keys.map_keys.values()) for module in own.code}
    if edited := source_code.edited_since_read(sorted(modules)):
        raise _not_recorded_error(planned, f"the code of {format_names(edited)} was edited")


def _not_recorded_error(planned: StagePlan, change: str) -> InputError:
    return InputError(
        f"{planned.keys.stage.name}@{planned.keys.dataset} is not recorded, because of a change while it ran: "
        f"{change}; its result is cached, so run again"
    )


def _plan_again(begun: StagePlan) -> StagePlan:
    """Plans with the present settings and inputs. Raises InputError if these ask for other results.

    DVC reads both after the stage, and would record them for results that were made with the earlier ones.
    """
    stage, dataset = begun.keys.stage, begun.keys.dataset
    try:
        all_params = load(paths.PARAMS)
        if is_unused(stage.name, dataset, all_params):
            raise InputError(f"{dataset} no longer uses it")
        now = plan(stage, dataset, all_params, begun.keys.store)
        if now.results == begun.results:
            return now
        reasons = causes.list_changes(now, RunRecord.from_plan(begun), RunRecord.from_plan(now))
        change = format_names(reasons) or "its inputs or its version are different"
    except InputError as error:
        change = one_line(error)
    raise _not_recorded_error(begun, change)


def _publish(planned: StagePlan, target: Target, bad_footage: tuple[Outcome, ...]) -> int:
    """Makes the output folder and its record. Returns the number of clips that could not be used."""
    try:
        left_out = publish(planned, foreign_files.replacing_output(target), bad_footage)
    except AllLeftOut as error:
        table = paths.RUNS / f"{target.stage}-{target.dataset}.left_out.csv"
        manifest.write_table(table, error.rows, list(error.rows[0]))
        raise InputError(f"{error}; {table} lists them") from None
    RunRecord.from_plan(planned).save(planned.keys.stage, target.dataset, planned.keys.store)
    if planned.keys.stage.per == "sequence":
        clip_table.write(target.dataset)
    return left_out


@contextmanager
def _locking_output(name: str, folder: Path, store: Store) -> Iterator[None]:
    """Waits until no other run writes to the folder. Turns errors of the disk into messages."""
    try:
        with store.locked(ALL_RESULTS, shared=True), store.locked(str(folder.resolve())):
            yield
    except InUse as error:
        raise InputError(f"{error}: wait for that run to end, or cancel it") from None
    except OSError as error:
        if problem := storage_problem(error):
            raise InputError(f"{name}: {problem}") from None
        raise


def take_part(stage_name: str, dataset: str) -> None:
    """Trains together with the first process of torchrun, which calls `run` and saves the result."""
    store = Store(paths.store())
    for job in plan(STAGES[stage_name], dataset, load(paths.PARAMS), store).jobs:
        if not job.is_stored():
            with TemporaryDirectory() as out:
                call(job, Path(out))
