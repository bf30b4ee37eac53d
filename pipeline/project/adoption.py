"""Assigns the results of an earlier release to today's keys: see engine/cache/adopted.py.

Each stage is planned with the settings of its record. So a result whose entry has been edited since stays out of date.
If neither the store nor dvc.lock has a record, the result itself must prove its settings: see own_records.py.
"""

import json
from collections.abc import Iterator
from contextlib import suppress
from itertools import chain, combinations
from typing import Any

from pipeline import params, paths
from pipeline.engine import versions
from pipeline.engine.cache import adopted, stage_outputs
from pipeline.engine.cache.adopted import UNPROVEN, Adoption
from pipeline.engine.cache.records import RunRecord, locked_versions
from pipeline.engine.cache.training_keys import TrainingKeys
from pipeline.engine.declaration import Stage
from pipeline.engine.plan import StagePlan, plan
from pipeline.engine.sequence_jobs import footage_hash
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target
from pipeline.engine.unused_stages import is_unused
from pipeline.errors import InputError, format_names
from pipeline.io import arrays, dvc_lock, manifest
from pipeline.io.recording import recording_files
from pipeline.io.split_table import read_index
from pipeline.io.store import Store
from pipeline.params import earlier
from pipeline.params.file import Params
from pipeline.project import earlier_trainings, edit_params, own_records
from pipeline.runtime.hashing import key_of

Rows = list[Adoption] | None
"""None if an output cannot be adopted."""


def adopt(dataset: str, all_params: Params) -> set[Target]:
    """Adopts what it can. Returns the stages whose outputs are of an earlier release, and were not adopted."""
    store, entry = Store(paths.store()), all_params.entry(dataset)
    left = set[Target]()
    for stage in STAGES.values():
        last, locked = RunRecord.last(stage, dataset, store), stage_outputs.lock_entry(stage, dataset)
        made_with = locked_versions(locked, stage.name, dataset) if locked or not last else last.versions
        has_older_clips = stage.per == "sequence" and made_with.get("stage") != stage.version
        if not last or ("cache_keys" in made_with and not has_older_clips):
            continue
        recompute = entry.recompute | {stage.name: last.recompute}
        entry = entry.model_copy(update=last.sections(entry) | {"recompute": recompute})
        found = (_of_clips if stage.per == "sequence" else _of_stage)(stage, dataset, all_params, entry, last)
        if found is None or any(row.faults == UNPROVEN for row in found):
            left.add(Target(stage.name, dataset))
        if found or paths.manifest(paths.stage(dataset, "clips")).is_file():  # its table lets the dataset run again
            adopted.add(dataset, found or [])
    return left


def revoke_disproven(dataset: str, all_params: Params) -> None:
    """Compares an adopted model with its own record, which also corrects an earlier update."""
    stored = {row.stored_key for row in adopted.read(dataset)}
    if stored & stage_outputs.keys_in_use("train", dataset, Store(paths.store())):
        used = (name for name in own_records.up_to("train") if manifest.read(paths.stage(dataset, name)))
        plans = {name: plan(STAGES[name], dataset, all_params, Store(paths.store())) for name in used}
        if not all(one.keys.in_use >= {*one.chosen.values()} for one in plans.values()):
            return  # an edit has made the model out of date already
        planned = plans["train"]
        for key in planned.keys.in_use & {*planned.chosen.values()}:
            if own_records.is_disproven(planned):
                rows = (row for row in adopted.read(dataset) if row.key and row.stored_key == key)
                adopted.add(dataset, [Adoption("", key, UNPROVEN), *(Adoption(row.key, "") for row in rows)])


def track_imports(dataset: str, all_params: Params) -> None:
    """Adds the imports of an adopted generator to `code`, so that an edit of them makes its model out of date."""
    if not (files := versions.untracked_imports(dataset, all_params)):
        return
    entry, store = all_params.entry(dataset), Store(paths.store())
    generator = entry.train.generator.model_copy(update={"code": [*entry.train.generator.code, *files]})
    tracking = all_params.with_entry(dataset, entry.model_copy(update={"train": entry.train.with_generator(generator)}))
    for stage in (stage for stage in STAGES.values() if "train" in stage.section_names()):
        with suppress(InputError):  # the stage cannot have run
            before, after = (plan(stage, dataset, either, store) for either in (all_params, tracking))
            current = {name: key for name, key in before.chosen.items() if key in before.keys.in_use}
            adopted.add(dataset, [Adoption(_key(after, name), key) for name, key in current.items()])
    with edit_params.editing() as content:
        edit_params.put(content, ["datasets", dataset, "train", "generator", "code"], generator.code)
    print(
        f"{dataset}: train.generator.code now lists {format_names(files)}. "
        f"If you have edited that since the training, run `vid2vid run {dataset} --recompute train`"
    )


def _of_clips(stage: Stage, dataset: str, all_params: Params, entry: params.Entry, last: RunRecord) -> Rows:
    """Adopts the clips with the recorded source, or else with the present one.

    They also stay valid if the user later sets one of `earlier.FOR_NEW_FOOTAGE` to its old value, false.
    """

    def with_source(source: params.Source) -> Rows:
        return _of_stage(stage, dataset, all_params, entry.model_copy(update={"source": source}), last)

    found = with_source(entry.source) or with_source(all_params.entry(dataset).source)
    unnamed = {*earlier.FOR_NEW_FOOTAGE} & type(entry.source).model_fields.keys() - entry.source.model_fields_set
    for names in (names for count in (1, 2) for names in combinations(sorted(unnamed), count)):
        if found and "cache_keys" not in last.versions:
            named = with_source(entry.source.model_copy(update=dict.fromkeys(names, False)))
            found += [row for row in named or () if row.key and row.stored_key]
    return found


def _of_stage(stage: Stage, dataset: str, all_params: Params, entry: params.Entry, last: RunRecord) -> Rows:
    with suppress(InputError):  # a file is missing, which the next run reports
        if not manifest.read(paths.stage(dataset, stage.name)):  # the dataset does not use the stage
            return []
        all_params, unseen = all_params.with_entry(dataset, entry), _unseen_clips(stage, dataset)
        if unseen and last.inputs is not None:
            with suppress(InputError):
                if found := _of_output(plan(stage, dataset, all_params, Store(paths.store()), without=unseen), last):
                    return found
        return _of_output(plan(stage, dataset, all_params, Store(paths.store())), last)
    return None


def _unseen_clips(stage: Stage, dataset: str) -> set[str]:
    """Returns the clips that were cut after the stage last ran. For the stage `dataset`, only test clips count."""
    folder, rows = paths.stage(dataset, stage.name), manifest.clips(paths.stage(dataset, "clips"))
    if stage.is_index:
        return {row["clip"] for row in rows if row["split"] == "test"} - {*read_index(folder, "test").get("clip", ())}
    seen = {name.rpartition("/")[2] for name in manifest.keys(folder)}
    return (
        {row["clip"] for row in rows if row["split"] in stage.splits} - seen if stage.per in ("clip", "map") else set()
    )


def adopt_unfinished(dataset: str, all_params: Params) -> None:
    """Moves saved states and phases to today's keys, and adopts the finished trainings of an unfinished stage."""
    entry = all_params.entry(dataset)
    # What was begun as pix2pix_hd is each_alone now, which the entry may not list.
    tables = entry.tables.model_copy(update={"methods": [*entry.tables.methods, "each_alone"]})
    all_params = all_params.with_entry(dataset, entry.model_copy(update={"tables": tables}))
    for stage in (
        stage for stage in STAGES.values() if stage.has_checkpoints and not is_unused(stage.name, dataset, all_params)
    ):
        with suppress(InputError):  # an earlier stage has not run, so this one has not begun
            planned = plan(stage, dataset, all_params, Store(paths.store()))
            assert isinstance(planned.keys, TrainingKeys)
            for name, inputs in planned.inputs.items():
                if finished := earlier_trainings.move(planned.keys, inputs):
                    adopted.add(dataset, [Adoption(_key(planned, name), finished)])


def _of_output(planned: StagePlan, last: RunRecord) -> Rows:
    """Returns None if the output was made from other files, code or inputs, or by another version of its stage."""
    keys = planned.keys
    folder = paths.stage(keys.dataset, keys.stage.name)
    if not last.has_same_files_and_code(planned) or (last.inputs is None and not _is_locked_output(planned)):
        return None
    if keys.stage.section_names() and not last.settings and not own_records.is_proven(planned):
        return [Adoption("", key, UNPROVEN) for key in last.keys]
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
                may_differ = faults or attributes["source_kind"] in ("videos", "faceforensics", "edit")
                yield Adoption(_key(planned, name), key, ";".join(faults), name if may_differ else "")
            elif raw.issuperset(chain(old["files"], *map(dict.values, old["truth"].values()))):
                yield Adoption("", key, sequence=name)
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
        yield from (Adoption(_key(planned, name), "", sequence=name) for name in planned.inputs.keys() - known)


def _is_same_sequence(old: dict[str, Any], now: dict[str, Any] | None) -> bool:
    """Ignores the parameters that only one of the two releases has."""
    if not now:
        return False
    now = json.loads(json.dumps(now))
    shared = old["parameters"].keys() & now["parameters"]
    has_same_files = (old["files"], old["truth"]) == (now["files"], now["truth"])
    return has_same_files and all(old["parameters"][name] == now["parameters"][name] for name in shared)


def _faults(attributes: dict[str, Any]) -> list[str]:
    """Returns how a stored clip differs from one that is cut today. Its record lacks the flag of each correction."""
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
