"""Assigns the results of an earlier release to today's keys: see engine/cache/adopted.py.

Each stage is planned with the settings of its record. So a result whose entry has been edited since stays out of date.
"""

import json
from collections.abc import Iterator
from contextlib import suppress
from itertools import chain
from typing import Any

from pipeline import paths
from pipeline.engine.cache import adopted, stage_outputs
from pipeline.engine.cache.adopted import Adoption
from pipeline.engine.cache.records import RunRecord, locked_versions
from pipeline.engine.cache.training_keys import TrainingKeys
from pipeline.engine.plan import StagePlan, plan
from pipeline.engine.sequence_jobs import footage_hash
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target
from pipeline.engine.unused_stages import is_unused
from pipeline.errors import InputError
from pipeline.io import arrays, dvc_lock, manifest
from pipeline.io.recording import recording_files
from pipeline.io.store import Store
from pipeline.params.file import Params
from pipeline.project import earlier_trainings
from pipeline.runtime.hashing import key_of


def adopt(dataset: str, all_params: Params) -> set[Target]:
    """Adopts what it can. Returns the stages whose outputs are of an earlier release, and were not adopted."""
    store, entry = Store(paths.store()), all_params.entry(dataset)
    left = set[Target]()
    for stage in STAGES.values():
        last, locked = RunRecord.last(stage, dataset, store), stage_outputs.lock_entry(stage, dataset)
        versions = locked_versions(locked, stage.name, dataset) if locked or not last else last.versions
        has_older_clips = stage.per == "sequence" and versions.get("stage") != stage.version
        if not last or ("cache_keys" in versions and not has_older_clips):
            continue
        recompute = entry.recompute | {stage.name: last.recompute}
        entry, found = entry.model_copy(update=last.sections(entry) | {"recompute": recompute}), None
        with suppress(InputError):  # a file is missing, which the next run reports
            if manifest.read(paths.stage(dataset, stage.name)):
                found = _of_output(plan(stage, dataset, all_params.with_entry(dataset, entry), store), last)
            else:  # the dataset does not use the stage
                found = []
        if found is None:
            left.add(Target(stage.name, dataset))
        if found or paths.manifest(paths.stage(dataset, "clips")).is_file():  # its table lets the dataset run again
            adopted.add(dataset, found or [])
    return left


def adopt_unfinished(dataset: str, all_params: Params) -> None:
    """Moves saved states and phases to today's keys, and adopts the finished trainings of an unfinished stage."""
    for stage in (
        stage for stage in STAGES.values() if stage.has_checkpoints and not is_unused(stage.name, dataset, all_params)
    ):
        with suppress(InputError):  # an earlier stage has not run, so this one has not begun
            planned = plan(stage, dataset, all_params, Store(paths.store()))
            assert isinstance(planned.keys, TrainingKeys)
            for name, inputs in planned.inputs.items():
                if finished := earlier_trainings.move(planned.keys, inputs):
                    adopted.add(dataset, [Adoption(_key(planned, name), finished)])


def _of_output(planned: StagePlan, last: RunRecord) -> list[Adoption] | None:
    """Returns None if the output was made from other files, code or inputs, or by another version of its stage."""
    keys = planned.keys
    folder = paths.stage(keys.dataset, keys.stage.name)
    if not last.has_same_files_and_code(planned) or (last.inputs is None and not _is_locked_output(planned)):
        return None
    if keys.stage.per == "sequence":
        return [*_of_sequences(planned, last)]
    has_same_versions = all(
        last.versions.get(name, 1) == keys.versions[name] for name in keys.versions.keys() - {"cache_keys"}
    )
    stored = {row["clip"]: row["key"] for row in manifest.read(folder)}
    if not (has_same_versions and last.has_same_inputs(planned)):
        return None
    return [Adoption(_key(planned, name), stored[name]) for name in planned.inputs.keys() & stored]


def _key(planned: StagePlan, name: str) -> str:
    inputs = planned.inputs[name]
    return key_of(planned.keys.for_job(inputs).key_fields(inputs))


def _is_locked_output(planned: StagePlan) -> bool:
    """Returns False if dvc.lock is about another output, as after `git checkout` without `dvc checkout`."""
    dataset = planned.keys.dataset
    file = paths.manifest(paths.stage(dataset, planned.keys.stage.name))
    entries = (stage_outputs.lock_entry(stage, dataset) for stage in STAGES.values())
    listed = (one for entry in entries for one in (*entry.get("deps", ()), *entry.get("outs", ())))
    hashes = {one.get("md5") for one in listed if one["path"] == file.as_posix()}
    return not hashes or dvc_lock.file_md5(file) in hashes


def _of_sequences(planned: StagePlan, last: RunRecord) -> Iterator[Adoption]:
    """Each clip records what it was cut from, so sequences keep their clips also if others have changed."""
    keys, raw = planned.keys, {*planned.kind.upstream.raw.values()}
    folder, known = paths.stage(keys.dataset, "clips"), set[str]()
    by_key = stage_outputs.rows_by_key(folder)
    for key, rows in by_key.items():
        files = (
            file
            for root in (folder, keys.store.path(key))
            for row in rows[:1]
            for file in (root / row["clip"]).glob("*.zip")
        )
        recorded = (arrays.reading(file).attributes for file in files)
        if attributes := next((values for values in recorded if "source_kind" in values), None):
            old, faults = attributes["inputs"], _faults(attributes)
            known.add(name := old["name"])
            # The later stages of an edit read the footage again, which they do in today's way.
            if _is_same_sequence(old, planned.inputs.get(name)) and not (faults and keys.entry.application == "edit"):
                yield Adoption(_key(planned, name), key, ";".join(faults))
            elif raw.issuperset(chain(old["files"], *map(dict.values, old["truth"].values()))):
                yield Adoption("", key)
        elif rows:
            raise InputError(f"{folder} is incomplete")
    for row in manifest.read_left_out(folder):
        name = row["clip"].rpartition("_")[0] if row["split"] else row["clip"]
        if by_key.get(row["item_key"]) == [] and name in planned.inputs:
            known.add(name)
            if (last.inputs or {}).get(name) in (None, footage_hash(planned.inputs[name])):
                yield Adoption(_key(planned, name), row["item_key"])
    locked = stage_outputs.lock_entry(keys.stage, keys.dataset)
    if locked and not dvc_lock.has_other_inputs(locked):
        yield from (Adoption(_key(planned, name), "") for name in planned.inputs.keys() - known)


def _is_same_sequence(old: dict[str, Any], now: dict[str, Any] | None) -> bool:
    """Ignores the parameters that only one of the two releases has."""
    if not now:
        return False
    now = json.loads(json.dumps(now))
    shared = old["parameters"].keys() & now["parameters"]
    has_same_files = (old["files"], old["truth"]) == (now["files"], now["truth"])
    return has_same_files and all(old["parameters"][name] == now["parameters"][name] for name in shared)


def _faults(attributes: dict[str, Any]) -> list[str]:
    """Returns how a clip from before 0.18 differs from one that is cut today."""
    if "versions" in attributes or attributes.get("version", 1) > 1:
        return []
    kind, flags = attributes["source_kind"], attributes["inputs"]["parameters"]
    p, is_video = attributes["parameters"]["p"], kind in ("videos", "faceforensics")
    found = {
        "frames that are too dark": (is_video or kind == "edit") and not flags.get("accurate_colours"),
        "older rules for cuts and copies": (is_video or kind == "frames") and "confirm_transitions" not in flags,
        "cuts at flashes": kind == "edit" and flags["scene_threshold"] and "ignore_flashes" not in flags,
        "another order of frames": kind == "edit" and flags["files"] != recording_files(flags["files"]),
        "a coarser conversion of colour profiles": "profile" in flags.get("conversion", {}) and kind != "edit",
        "a person who may be confused with others": flags.get("cut_out") and "same_person" not in flags,
        "colours that other trainers misread": p.get("storage") == "video"
        and not ("portable_video" in flags or "video_format" in p),
    }
    return [fault for fault in found if found[fault]]
