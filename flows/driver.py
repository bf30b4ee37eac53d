"""Prepares a run, for `vid2vid run` and the deployments alike.

DVC sees settings, raw files and manifests. Only the keys of results also show edited code, back-ends and weights.
So a dry run comes first, and DVC is forced to start each stage that it finds out of date.
"""

from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from flows import dvc_commands
from flows.last_run import LastRun
from pipeline import paths
from pipeline.engine import preflight, stage_outputs, store_admin
from pipeline.engine.dry_run import DryRun, Step, table
from pipeline.engine.stages import STAGES, Target, with_upstream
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


@dataclass(frozen=True)
class Run:
    targets: list[Target]
    all_params: Params
    last_run: LastRun
    steps: list[Step]
    """In an order in which they can run. Empty if nothing has changed since the same run."""

    def variables(self) -> dict[str, str]:
        """Returns environment variables for the stages."""
        return {preflight.TARGETS: " ".join(map(str, self.targets))}

    def repetitions(self) -> list[str]:
        """Returns a sentence with the cause for each stage that is computed again."""
        return [line for step in self.steps if (line := table.repetition(step, self.all_params))]

    @cached_property
    def forced(self) -> set[Target]:
        """Also has the stages whose inputs change. DVC would start these anyway, and now can in the same call."""
        changing = {step.target for step in self.steps if step.changes}
        with_new_inputs = (step for step in self.steps if changing.intersection(step.target.reads(self.all_params)))
        return {step.target for step in self.steps if step.is_outdated} | {step.target for step in with_new_inputs}

    @cached_property
    def unaffected(self) -> list[Target]:
        """The stages to which no forced one leads. One call of DVC checks them all, and updates dvc.lock."""
        stages = (step.target for step in self.steps)
        return [stage for stage in stages if self.forced.isdisjoint(with_upstream([stage], self.all_params))]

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
    datasets = sorted({stage.dataset for stage in stages})
    if any(STAGES[one.stage].dvc_file != paths.DVC_YAML for one in targets) and not paths.TABLES_DVC_YAML.exists():
        stage_files.write(paths.TABLES_DVC_YAML)
    files = {dataset: store_admin.list_raw_files(dataset) for dataset in datasets}
    last_run = LastRun("+".join(map(str, targets)), datasets)
    if last_run.is_current():
        return Run(targets, all_params, last_run, [])

    for dataset in datasets:
        stage_outputs.adopt_outputs(dataset)
    dvc_commands.allow_drives_without_locks()
    steps = DryRun(all_params, files).steps(stages)
    for step in steps:
        if step.record:  # results from `dvc pull` have none yet
            step.record.save(STAGES[step.target.stage], step.target.dataset, Store(paths.store()))
    return Run(targets, all_params, last_run, steps)


def dry_run(targets: list[Target], *, count_clips: bool = False) -> list[Step]:
    """Returns the steps that `prepare` would find. Changes no file of the project."""
    all_params = load(paths.PARAMS)
    stages = with_upstream(targets, all_params)
    datasets = {stage.dataset for stage in stages}
    files = {dataset: store_admin.list_raw_files(dataset, dry=True) for dataset in datasets}
    return DryRun(all_params, files, count_clips=count_clips).steps(stages)
