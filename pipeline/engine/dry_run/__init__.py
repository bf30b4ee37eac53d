"""Finds out what a run would compute, and why. It changes no result.

The key of a result follows from the keys of its inputs. So all stages can be planned before the first one runs.
Only the clips of footage that has not been cut are unknown. Placeholders stand for them.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from pipeline import params, paths
from pipeline.clips import raw_files
from pipeline.clips.clip_count import MANY_ITEMS, most_clips
from pipeline.clips.sources import Item, items_of
from pipeline.engine import extra_maps, preflight, stage_outputs
from pipeline.engine.dry_run import causes
from pipeline.engine.keys import Inputs, Keys, inputs_of_item, inputs_of_jobs
from pipeline.engine.records import Record
from pipeline.engine.stages import STAGES, Target, input_folders, is_unused
from pipeline.errors import InputError
from pipeline.io import dvc_lock, manifest
from pipeline.io.manifest import Row
from pipeline.io.store import Store
from pipeline.params.file import Params
from pipeline.params.tasks import require_ability
from pipeline.progress import track

PLACEHOLDER = "placeholder"
"""A column of the manifest of `clips`. It is true for the clips of footage that has not been cut."""


@dataclass(frozen=True)
class Step:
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
    """Why the stage cannot be planned."""
    keys: Keys | None = None
    record: Record | None = None
    """Of the present output. None if the stage has never finished."""


@dataclass(frozen=True)
class _Plan:
    keys: Keys
    inputs: dict[str, Inputs]
    chosen: dict[str, str]
    """The inputs and the key of each job."""
    rows: list[Row]
    """The manifest that these give."""


@dataclass(frozen=True)
class _AfterScan(Store):
    """The store as it is after a scan has added the results from `dvc pull`."""

    known: dict[str, bool] = field(default_factory=dict)

    def has(self, key: str, needed: Sequence[str] = ()) -> bool:
        if key not in self.known:
            self.known[key] = super().has(key, needed)
        return self.known[key]

    def keys(self) -> Iterator[str]:
        yield from super().keys()
        yield from (key for key, is_there in self.known.items() if is_there)


class DryRun:
    def __init__(self, all_params: Params, files: dict[str, list[Row]], *, count_clips: bool = False) -> None:
        """`files`: the raw files of each data set, as a scan finds them.

        With `count_clips`, there are as many placeholders as there can be clips. That opens each video that is not cut.
        """
        self._params = all_params
        self._hashes = {dataset: raw_files.divided(rows) for dataset, rows in files.items()}
        self._count_clips = count_clips
        self._store = _AfterScan(paths.store())
        self._steps: dict[Path, Step] = {}
        """By the output folder."""

    def steps(self, targets: list[Target]) -> list[Step]:
        """`targets` must have each stage after those that it reads."""
        for target in targets:
            self._steps[target.folder] = self._step(target)
        return list(self._steps.values())

    def _step(self, target: Target) -> Step:
        stage, before = STAGES[target.stage], stage_outputs.rows_in(target.folder)
        if is_unused(*target, self._params):
            return Step(target, rows=[], is_outdated=before != [], changes=before != [], is_used=False)
        unknown = Step(target, rows=None, is_outdated=True, changes=True)
        earlier = self._earlier(target)
        if awaited := [name for name, step in earlier.items() if step.rows is None]:
            return replace(unknown, causes=[f"it waits for {awaited[0]}"])
        pulled = stage_outputs.pulled_results(stage, target.dataset, self._store)
        self._store.known.update(dict.fromkeys(pulled, True))
        try:
            keys = Keys(stage, target.dataset, self._params, self._store)
        except InputError as error:  # results from `dvc pull` are of use without the weights that have made them
            is_kept = not any(step.changes for step in earlier.values()) and self._is_as_recorded(target)
            return replace(Step(target, before) if is_kept else unknown, problem=str(error))
        try:
            plan = self._plan_items(target, keys, before or []) if stage.per == "item" else self._plan(target, keys)
            return self._compared(target, plan, before)
        except InputError as error:
            return replace(unknown, problem=str(error))

    def _earlier(self, target: Target) -> dict[str, Step]:
        folders = input_folders(STAGES[target.stage], target.dataset, self._params)
        return {name: self._steps[folder] for name, folder in folders.items()}

    def _cuts(self, dataset: str) -> Step:
        return self._steps[paths.stage(dataset, "clips")]

    def _is_as_recorded(self, target: Target) -> bool:
        """Returns whether the output is whole, and dvc.lock shows that it has the present settings and inputs."""
        stage, dataset = STAGES[target.stage], target.dataset
        locked, last = stage_outputs.in_lock(stage, dataset), Record.last(stage, dataset, self._store)
        if not (locked and last and stage_outputs.is_whole(stage, dataset)) or dvc_lock.has_other_inputs(locked):
            return False
        reads_table = paths.files_table(dataset) in dvc_lock.inputs(locked)  # a dry run does not write it
        if reads_table and raw_files.divided(raw_files.last_scan(dataset)) != self._hashes[dataset]:
            return False
        return not causes.changed_settings(stage, self._params.entry(dataset), last)

    def _plan_items(self, target: Target, keys: Keys, before: list[Row]) -> _Plan:
        entry, (raw, _) = self._params.entry(target.dataset), self._hashes[target.dataset]
        items = items_of(entry.source, sorted(raw))
        preflight.check_items(items, target.dataset, self._params)
        inputs = {item.name: inputs_of_item(item, raw) for item in items}
        chosen = {name: keys.choose(one) for name, one in inputs.items()}
        num_bad = len(stage_outputs.unusable_items(target.folder).intersection(chosen.values()))
        if advice := preflight.advice_to_leave_out(num_bad, len(items), target.dataset, self._params):
            raise InputError(advice)
        return _Plan(keys, inputs, chosen, self._clips(target, {item.name: item for item in items}, chosen, before))

    def _plan(self, target: Target, keys: Keys) -> _Plan:
        entry, (raw, own_labels) = self._params.entry(target.dataset), self._hashes[target.dataset]
        clips = self._cuts(target.dataset).rows or []
        if keys.stage.dvc_file == paths.TABLES_DVC_YAML:
            require_ability(entry.task, "tables", target.dataset)
        if target.stage in preflight.NEED_TESTS and not any(row["split"] == "test" for row in clips):
            preflight.check_without_tests(keys.stage, target.dataset)
        manifests = {name: step.rows or [] for name, step in self._earlier(target).items()}
        if keys.of_maps:
            inputs, _ = extra_maps.jobs(entry, clips, Path(), raw)
        else:
            inputs = inputs_of_jobs(keys.stage, entry, clips, manifests, own_labels)
        chosen = {name: keys.of_job(one).choose(one) for name, one in inputs.items()}
        rows = [{"clip": name, "key": key} for name, key in chosen.items()]
        return _Plan(keys, inputs, chosen, extra_maps.with_use(rows, entry) if keys.of_maps else rows)

    def _compared(self, target: Target, plan: _Plan, before: list[Row] | None) -> Step:
        """Compares the plan with the output, whose manifest is `before`."""
        stage, entry = plan.keys.stage, self._params.entry(target.dataset)
        changes = before is None or _results(plan.rows) != _results(before)
        has_all_keys = not changes and plan.keys.in_use.issuperset(plan.chosen.values())
        now = Record.of(plan.keys, entry, plan.inputs, list(plan.chosen.values()))
        if has_all_keys and stage_outputs.is_whole(stage, target.dataset):
            remark = causes.kept_version(plan.keys, self._inputs_before(target, plan))
            return Step(target, plan.rows, remark=remark, keys=plan.keys, record=now)

        unusable = stage_outputs.unusable_items(target.folder)
        not_stored = (name for name, key in plan.chosen.items() if not self._store.has(key, stage.files))
        missing = {name: plan.inputs[name] for name in not_stored if plan.chosen[name] not in unusable}
        last = Record.last(stage, target.dataset, self._store)
        step = Step(target, plan.rows, is_outdated=True, changes=changes, missing=missing, keys=plan.keys, record=last)
        why = [causes.LOST] if has_all_keys else self._causes(step, plan, now, before)
        if stage.per == "item":
            return replace(step, causes=why)
        is_guess = any(row.get(PLACEHOLDER) for row in self._cuts(target.dataset).rows or ())
        # The clips of an edit keep their keys if its keyframes show the same. `dvc pull` may bring only a model.
        lacks_only_clips = before is not None and not paths.manifest(self._cuts(target.dataset).target.folder).exists()
        is_doubtful = is_guess and (entry.task == "edit" or lacks_only_clips)
        return replace(step, causes=why, is_guess=is_guess, is_doubtful=is_doubtful)

    def _causes(self, step: Step, plan: _Plan, now: Record, before: list[Row] | None) -> list[str]:
        if step.record is None:
            is_begun = len(step.missing) < len(plan.inputs)
            return ["it has not finished yet" if is_begun else "it has no results yet"]
        entry, inputs_before = self._params.entry(step.target.dataset), self._inputs_before(step.target, plan)
        found = causes.found(plan.keys, entry, step.record, now, inputs_before)
        if step.record.inputs is None and before is not None:  # only the old settings are known
            changing = [name for name, earlier in self._earlier(step.target).items() if earlier.changes]
            found += causes.new_results(changing)
            found += causes.other_items(now, list(step.missing), before) if plan.keys.stage.per == "item" else []
        if found:
            return found
        if before is None:
            return ["its output is missing, but `dvc pull` may have it"]
        if not stage_outputs.is_whole(plan.keys.stage, step.target.dataset):
            return [causes.LOST, *causes.raised_version(plan.keys, inputs_before, kept=True)]
        return [causes.candidates(plan.keys, now, list(step.missing))]

    def _clips(self, target: Target, items: dict[str, Item], chosen: dict[str, str], before: list[Row]) -> list[Row]:
        """Returns the manifest of the stage `clips`. `chosen`: the key of each item."""
        known: dict[str, list[Row]] = {key: [] for key in stage_outputs.keys_in(target.folder)} if before else {}
        for row in before:
            known[row["item_key"]].append(row)
        for key in chosen.values():
            if key not in known and self._store.has(key):
                known[key] = stage_outputs.clips_of_item(self._store, key)
        uncut = [name for name, key in chosen.items() if key not in known]
        title = "counting frames" if self._count_clips and len(uncut) > MANY_ITEMS else ""
        for name in track(uncut, title, len(uncut)):
            known[chosen[name]] = list(self._placeholders(items[name], chosen[name], target.dataset))
        return [row for key in chosen.values() for row in known[key]]

    def _placeholders(self, item: Item, key: str, dataset: str) -> Iterator[Row]:
        entry = self._params.entry(dataset)
        root = raw_files.root(params.raw_path(entry.source) or Path())
        is_labelled = bool(item.truth.get("label")) or (not item.files and params.has_labels(entry.source))
        for split, count in most_clips(item, root, entry.clips, look=self._count_clips).items():
            for number in range(count):
                name = f"{key} {split} {number}"
                yield {
                    "clip": name,
                    "key": name,
                    "item_key": key,
                    "split": split,
                    "labelled": is_labelled,
                    PLACEHOLDER: 1,
                }

    def _inputs_before(self, target: Target, plan: _Plan) -> dict[str, Inputs]:
        """Returns the inputs that the jobs have before the run. Empty if an earlier stage has no output for them."""
        stage, dataset = plan.keys.stage, target.dataset
        if not any(step.changes for step in self._earlier(target).values()):
            return plan.inputs
        try:
            folders = input_folders(stage, dataset, self._params)
            manifests = {name: manifest.read(folder) for name, folder in folders.items()}
            clips, (_, own_labels) = manifest.read(paths.stage(dataset, "clips")), self._hashes[dataset]
            return inputs_of_jobs(stage, self._params.entry(dataset), clips, manifests, own_labels)
        except InputError:
            return {}


def _results(rows: list[Row]) -> list[tuple[str, ...]]:
    return [(row["clip"], row["key"], row.get("use", "")) for row in rows]
