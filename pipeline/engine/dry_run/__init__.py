"""Finds out what a run would compute, and why. It writes nothing.

The key of a result follows from the keys of its inputs. So all stages can be planned before the first one runs.
Only the clips of footage that has not been cut are unknown. Placeholders stand for them.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from pipeline import params, paths
from pipeline.clips import raw_files
from pipeline.clips.clip_count import most_clips
from pipeline.clips.sources import Item, items_of
from pipeline.engine import preflight, stage_outputs
from pipeline.engine.dry_run import causes
from pipeline.engine.keys import Inputs, Keys, inputs_of_item, inputs_of_jobs
from pipeline.engine.records import Record
from pipeline.engine.stages import STAGES, Stage, Target, input_folders, is_unused
from pipeline.errors import InputError
from pipeline.io import manifest
from pipeline.io.manifest import Row
from pipeline.io.store import Store
from pipeline.params.file import Params
from pipeline.progress import track

PLACEHOLDER = "placeholder"
"""A column of the manifest of `clips`. It is true for clips that may not come to be."""
MANY_ITEMS = 50
"""With more to count the clips of, a bar shows the progress."""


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
    causes: list[str] = field(default_factory=list)
    remark: str = ""
    problem: str = ""
    """Why the stage cannot be planned."""
    keys: Keys | None = None
    record: Record | None = None
    """Of the present output. None if the stage has never finished."""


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
        if is_unused(target.stage, target.dataset, self._params):
            return Step(target, [], is_outdated=before != [], changes=before != [], is_used=False)
        earlier = {
            name: self._steps[folder] for name, folder in input_folders(stage, target.dataset, self._params).items()
        }
        if unknown := [name for name, step in earlier.items() if step.rows is None]:
            return Step(target, None, is_outdated=True, changes=True, causes=[f"it waits for {unknown[0]}"])
        try:
            return self._planned(target, earlier, before)
        except InputError as error:
            # Results from `dvc pull` are of use without the weights that have made them.
            is_kept = before is not None and not any(step.changes for step in earlier.values())
            return Step(target, before if is_kept else None, not is_kept, not is_kept, problem=str(error))

    def _planned(self, target: Target, earlier: dict[str, Step], before: list[Row] | None) -> Step:
        stage, dataset = STAGES[target.stage], target.dataset
        entry, store = self._params.entry(dataset), self._store
        store.known.update(dict.fromkeys(stage_outputs.pulled_results(stage, dataset, store), True))
        keys = Keys(stage, dataset, self._params, store)
        raw, own_labels = self._hashes[dataset]
        if stage.per == "item":
            items = {item.name: item for item in items_of(entry.source, sorted(raw))}
            inputs = inputs_before = {name: inputs_of_item(item, raw) for name, item in items.items()}
            chosen = {name: keys.choose(one) for name, one in inputs.items()}
            clips = rows = self._clips(target, items, chosen, before or [])
        else:
            clips = self._steps[paths.stage(dataset, "clips")].rows or []
            if stage.name in preflight.NEED_TESTS and not any(row["split"] == "test" for row in clips):
                preflight.check_without_tests(stage, dataset)
            manifests = {name: step.rows or [] for name, step in earlier.items()}
            inputs = inputs_of_jobs(stage, entry, clips, manifests, own_labels)
            chosen = {name: keys.choose(one) for name, one in inputs.items()}
            rows = [{"clip": name, "key": key} for name, key in chosen.items()]
            inputs_before = self._inputs_on_disk(stage, dataset) if len(keys.versions) > 1 else {}

        changes = before is None or _results(rows) != _results(before)
        has_all_keys = not changes and set(chosen.values()) <= stage_outputs.keys_in_use(stage.name, dataset, store)
        now = Record.of(keys, entry, inputs, list(chosen.values()))
        if has_all_keys and stage_outputs.is_whole(stage, dataset):
            return Step(target, rows, remark=causes.kept_version(keys, inputs_before), keys=keys, record=now)

        unusable = stage_outputs.unusable_items(target.folder)
        missing = {name: inputs[name] for name, key in chosen.items() if not store.has(key, stage.files)}
        missing = {name: one for name, one in missing.items() if chosen[name] not in unusable}
        last = Record.last(stage, dataset, store)
        if has_all_keys:
            why = ["a file of its output is lost or changed"]
        elif last is None:
            why = ["it has not finished yet" if len(missing) < len(inputs) else "it has no results yet"]
        else:
            why = causes.found(keys, entry, last, now, inputs_before)
            if last.inputs is None and stage.per == "item":
                why = causes.of_unrecorded_items(why, now, list(missing), before or [])
            elif last.inputs is None:
                why = causes.of_unrecorded(why, now, [name for name, step in earlier.items() if step.changes])
        is_guess = any(row.get(PLACEHOLDER) for row in clips)
        return Step(target, rows, True, changes, missing=missing, is_guess=is_guess, causes=why, keys=keys, record=last)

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

    def _inputs_on_disk(self, stage: Stage, dataset: str) -> dict[str, Inputs]:
        """Returns the inputs that the jobs have before the run. Empty if an earlier stage has no output for them."""
        try:
            folders = input_folders(stage, dataset, self._params)
            manifests = {name: manifest.read(folder) for name, folder in folders.items()}
            _, own_labels = self._hashes[dataset]
            return inputs_of_jobs(stage, self._params.entry(dataset), manifests["clips"], manifests, own_labels)
        except InputError:
            return {}


def _results(rows: list[Row]) -> list[tuple[str, str]]:
    return [(row["clip"], row["key"]) for row in rows]
