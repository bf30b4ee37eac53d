"""Records what the output of a stage was made from. A key only shows that something has changed; this shows what."""

import json
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from pipeline import params, paths
from pipeline.engine.cache import file_hashes, stage_outputs
from pipeline.engine.cache.keys import StageKeys
from pipeline.engine.declaration import Stage
from pipeline.engine.job_interface import Inputs
from pipeline.engine.plan import StagePlan
from pipeline.engine.sequence_jobs import footage_hash
from pipeline.engine.stages import STAGES
from pipeline.io import outputs
from pipeline.io.store import Store
from pipeline.params.changed_defaults import with_old_source
from pipeline.params.file import merge
from pipeline.runtime.hashing import file_sha256, key_of


@dataclass(frozen=True)
class RunRecord:
    """Its fields are saved as JSON in the store."""

    keys: list[str]
    """The keys of the results in the output."""
    settings: dict[str, Any]
    """The values of each section."""
    inputs: dict[str, str] | None = None
    """A hash for each sequence, or for each stage that is read. None if only the fields above are known."""
    files: dict[str, str] = field(default_factory=dict)
    """The hashes of weights, a palette and a user's backend."""
    edited: dict[str, str] = field(default_factory=dict)
    """The hashes of edited modules."""
    recompute: int = 0

    @classmethod
    def from_plan(cls, plan: StagePlan) -> RunRecord:
        keys = plan.keys
        settings = keys.entry.model_dump(mode="json", include=set(keys.stage.section_names()))
        edited: dict[str, str] = {}
        files: dict[str, str] = {}
        for own in (keys, *keys.map_keys.values()):
            edited |= own.shared.get("edited", {})
            files |= _file_hashes(own)
        inputs = _input_hashes(keys.stage, plan.inputs)
        return cls(sorted(plan.chosen.values()), settings, inputs, files, edited, keys.shared.get("recompute", 0))

    @classmethod
    def last(cls, stage: Stage, dataset: str, store: Store) -> RunRecord | None:
        """Returns the record of the output, or of the last one if it has been removed. None if the stage never ran.

        Results from `dvc pull` or of release 0.5 and older have no record. dvc.lock has their settings.
        """
        in_use = sorted(stage_outputs.keys_in_use(stage.name, dataset, store))
        with suppress(OSError, ValueError, TypeError):
            record = cls(**json.loads(store.record(stage.name, dataset).read_text()))
            if record.keys == in_use:
                return record
        settings = locked_settings(stage_outputs.lock_entry(stage, dataset), stage.section_names(), dataset)
        hashes = stage_outputs.lock_entry(stage, dataset).get("params", {}).get(paths.file_hashes(dataset).as_posix())
        recompute = int((hashes or {}).get(stage.name, {}).get(file_hashes.RECOMPUTE, 0))
        return cls(in_use, settings, recompute=recompute) if in_use or settings else None

    def save(self, stage: Stage, dataset: str, store: Store) -> None:
        file, text = store.record(stage.name, dataset), json.dumps(vars(self))
        with suppress(OSError):  # no result depends on it
            if not file.is_file() or file.read_text() != text:
                with outputs.replacing(file) as new:
                    new.write_text(text)


def locked_settings(lock_entry: dict[str, Any], sections: list[str], dataset: str) -> dict[str, Any]:
    """Returns the sections with which a stage has last run, according to its entry in dvc.lock."""
    locked = lock_entry.get("params", {}).get(str(paths.PARAMS), {})
    own = {name: locked.get(f"datasets.{dataset}.{name}") for name in sections}
    hashes = lock_entry.get("params", {}).get(paths.file_hashes(dataset).as_posix(), {})
    own |= {
        name: hashes[name].get(file_hashes.SETTINGS, {})
        for name in params.OPTIONAL_SECTIONS
        if name in own.keys() & hashes
    }
    if whole_entry := locked.get(f"datasets.{dataset}"):  # before 0.17, DVC watched it in place of an optional section
        own = {name: whole_entry.get(name) or {} for name in own}
    if locked.get("versions.clips") == 1 and own.get("source"):
        own["source"] = with_old_source(own["source"])
    return {name: merge(locked.get(name), values) for name, values in own.items() if values is not None}


def _input_hashes(stage: Stage, inputs: dict[str, Inputs]) -> dict[str, str]:
    if stage.per == "sequence":
        return {name: footage_hash(job) for name, job in inputs.items()}
    known = {*STAGES, "own_labels", "given", "split_facts"}
    read = {name for job in inputs.values() for name in job if name in known}
    results = {name: {repr(job[name]) for job in inputs.values() if name in job} for name in sorted(read)}
    return {name: key_of({name: sorted(results[name])})[:16] for name in results}


def _file_hashes(keys: StageKeys) -> dict[str, str]:
    hashes = {keys.weights()[setting]: sha256 for setting, sha256 in keys.shared["weights"].items()}
    hashes |= keys.shared.get("own_losses", {})
    if "own_file" in keys.shared:
        hashes[keys.backend] = keys.shared["own_file"]
    if "source" in keys.stage.section_names() and (palette := params.palette_file(keys.entry.source)):
        hashes[str(palette)] = file_sha256(palette)
    return hashes
