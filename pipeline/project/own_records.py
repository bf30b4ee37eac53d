"""Compares results of an earlier release with what they record of themselves: made_by.json, and a clip's attributes."""

import json
from pathlib import Path
from typing import Any

from pipeline import params, paths, weights
from pipeline.engine.cache.records import RunRecord
from pipeline.engine.checkpoints.model_records import footage_hash, portable
from pipeline.engine.plan import StagePlan
from pipeline.engine.stages import STAGES
from pipeline.inference import provenance
from pipeline.io import arrays, manifest
from pipeline.params import earlier
from pipeline.params.file import merge
from pipeline.preprocessing.clips import raw_files
from pipeline.runtime.graphs import reachable


def is_proven(planned: StagePlan) -> bool:
    """Returns whether the output records that it was made with the planned settings, from the planned inputs."""
    keys = planned.keys
    if keys.stage.per in ("sequence", "clip", "map"):
        return _clips_agree(planned)
    trained = "train_image_generator" if keys.stage.name == "train_image_generator" else "train"
    record = provenance.read(paths.networks(paths.stage(keys.dataset, trained)))
    if keys.stage.name == trained:
        p = keys.entry.train
        are_recorded = all(
            _recorded_hash(record, file, p) for file in (p.loss_files() | p.discriminator_files()).values()
        )
        return "settings" in record and are_recorded and not is_disproven(planned)
    has_same_footage = record.get("footage") == footage_hash(raw_files.last_scan(keys.dataset))
    return keys.stage.name in up_to("train") and has_same_footage and _settings_agree(planned, record)


def is_disproven(planned: StagePlan) -> bool:
    """Returns whether a model records other settings, clips, initial weights or code than the planned ones."""
    keys, p = planned.keys, planned.keys.entry.train
    record = provenance.read(paths.networks(paths.stage(keys.dataset, keys.stage.name)))
    if "settings" not in record:
        return False
    (inputs,) = planned.inputs.values()
    start = [weights.sha256_of(p.initial_weights)] if p.initial_weights and keys.stage.name == "train" else []
    hashes = p.own_hashes()
    return not (
        record["dataset"]["key"] == inputs["dataset"].get("train", "")
        and [*record["initial_weights"].values()] == start
        and all(_recorded_hash(record, file, p) in ("", hashes[name]) for name, file in p.own_files().items())
        and _settings_agree(planned, record)
    )


def _recorded_hash(record: dict[str, Any], file: Path, p: params.Train) -> str:
    """Returns "" if a file of the user's code is not recorded. Only the files of a generator are copied."""
    is_copied = p.generator.path and file in p.generator.own_files().values()
    name = provenance.copy_name(file, p.generator.path or file) if is_copied else portable(str(file))
    return str(record.get("own_files", {}).get(name, ""))


def up_to(stage: str) -> set[str]:
    """Returns the stage, and all that it depends on."""
    return reachable([stage], lambda name: STAGES[name].reads())


def _settings_agree(planned: StagePlan, record: dict[str, Any]) -> bool:
    """Compares the sections of this stage and of those before it that the dataset uses. Clips record their source."""
    keys = planned.keys
    used = (STAGES[name] for name in up_to(keys.stage.name) if manifest.read(paths.stage(keys.dataset, name)))
    names = {name for stage in used for name in stage.section_names()} - {"source", "extra_maps"}
    # A record leaves out the name of its dataset, and the imports that `update` has added.
    settings = merge(
        {"segmentation": {"weights_from": keys.entry.segmentation.weights_from}}, record.get("settings", {})
    )
    settings = merge(settings, {"train": {"generator": {"code": keys.entry.train.generator.code}}})
    return _sections_agree({name: settings.get(name) or {} for name in names}, keys.entry)


def _clips_agree(planned: StagePlan) -> bool:
    keys = planned.keys
    folder = paths.stage(keys.dataset, keys.stage.name)
    for name in manifest.keys(folder):
        attributes = (arrays.reading(file).attributes for file in (folder / name).glob("*.zip"))
        if not (record := next((values for values in attributes if "parameters" in values), None)):
            return False
        if keys.stage.per == "sequence":  # adoption compares the footage
            own, inputs = keys, record["inputs"]
        elif (inputs := planned.inputs.get(name)) is None:
            continue
        else:
            own, inputs = keys.for_job(inputs), json.loads(json.dumps(inputs))
        section = params.section_name(type(own.sections["p"]))
        if any(record["inputs"].get(stage, key) != key for stage, key in inputs.items() if stage in STAGES):
            return False
        recorded = record["parameters"]["p"]
        if keys.stage.per == "map":
            recorded = keys.entry.model_dump()["extra_maps"] | {inputs["map"]: recorded}
        if not _sections_agree({section: recorded}, keys.entry):
            return False
    return True


def _sections_agree(recorded: dict[str, Any], entry: params.Entry) -> bool:
    def in_keys(section: Any) -> Any:
        if isinstance(section, dict):
            return {name: in_keys(inner) for name, inner in section.items()}
        return portable(section.key_fields())

    settings = earlier.in_todays_terms(recorded, is_before_0_18=True)  # it only adds what a record lacks
    sections = RunRecord([], settings).sections(entry)
    return all(name in sections and in_keys(sections[name]) == in_keys(getattr(entry, name)) for name in recorded)
