"""Prepares a run, for `vid2vid run` and the deployments alike.

DVC sees settings, raw files and manifests. Only the keys of results also show edited code, back-ends and weights.
So a dry run comes first, and DVC is forced to start each stage that it finds out of date.
"""

from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path

from flows import dvc_commands
from flows.last_run import LastRun
from pipeline import paths
from pipeline.engine import preflight, stage_outputs, store_admin
from pipeline.engine.dry_run import DryRun, Step, table
from pipeline.engine.stages import STAGES, Target, with_upstream
from pipeline.errors import InputError
from pipeline.io.store import Store
from pipeline.params.file import Params, load
from pipeline.project import demos, new_dataset, stage_files
from pipeline.project.create import create_if_missing


def add_missing(dataset: str, path: Path | None) -> None:
    """Adds a demo or an entry of the catalog to params.yaml, and creates the project for it if there is none."""
    if not paths.PARAMS.exists():
        examples = load(paths.release("params.yaml"))
        if dataset in {*demos.DEMOS, *examples.datasets(), *examples.catalog()}:  # others exist only in a project
            create_if_missing()
    if dataset in demos.DEMOS:
        demos.add_missing(dataset)
    else:
        new_dataset.add_missing(dataset, path)


def require_added(dataset: str, path: Path | None, option: str) -> None:
    """Raises InputError if the data set or its path would have to be added, which this option does not do."""
    load(paths.PARAMS).require(dataset)
    if path:
        raise InputError(f"{option} changes no setting: leave out --path, or set datasets.{dataset}.source.path")


@dataclass(frozen=True)
class Run:
    targets: list[Target]
    all_params: Params
    last_run: LastRun
    steps: list[Step] = field(default_factory=list)
    """In an order in which they can run. Empty if nothing has changed since the same run."""
    outdated: dict[Target, int | None] = field(default_factory=dict)
    """The stages that are out of date, with the time at which their output was written."""

    def variables(self) -> dict[str, str]:
        """Returns environment variables for the stages."""
        return {preflight.TARGETS: " ".join(map(str, self.targets))}

    def repetitions(self) -> list[str]:
        """Returns a sentence with the cause for each stage that is computed again."""
        return [line for step in self.steps if (line := table.repetition(step))]

    def must_force(self, stage: Target) -> bool:
        """Returns whether the stage still has the output that is out of date. Another run may have replaced it.

        DVC notices by itself if an output is missing.
        """
        return stage in self.outdated and _written(stage) is not None and _written(stage) == self.outdated[stage]

    @cached_property
    def starting(self) -> set[Target]:
        """The stages that will be started: those that are out of date, and those whose inputs change."""
        changing = {step.target for step in self.steps if step.changes}
        with_new_inputs = (step for step in self.steps if changing.intersection(step.target.reads(self.all_params)))
        return {*self.outdated, *(step.target for step in with_new_inputs)}

    @cached_property
    def unaffected(self) -> list[Target]:
        """The stages to which none of these leads. One call of DVC checks them all, and updates dvc.lock."""
        stages = (step.target for step in self.steps)
        return [stage for stage in stages if self.starting.isdisjoint(with_upstream([stage], self.all_params))]

    @property
    def affected(self) -> list[Target]:
        """All others."""
        return [step.target for step in self.steps if step.target not in self.unaffected]

    def succeeded(self) -> None:
        """Lets the same run skip DVC next time, unless somebody has deleted outputs meanwhile."""
        if all(stage_outputs.is_whole(STAGES[step.target.stage], step.target.dataset) for step in self.steps):
            self.last_run.remember()


def prepare(targets: list[Target]) -> Run:
    """Scans the raw files, and finds what is out of date."""
    all_params = load(paths.PARAMS)
    stages = with_upstream(targets, all_params)
    preflight.require_in_project([stage.stage for stage in stages])
    datasets = sorted({stage.dataset for stage in stages})
    if any(STAGES[one.stage].dvc_file != paths.DVC_YAML for one in targets) and not paths.TABLES_DVC_YAML.exists():
        stage_files.write(paths.TABLES_DVC_YAML)
    files = {dataset: store_admin.list_raw_files(dataset) for dataset in datasets}
    last_run = LastRun("+".join(map(str, targets)), datasets)
    if last_run.is_current():
        return Run(targets, all_params, last_run)

    for dataset in datasets:
        stage_outputs.adopt_outputs(dataset)
    dvc_commands.allow_drives_without_locks()
    steps = DryRun(all_params, files).steps(stages)
    if any(step.problem for step in steps if step.is_outdated):  # before DVC removes an output
        require_runnable(steps, all_params)
    for step in steps:
        if step.record:  # results from `dvc pull` have none yet
            step.record.save(STAGES[step.target.stage], step.target.dataset, Store(paths.store()))
    outdated = {step.target: _written(step.target) for step in steps if step.is_outdated}
    return Run(targets, all_params, last_run, steps, outdated)


def _written(stage: Target) -> int | None:
    with suppress(FileNotFoundError):
        return paths.manifest(stage.folder).stat().st_mtime_ns
    return None


def require_runnable(steps: list[Step], all_params: Params) -> None:
    """Raises InputError if one of the stages that are out of date would stop. It imports their back-ends."""
    outdated = [step for step in steps if step.is_used and step.is_outdated]
    for dataset in sorted({step.target.dataset for step in outdated}):
        stages = [step.target.stage for step in outdated if step.target.dataset == dataset]
        preflight.require(stages, dataset, all_params)
    if problem := next((step.problem for step in outdated if step.problem), None):
        raise InputError(problem)


def dry_run(targets: list[Target], *, count_clips: bool = False) -> list[Step]:
    """Returns the steps that `prepare` would find. Changes no result and no setting."""
    all_params = load(paths.PARAMS)
    stages = with_upstream(targets, all_params)
    datasets = {stage.dataset for stage in stages}
    files = {dataset: store_admin.list_raw_files(dataset, dry=True) for dataset in datasets}
    return DryRun(all_params, files, count_clips=count_clips).steps(stages)
