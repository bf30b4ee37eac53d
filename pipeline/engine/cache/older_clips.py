"""Keeps the clips that releases before 0.18 have cut, for a dataset with `clips.keep_older`.

Their keys cannot be computed any more, but each clip records what it was cut from. Later stages see only the keys of
the clips, so all maps and models stay up to date with them.
"""

import json
from contextlib import suppress
from itertools import chain
from typing import Any, NamedTuple

from pipeline import paths
from pipeline.engine.cache import file_hashes, stage_outputs
from pipeline.engine.cache.keys import StageKeys
from pipeline.engine.job_interface import Inputs
from pipeline.engine.sequence_jobs import footage_hash
from pipeline.engine.stages import STAGES
from pipeline.errors import InputError, format_names
from pipeline.io import arrays, manifest
from pipeline.io.recording import recording_files
from pipeline.io.store import Store
from pipeline.params import yaml_file
from pipeline.params.changed_defaults import CLIPS_VERSION
from pipeline.params.file import Params
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.sources.faceforensics import originals

RETIRED = {"statistics", "conversion", "portable_video", "accurate_colours", "restore_bars", "same_person"}
RETIRED |= {"ignore_flashes", "transitions", "confirm_transitions", "normalize_contrast"}
"""The parameters that have chosen between old and new ways of reading."""


class OlderResult(NamedTuple):
    key: str
    is_trained_on: bool
    attributes: dict[str, Any]
    """Those of its first clip."""

    def faults(self) -> list[str]:
        """Returns how it differs from clips that are cut today."""
        kind, flags = self.attributes["source_kind"], self.attributes["inputs"]["parameters"]
        p, is_video = self.attributes["parameters"]["p"], kind in ("videos", "faceforensics")
        found = {
            "frames that are too dark": (is_video or kind == "edit") and not flags.get("accurate_colours"),
            "older rules for cuts and copies": (is_video or kind == "frames") and "confirm_transitions" not in flags,
            "cuts at flashes": kind == "edit" and flags["scene_threshold"] and "ignore_flashes" not in flags,
            "another order of frames, so check the numbers of keyframes and masks": kind == "edit"
            and flags["files"] != recording_files(flags["files"]),
            "a coarser conversion of colour profiles": "profile" in flags.get("conversion", {}) and kind != "edit",
            "a person who may be confused with others": flags.get("cut_out") and "same_person" not in flags,
            "colours that other trainers misread": p.get("storage") == "video"
            and not ("portable_video" in flags or "video_format" in p),
        }
        return [fault for fault in found if found[fault]]


def results(dataset: str, store: Store) -> dict[str, OlderResult]:
    """Returns the older results in the output, by the name of their sequence. Raises InputError if one is lost."""
    folder, found = paths.stage(dataset, "clips"), {}
    for key, rows in stage_outputs.rows_by_key(folder).items():
        if rows:
            files = (file for root in (store.path(key), folder) for file in (root / rows[0]["clip"]).glob("*.zip"))
            recorded = (arrays.reading(file).attributes for file in files)
            if not (attributes := next((values for values in recorded if "source_kind" in values), None)):
                raise _lost(dataset)
            if attributes.get("version", 1) < CLIPS_VERSION:
                is_trained_on = attributes["source_kind"] == "edit" or any("train" in row["split"] for row in rows)
                found[attributes["inputs"]["name"]] = OlderResult(key, is_trained_on, attributes)
    return found


def faults_of(older: list[OlderResult]) -> list[str]:
    return list(dict.fromkeys(fault for result in older for fault in result.faults()))


def kept_keys(keys: StageKeys, inputs: dict[str, Inputs], chosen: dict[str, str], raw: set[str]) -> dict[str, str]:
    """Returns the key of each sequence that has an older result. `chosen`: today's keys. `raw`: all hashes of files.

    Raises InputError if the update would repeat a training, if that would see faulty and new clips, or if other
    settings would replace all clips, which undoing them could not bring back.
    """
    dataset, store = keys.dataset, keys.store
    has_run = paths.manifest(paths.stage(dataset, "clips")).is_file()
    if not has_run and stage_outputs.lock_entry(keys.stage, dataset):
        raise _lost(dataset)
    # A copy of an entry shares the results of its original.
    for owner in [dataset] if has_run else keys.all_params.datasets():
        older = results(owner, store)
        faults = faults_of([*older.values()])
        # The later stages of an edit read the footage again, which they do in today's way.
        is_usable = not (faults and keys.entry.application == "edit")
        usable = {name: old for name, old in older.items() if is_usable and _has_same_settings(old.attributes, keys)}
        kept = {name: old.key for name, old in usable.items() if _same(old.attributes["inputs"], inputs.get(name))}
        if not all(store.has(key, keys.stage.files) for key in kept.values()):
            if has_run:
                raise _lost(dataset)
            kept = {}
        if kept:
            break
    if kept:
        kept = _without_clips(owner, inputs, store) | kept
    changed = [name for name, old in older.items() if has_run and old.is_trained_on and name not in kept]
    training = {name for name in inputs if inputs[name]["parameters"].get("test_frames") != "all"}
    affects_model = {*changed, *(training - kept.keys())} if has_run else set()
    if misread := _misread(keys, {name: usable[name] for name in usable.keys() & affects_model}, raw):
        changed, faults = misread, [*faults, "other labels, splits or videos than are read from the same files now"]
    # Without a fault, the update has changed only that sources without a table follow their published split.
    elif usable and not faults:
        has_table = getattr(keys.entry.source, "sequences", None)
        present = (name for name in changed if raw.issuperset(older[name].attributes["inputs"]["files"]))
        changed = [] if has_table else [name for name in present if name not in training]
    elif kept:
        changed += training - kept.keys()
    if changed:
        raise InputError(
            f"the clips of {format_names(sorted({*changed}))} would change, but {dataset} keeps those from before 0.18"
            f"{f', which have {format_names(faults)}' if faults else ''}. To cut all again, which replaces its model, "
            f"run `vid2vid run {dataset} --recompute clips`; `vid2vid export` saves the model first"
        )
    return {name: key for name, key in kept.items() if chosen[name] not in keys.in_use}


def _misread(keys: StageKeys, changed: dict[str, OlderResult], raw: set[str]) -> list[str]:
    """Returns the sequences of the paper's datasets that change by the reader, although all their files are there."""
    if keys.entry.source.kind == "faceforensics":
        hashes = {row["path"]: row["sha256"] for row in raw_files.last_scan(keys.dataset)}
        raw = raw - {hashes[file] for file in originals([*hashes])}
    elif keys.entry.source.kind not in ("cityscapes", "apolloscape"):
        return []
    inputs = {name: old.attributes["inputs"] for name, old in changed.items()}
    return [
        name
        for name, old in inputs.items()
        if raw.issuperset(chain(old["files"], *map(dict.values, old["truth"].values())))
    ]


def _without_clips(dataset: str, inputs: dict[str, Inputs], store: Store) -> dict[str, str]:
    """Returns the keys of the sequences that were left out. Only the record of the stage knows their files."""
    folder, recorded = paths.stage(dataset, "clips"), dict[str, str]()
    with suppress(OSError, ValueError):
        recorded = json.loads(store.record("clips", dataset).read_bytes()).get("inputs") or {}
    empty = {key for key, rows in stage_outputs.rows_by_key(folder).items() if not rows}
    rows = (row for row in manifest.read_left_out(folder) if row["item_key"] in empty)
    named = {row["clip"].rpartition("_")[0] if row["split"] else row["clip"]: row["item_key"] for row in rows}
    present = {name: footage_hash(inputs[name]) for name in named.keys() & inputs}
    return {name: named[name] for name, now in present.items() if recorded.get(name, now) == now}


def _has_same_settings(attributes: dict[str, Any], keys: StageKeys) -> bool:
    return all(_same(attributes.get(name), keys.shared.get(name)) for name in ("parameters", "recompute", "edited"))


def _same(stored: Any, today: Any) -> bool:
    """Compares values as JSON, and without the retired parameters."""

    def current(mapping: dict[str, Any]) -> dict[str, Any]:
        return {name: value for name, value in mapping.items() if name not in RETIRED}

    first, second = (json.loads(json.dumps(values), object_hook=current) for values in (stored, today))
    return bool(first == second)


def _lost(dataset: str) -> InputError:
    return InputError(
        f"{paths.stage(dataset, 'clips')} lacks clips from before 0.18, which cannot be cut again: run `dvc pull`, "
        f"or `vid2vid run {dataset} --recompute clips`, which replaces the model"
    )


def is_not_migrated(dataset: str, all_params: Params) -> bool:
    """Returns whether the dataset has results from before 0.18, and `vid2vid update` has not seen it since."""
    folder, hashes = paths.stage(dataset, "clips"), paths.file_hashes(dataset)
    if all_params.has_versions:
        version = all_params.version("clips", STAGES["clips"].version)
    else:  # in a clone, git has brought the new versions
        recorded = (yaml_file.read(hashes) or {}).get(file_hashes.VERSIONS, {}) if hashes.is_file() else {}
        version = recorded.get("clips", {}).get("stage")
    if version and version >= CLIPS_VERSION:
        return False
    if not paths.manifest(folder).is_file():
        return bool(stage_outputs.lock_entry(STAGES["clips"], dataset))
    with suppress(InputError):  # without a readable clip, there is nothing to keep
        return bool(version or results(dataset, Store(paths.store())))
    return False
