"""Plans one stage after the other, each from the manifests that the earlier ones would write.

The key of a result follows from the keys of its inputs. So all stages can be planned before the first one runs.
"""

from dataclasses import dataclass, field, replace
from pathlib import Path

from pipeline import applications, paths
from pipeline.engine import absent_footage
from pipeline.engine.cache import adopted, file_hashes, stage_outputs
from pipeline.engine.cache.keys import StageKeys
from pipeline.engine.cache.records import RunRecord
from pipeline.engine.cache.training_keys import keys_for
from pipeline.engine.checks import kept_models
from pipeline.engine.dry_run import causes, placeholders
from pipeline.engine.job_interface import Inputs, Upstream
from pipeline.engine.plan import StagePlan
from pipeline.engine.sequence_jobs import SequenceJobs
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target, input_folders
from pipeline.engine.unused_stages import is_unused
from pipeline.errors import InputError
from pipeline.io import dvc_lock
from pipeline.io.manifest import Row
from pipeline.io.store import Store
from pipeline.params import yaml_file
from pipeline.params.file import Params
from pipeline.preprocessing.clips import raw_files


@dataclass(frozen=True)
class StageForecast:
    """What a run would do at one stage."""

    target: Target
    rows: list[Row] | None
    """The manifest after the run. None if that cannot be known."""
    is_outdated: bool = False
    """Whether the output has other results than it should, or has lost a file."""
    changes: bool = False
    """Whether the manifest changes."""
    is_used: bool = True
    missing: dict[str, Inputs] = field(default_factory=dict)
    """The jobs to compute, by their names."""
    is_guess: bool = False
    """Whether these depend on placeholders."""
    is_doubtful: bool = False
    """Whether the real clips may turn out to have these results already."""
    causes: list[str] = field(default_factory=list)
    remark: str = ""
    problem: str = ""
    """Why the stage cannot be planned, or cannot run."""
    is_kept: bool = False
    """Whether it lacks its weights or footage, but has an output for the present settings and inputs."""
    needs_footage: bool = False
    """Whether the problem is that the footage is absent."""
    keys: StageKeys | None = None
    record: RunRecord | None = None
    """Of the present output. None if the stage has never finished."""


@dataclass(frozen=True)
class _StoreAfterScan(Store):
    """The store as it is after a scan has added the results from `dvc pull`."""

    known: dict[str, bool] = field(default_factory=dict)

    def has(self, key: str) -> bool:
        if key not in self.known:
            self.known[key] = super().has(key)
        return self.known[key]


class DryRun:
    """Plans the stages without computing them, and compares each plan with the present output."""

    def __init__(self, all_params: Params, files: dict[str, list[Row]], *, count_clips: bool = False) -> None:
        """Prepares a dry run.

        `files`: the raw files of each dataset, as a scan finds them.

        With `count_clips`, there are as many placeholders as there can be clips. That opens each video that is not cut.
        """
        self._params = all_params
        self._hashes = {dataset: raw_files.raw_and_label_hashes(rows) for dataset, rows in files.items()}
        self._without_footage = {name for name in files if absent_footage.is_absent(name, all_params.entry(name))}
        self._count_clips = count_clips
        self._store = _StoreAfterScan(paths.store())
        self._steps: dict[Path, StageForecast] = {}
        """By the output folder."""

    def steps(self, targets: list[Target]) -> list[StageForecast]:
        """Returns a forecast for each target. `targets` must be in topological order."""
        for target in targets:
            stage, entry = STAGES[target.stage], self._params.entry(target.dataset)
            lacks_footage = target.dataset in self._without_footage and absent_footage.is_read_by(stage, entry)
            forecast = self._forecast_without_footage if lacks_footage else self._forecast_stage
            self._steps[target.folder] = _forecast_frozen(target) if target.is_frozen else forecast(target)
        return list(self._steps.values())

    def _forecast_without_footage(self, target: Target) -> StageForecast:
        """Keeps the output of a stage that reads the footage, or refuses it if it has to read that again."""
        stage, before = STAGES[target.stage], stage_outputs.read_rows(target.folder)
        if stage.per != "sequence":  # the keys of clips depend on what the files contain
            step = self._forecast_stage(target)
            reads_footage = any("given" in inputs or stage.per != "map" for inputs in step.missing.values())
            if not (step.problem or reads_footage):
                return step
        changing = [name for name, step in self._upstream_forecasts(target).items() if step.changes]
        if changes := self._changes_since_recorded(target) + causes.new_results(changing):
            problem = absent_footage.refusal(*target, self._params.entry(target.dataset), changes)
            return StageForecast(
                target, rows=None, is_outdated=True, changes=True, causes=changes, problem=problem, needs_footage=True
            )
        return StageForecast(target, before, is_kept=True)

    def _forecast_stage(self, target: Target) -> StageForecast:
        stage, before = STAGES[target.stage], stage_outputs.read_rows(target.folder)
        if is_unused(*target, self._params):
            return StageForecast(target, rows=[], is_outdated=before != [], changes=before != [], is_used=False)
        unknown = StageForecast(target, rows=None, is_outdated=True, changes=True)
        earlier = self._upstream_forecasts(target)
        if awaited := [name for name, step in earlier.items() if step.rows is None]:
            return replace(unknown, causes=[f"it waits for {awaited[0]}"])
        pulled = stage_outputs.pulled_results(stage, target.dataset, self._store)
        self._store.known.update(dict.fromkeys(pulled, True))
        try:
            keys = keys_for(stage, target.dataset, self._params, self._store)
        except InputError as error:  # results from `dvc pull` are of use without the weights that have made them
            if any(step.changes for step in earlier.values()) or self._changes_since_recorded(target):
                return replace(unknown, problem=str(error))
            return StageForecast(target, before, problem=str(error), is_kept=True)
        folders = {name: step.target.folder for name, step in earlier.items()}
        manifests = {name: step.rows or [] for name, step in earlier.items()}
        try:
            plan = StagePlan(keys, Upstream(folders, manifests, *self._hashes[target.dataset]))
            return self._compare_with_output(target, plan, before)
        except InputError as error:
            return replace(unknown, problem=str(error))

    def _upstream_forecasts(self, target: Target) -> dict[str, StageForecast]:
        folders = input_folders(STAGES[target.stage], target.dataset, self._params)
        return {name: self._steps[folder] for name, folder in folders.items()}

    def _clips_forecast(self, dataset: str) -> StageForecast:
        return self._steps[paths.stage(dataset, "clips")]

    def _changes_since_recorded(self, target: Target) -> list[str]:
        """Compares the output, the settings and the inputs with dvc.lock, and returns what has changed."""
        stage, dataset = STAGES[target.stage], target.dataset
        locked, last = stage_outputs.lock_entry(stage, dataset), RunRecord.last(stage, dataset, self._store)
        if stage_outputs.read_rows(target.folder) is None:
            return [causes.NOT_PULLED]
        if not (locked and last):
            return ["dvc.lock has no record of it"]
        if changes := causes.changed_settings(stage, self._params.entry(dataset), last):
            return changes
        if not stage_outputs.is_whole(stage, dataset):
            return [causes.LOST]
        locked_values, hashes = locked.get("params", {}), paths.file_hashes(dataset)
        is_adopted = any(row.key and row.stored_key in last.keys for row in adopted.read(dataset))
        if (version := last.versions.get("stage", 1)) != stage.version and not (is_adopted and stage.per == "sequence"):
            return [f"its version is {stage.version} (was {version})"]
        recorded = locked_values.get(hashes.as_posix())  # a colleague may have committed other weights
        if (
            recorded
            and hashes.is_file()
            and not file_hashes.has_same_files(recorded, yaml_file.read(hashes), stage.name)
        ):
            return [f"{hashes} has changed"]
        reads_table = paths.files_table(dataset) in dvc_lock.input_hashes(locked)  # a dry run does not write it
        has_new_scan = raw_files.raw_and_label_hashes(raw_files.last_scan(dataset)) != self._hashes[dataset]
        if dvc_lock.has_other_inputs(locked) or (reads_table and has_new_scan):
            return ["its inputs are not those in dvc.lock"]
        return []

    def _future_manifest(self, plan: StagePlan) -> list[Row]:
        """Returns the manifest after the run."""
        if isinstance(plan.kind, SequenceJobs):
            return placeholders.clips(plan.kind, plan.results, self._store, count_clips=self._count_clips)
        return plan.kind.rows(plan.results, self._store)

    def _compare_with_output(self, target: Target, plan: StagePlan, before: list[Row] | None) -> StageForecast:
        """Compares the plan with the output, whose manifest is `before`."""
        stage, rows, now = plan.keys.stage, self._future_manifest(plan), RunRecord.from_plan(plan)
        changes = before is None or _results(rows) != _results(before)
        changes |= plan.kind.has_outdated_files(target.folder)
        has_all_keys = not changes and plan.keys.in_use.issuperset(plan.chosen.values())
        if has_all_keys and stage_outputs.is_whole(stage, target.dataset):
            return StageForecast(target, rows, keys=plan.keys, record=now)

        unusable = stage_outputs.unusable_sequences(target.folder)
        not_stored = (name for name, key in plan.chosen.items() if not self._store.has(key))
        missing = {name: plan.inputs[name] for name in not_stored if plan.chosen[name] not in unusable}
        has_new_inputs = any(earlier.changes for earlier in self._upstream_forecasts(target).values())
        problem = kept_models.refusal(plan, [*missing], has_new_inputs=has_new_inputs)
        last = RunRecord.last(stage, target.dataset, self._store)
        step = StageForecast(
            target,
            rows,
            is_outdated=True,
            changes=changes,
            missing=missing,
            problem=problem,
            keys=plan.keys,
            record=last,
        )
        why = [causes.LOST] if has_all_keys else self._causes(step, plan, now, before)
        if isinstance(plan.kind, SequenceJobs):
            return replace(step, causes=why)
        is_guess = any(row.get(placeholders.PLACEHOLDER) for row in self._clips_forecast(target.dataset).rows or ())
        # The clips of an edit keep their keys if its keyframes show the same. `dvc pull` may bring only a model.
        lacks_only_clips = (
            before is not None and not paths.manifest(self._clips_forecast(target.dataset).target.folder).exists()
        )
        is_predictable = applications.traits(plan.keys.entry.application).has_predictable_clips
        is_doubtful = is_guess and (not is_predictable or lacks_only_clips)
        return replace(step, causes=why, is_guess=is_guess, is_doubtful=is_doubtful)

    def _causes(self, step: StageForecast, plan: StagePlan, now: RunRecord, before: list[Row] | None) -> list[str]:
        if step.record is None:
            is_begun = len(step.missing) < len(plan.inputs)
            return ["it has not finished yet" if is_begun else "it has no results yet"]
        changes = causes.list_changes(plan, step.record, now)
        if step.record.inputs is None and before is not None:  # only the old settings are known
            changing = [name for name, earlier in self._upstream_forecasts(step.target).items() if earlier.changes]
            changes += causes.new_results(changing)
            if isinstance(plan.kind, SequenceJobs):
                changes += causes.changed_sequences(plan, now, list(step.missing), before)
        if changes:
            return changes
        if before is None:
            return [causes.NOT_PULLED]
        if not stage_outputs.is_whole(plan.keys.stage, step.target.dataset):
            return [causes.LOST]
        other_data = causes.changed_training_data(step.target, plan.kind.upstream.clips)
        return other_data or [causes.possible_causes(plan.keys, now, list(step.missing))]


def _forecast_frozen(target: Target) -> StageForecast:
    rows, file = stage_outputs.read_rows(target.folder), STAGES[target.stage].dvc_file
    if rows is None:
        problem = f"{target} is frozen, but has no output: run `dvc pull`, or remove `frozen` from {file}"
        return StageForecast(target, rows=None, is_outdated=True, changes=True, problem=problem)
    return StageForecast(target, rows, remark=f"it is frozen in {file}")


def _results(rows: list[Row]) -> list[tuple[str, ...]]:
    return [(row["clip"], row["key"], row.get("use", "")) for row in rows]
