"""Plans a run, and runs its stages in the order that scheduler.py chooses.

A dry run finds the stages that are out of date. Workers compute their jobs, and DVC records each finished stage.
"""

import logging
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from functools import cached_property, partial
from pathlib import Path
from typing import TYPE_CHECKING

from flows.last_run import LastRun
from pipeline import paths
from pipeline.engine import main_scores, raw_scan, run_log, runner, versions
from pipeline.engine.cache import file_hashes, foreign_files, stage_outputs
from pipeline.engine.checks import preflight
from pipeline.engine.declaration import Stage
from pipeline.engine.dry_run import DryRun, StageForecast, causes, table
from pipeline.engine.runner import StageSummary
from pipeline.engine.stages import SCAN, STAGES, TRAININGS, require_stage
from pipeline.engine.targets import Target, with_upstream
from pipeline.engine.unused_stages import is_unused, skip_if_unused
from pipeline.engine.workers import pool
from pipeline.engine.workers.dispatch import Observer
from pipeline.errors import InputError, with_unit
from pipeline.io.store import Store
from pipeline.params.file import GPU_ENTRIES, Params, load
from pipeline.preprocessing import backends
from pipeline.preprocessing.clips import raw_files
from pipeline.project import add_dataset, demos, fine_tuning, machine, new_dataset, stage_files, typed_entries
from pipeline.project.create import create_if_missing
from pipeline.runtime import allocator, log, progress

if TYPE_CHECKING:
    from flows.dvc_records import Recorder


def add_missing(dataset: str, path: Path | None, *, quick: bool = False) -> None:
    """Adds a demo or an entry of the catalog to params.yaml, and creates the project for it if there is none."""
    if not paths.PARAMS.exists():
        examples = load(paths.release("params.yaml"))
        if dataset in {*demos.DEMOS, *examples.datasets(), *examples.catalog()}:  # others exist only in a project
            create_if_missing()
    typed_entries.register(dataset)
    if dataset in demos.DEMOS:
        return demos.add_missing(dataset)
    all_params = load(paths.PARAMS)
    is_new = dataset in all_params.catalog() and dataset not in all_params.datasets()
    if not (is_new or (quick and not all_params.is_quick(dataset))):
        return new_dataset.require_path(dataset, path)
    add_dataset.add_from_catalog(dataset, path, quick=quick)


def check_options(
    dataset: str, path: Path | None, recompute: str | None, *, dry: bool, trial: bool, sync: bool, quick: bool = False
) -> None:
    """Raises InputError if the options of a run, or the parameters of a deployment, do not go together."""
    if recompute:
        require_stage(recompute)
    if quick and dataset not in GPU_ENTRIES:
        raise InputError(f"--quick only works with {', '.join(GPU_ENTRIES)}: for others, give it to `vid2vid new`")
    if quick and (dry or trial or sync) and not load(paths.PARAMS).is_quick(dataset):
        raise InputError("--dry, --trial and --sync change no setting: first add the entry with `vid2vid new --quick`")
    if dry or trial:
        load(paths.PARAMS).require(dataset)
        if path:
            option = "--dry" if dry else "--trial"
            raise InputError(f"{option} changes no setting: leave out --path, or set datasets.{dataset}.source.path")
        if recompute and not dry:
            raise InputError("--trial recomputes its sample anyway: leave out --recompute")
        if sync:
            progress.notice("--dry and --trial pull nothing, so they show the state of this clone")
    elif sync and (recompute or path):
        raise InputError("--sync needs committed settings, but --recompute and --path change them: omit --sync")
    elif sync:
        typed = []
        with suppress(InputError):  # the pull may correct wrong settings
            typed = [*load(paths.PARAMS).incomplete()]
        if typed:
            raise InputError(f"--sync needs complete entries: run `vid2vid check {typed[0]}`, and commit what it adds")


@dataclass(frozen=True)
class PreparedRun:
    """A run that `prepare` has planned."""

    targets: list[Target]
    all_params: Params
    last_run: LastRun
    steps: list[StageForecast] = field(default_factory=list)
    """In an order in which they can run. Empty if nothing has changed since the same run."""

    @cached_property
    def _recorder(self) -> Recorder:
        with allocator.fast_imports():
            from flows.dvc_records import Recorder  # a run with nothing to do must not wait for DVC's import

        return Recorder()

    @contextmanager
    def running(self) -> Iterator[None]:
        """Starts the workers and DVC for the block, which calls `record_scans` and then `run_stage`.

        Raises InputError first if a stage that has work to do would stop.
        """
        with pool.keeping_workers():
            with _preflight_in_worker(self.steps, self.all_params):
                recorder = self._recorder
            try:
                yield
            finally:
                recorder.write()
                for dataset in {step.target.dataset for step in self.steps}:
                    main_scores.restore(dataset)

    def record_scans(self) -> None:
        """Records the lists of raw files, which the first stages read."""
        for dataset in sorted({step.target.dataset for step in self.steps}):
            self._recorder.record(Target(SCAN, dataset))

    def run_stage(self, step: StageForecast, observer: Observer) -> StageSummary | None:
        """Runs a stage and records it, unless it fails. Returns None if it is up to date, or not used."""
        target = step.target
        if target.is_frozen:
            log.say(f"{target} is frozen, so it stays as it is")
            return None
        if not step.is_outdated and self._recorder.is_recorded(target):
            return None
        try:
            with self._recorder.recording(target):
                if skip_if_unused(*target) or (step.is_kept and forecast(target).is_kept):
                    return None
                summary = run_and_report(target, observer, is_checked=True)
                if summary.failed:
                    raise _StageFailed
        except _StageFailed:
            return summary
        self._recorder.write()
        return summary


class _StageFailed(Exception):
    """Keeps a stage from being recorded."""


def run_and_report(target: Target, observer: Observer | None = None, *, is_checked: bool = False) -> StageSummary:
    """Runs a stage, and prints its summary and its errors. DVC's command and the scheduler hold its locks."""
    with log.in_stage(str(target)):
        if STAGES[target.stage].has_checkpoints:
            machine.warn_of_too_many_threads(load(paths.PARAMS).machine)
        try:
            summary = runner.run(*target, observer, is_checked=is_checked)
        finally:
            run_log.collect()
        log.say(summary)
        if not summary.failed and (page := paths.page(target.dataset, target.stage) / "index.html").is_file():
            log.say(f"open {page}")
        if summary.left_out:
            log.note(f"{target} has left out {with_unit(summary.left_out, 'clip')}", logging.WARNING)
        for outcome in summary.bad_footage:
            log.warn(f"left out: {outcome.problem}")
        if summary.failed:
            log.error(summary.errors())
    return summary


def prepare(targets: list[Target], *, allow_training: bool = True) -> PreparedRun:
    """Scans the raw files, and finds what is out of date."""
    all_params = load(paths.PARAMS)
    if targets[0].dataset in GPU_ENTRIES:
        add_dataset.warn_of_cpu(targets[0].dataset)
    stages = with_upstream(targets, all_params)
    datasets = sorted({stage.dataset for stage in stages})
    versions.require_updated(all_params, datasets)
    needs_tables = any(STAGES[target.stage].dvc_file != paths.DVC_YAML for target in targets)
    if needs_tables and not paths.TABLES_DVC_YAML.exists():
        stage_files.write(paths.TABLES_DVC_YAML)
    files = {dataset: raw_scan.list_raw_files(dataset) for dataset in datasets}
    last_run = LastRun(f"{targets[0]}+{len(targets) - 1}", datasets)
    if last_run.is_current():
        return PreparedRun(targets, all_params, last_run)

    log.say(f"Planning the run of {targets[0].dataset}")
    for dataset in datasets:
        foreign_files.require_none(dataset)
    with pool.warming_up(_never_run(stages, all_params), all_params.machine):
        for dataset in datasets:
            stage_outputs.adopt_outputs(dataset)
            file_hashes.write(dataset, all_params.entry(dataset))
            main_scores.restore(dataset)
        steps = DryRun(all_params, files).steps(stages)
        if any(step.problem for step in steps if step.is_outdated):
            require_runnable(steps, all_params)
        for step in steps:
            if step.target.stage == "clips" and step.rows == []:  # without jobs, it would get no preflight
                preflight.require(["clips"], step.target.dataset, all_params)
        if not allow_training:
            require_trained(steps)
        _suggest_fine_tuning(steps)
    for step in steps:
        if step.record:  # results from `dvc pull` have none yet
            step.record.save(STAGES[step.target.stage], step.target.dataset, Store(paths.store()))
    return PreparedRun(targets, all_params, last_run, steps)


def require_trained(steps: list[StageForecast]) -> None:
    """Raises InputError with the cause if a run of these steps would train a generator."""
    for step in steps:
        if step.target.stage in TRAININGS and step.missing:
            clips = next(other for other in steps if other.target == Target("clips", step.target.dataset))
            why = [*causes.changed_training_data(step.target, clips.rows or []), *step.causes]
            raise InputError(
                f"{step.target} needs training, but this run may not train: {'; '.join(dict.fromkeys(why))}. "
                "Train it first, or pull its model"
            )


def _suggest_fine_tuning(steps: list[StageForecast]) -> None:
    by_target = {step.target: step for step in steps}
    for step in (step for step in steps if step.target.stage == "train"):
        if text := fine_tuning.suggestion(step, by_target[Target("clips", step.target.dataset)]):
            log.say(text)


def _never_run(targets: list[Target], all_params: Params) -> list[Stage]:
    """Returns the stages that have no output yet, and so will have work to do."""
    return [
        STAGES[target.stage].for_application(all_params.entry(target.dataset).application)
        for target in targets
        if not (target.folder.exists() or is_unused(*target, all_params))
    ]


@contextmanager
def _preflight_in_worker(steps: list[StageForecast], all_params: Params) -> Iterator[None]:
    """Looks for missing weights, libraries and options during the block, and raises InputError after it.

    That imports backends, which the worker needs anyway, and the driver does not.
    """
    with_work = [step.target for step in steps if step.missing]
    stages = {dataset: {target.stage for target in with_work if target.dataset == dataset} for _, dataset in with_work}
    has_own_code = any(section.own_file for name in stages for section in backends.chosen(all_params.entry(name)))
    with pool.borrowed_worker(pool.visible_gpu(0, all_params.machine), (), is_reusable=not has_own_code) as worker:
        if with_work:
            log.say(f"Loading the libraries and weights for {with_unit(len(with_work), 'stage')}")
        check_stages = partial(preflight.check_stages, is_planned=True)
        checks = [worker.submit(check_stages, stages[name], name, all_params) for name in stages]
        yield
        for check in checks:
            check.result()


def require_runnable(steps: list[StageForecast], all_params: Params, *, allow_training: bool = True) -> None:
    """Raises InputError if one of the stages that are out of date would stop. It imports their backends."""
    outdated = [step for step in steps if step.is_used and step.is_outdated]
    if problem := next((step.problem for step in outdated if step.needs_footage), None):
        raise InputError(problem)
    for dataset in sorted({step.target.dataset for step in outdated}):
        stages = [step.target.stage for step in outdated if step.target.dataset == dataset]
        preflight.require(stages, dataset, all_params)
    if problem := next((step.problem for step in outdated if step.problem), None):
        raise InputError(problem)
    if not allow_training:
        require_trained(steps)


def dry_run(
    targets: list[Target], all_params: Params | None = None, *, count_clips: bool = False
) -> list[StageForecast]:
    """Returns the steps that `prepare` would find, by default with params.yaml. Changes no result and no setting."""
    all_params = all_params or load(paths.PARAMS)
    stages = with_upstream(targets, all_params)
    datasets = {stage.dataset for stage in stages}
    versions.require_updated(all_params, datasets)
    files = {dataset: raw_scan.list_raw_files(dataset, dry=True) for dataset in datasets}
    return DryRun(all_params, files, count_clips=count_clips).steps(stages)


def forecast(target: Target) -> StageForecast:
    """Returns what a run would do at this stage, with the raw files of the last scan."""
    try:
        all_params = load(paths.PARAMS)
        stages = with_upstream([target], all_params)
        files = {stage.dataset: raw_files.last_scan(stage.dataset) for stage in stages}
        return DryRun(all_params, files).steps(stages)[-1]
    except InputError as error:
        return StageForecast(target, rows=None, is_outdated=True, problem=str(error))


def show_dry_run(targets: list[Target], all_params: Params, *, allow_training: bool, suggests: bool = True) -> int:
    """Prints the steps, and returns how many would run. Raises InputError if the run would be refused."""
    steps = dry_run(targets, all_params, count_clips=True)
    table.show(steps, targets[0], all_params)
    if suggests:
        _suggest_fine_tuning(steps)
    for dataset in sorted({step.target.dataset for step in steps}):
        foreign_files.require_none(dataset, dry=True)
    require_runnable(steps, all_params, allow_training=allow_training)
    return sum(step.is_used and step.is_outdated for step in steps)
