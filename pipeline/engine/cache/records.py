"""Records what the output of a stage was made from. A key only shows that something has changed; this shows what."""

import json
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any

from pydantic import ValidationError

from pipeline import params, paths
from pipeline.engine.cache import file_hashes, stage_outputs
from pipeline.engine.cache.keys import FORMULA, StageKeys
from pipeline.engine.declaration import Stage
from pipeline.engine.job_interface import Inputs
from pipeline.engine.plan import StagePlan
from pipeline.engine.sequence_jobs import footage_hash
from pipeline.engine.stages import STAGES
from pipeline.io import arrays, dvc_lock, outputs
from pipeline.io.store import Store
from pipeline.params import earlier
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
    versions: dict[str, int] = field(default_factory=dict)
    """Those of `StageKeys.versions`. One that is missing is 1."""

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
        return cls(
            sorted(plan.chosen.values()),
            settings,
            inputs,
            files,
            edited,
            keys.shared.get("recompute", 0),
            keys.versions,
        )

    @classmethod
    def last(cls, stage: Stage, dataset: str, store: Store) -> RunRecord | None:
        """Returns the record of the output, or of the last one if it has been removed. None if the stage never ran.

        Results from `dvc pull` have no record. dvc.lock has their settings.
        """
        in_use = sorted(stage_outputs.keys_in_use(stage.name, dataset, store))
        locked = stage_outputs.lock_entry(stage, dataset)
        with suppress(OSError, ValueError, TypeError):
            record = cls(**json.loads(store.record(stage.name, dataset).read_text()))
            if record.keys == in_use and record.versions:
                return record
            if record.keys == in_use:
                settings = earlier.in_todays_terms(record.settings, is_before_0_18=True)  # it names all settings
                versions = locked_versions(locked, stage.name, dataset)
                if "cache_keys" not in versions:  # otherwise, `update` has written a newer entry to dvc.lock
                    return replace(record, settings=settings, versions=versions)
        hashes = _locked_hashes(locked, dataset)
        files = {name: sha256 for name, sha256 in hashes.get(stage.name, {}).items() if not name.startswith("--")}
        recompute = int(hashes.get(stage.name, {}).get(file_hashes.RECOMPUTE, 0))
        settings, versions = locked_settings(locked, stage, dataset), locked_versions(locked, stage.name, dataset)
        if not locked and in_use and not _has_earlier_clips(dataset):  # nothing says what has made the output
            versions = {"cache_keys": FORMULA, "stage": stage.version}
        record = cls(in_use, settings, None, files, hashes.get(file_hashes.CODE, {}), recompute, versions)
        return record if in_use or settings else None

    def sections(self, entry: params.Entry) -> dict[str, Any]:
        """Returns the recorded sections, in the types of the entry. It lacks a source of another kind."""
        sections: dict[str, Any] = {}
        for name, values in self.settings.items():
            if name == "source" and "cache_keys" not in self.versions:
                unnamed = {*earlier.FOR_NEW_FOOTAGE} - entry.source.model_fields_set
                values = dict.fromkeys({*earlier.FOR_NEW_FOOTAGE} - unnamed, False) | values
                values = {setting: value for setting, value in values.items() if setting not in unnamed}
            with suppress(ValidationError):
                section = getattr(params.Entry.model_validate(dict(entry) | {name: values}), name)
                sections |= {name: section} if type(section) is type(getattr(entry, name)) else {}
        return sections

    def has_same_files_and_code(self, plan: StagePlan) -> bool:
        now, keys = RunRecord.from_plan(plan), plan.keys
        alone = file_hashes.hashes_of(keys.stage, keys.entry)  # the hash of a backend in `files` includes its imports
        named = self.files.keys() & {*now.files, *alone}
        code = {module for own in (keys, *keys.map_keys.values()) for module in own.code}
        has_same_code = {module: sha256 for module, sha256 in self.edited.items() if module in code} == now.edited
        return has_same_code and all(self.files[name] in (now.files.get(name), alone.get(name)) for name in named)

    def has_same_inputs(self, plan: StagePlan) -> bool:
        if self.inputs is not None:
            return self.inputs == _input_hashes(plan.keys.stage, plan.inputs)
        return not dvc_lock.has_other_inputs(stage_outputs.lock_entry(plan.keys.stage, plan.keys.dataset))

    def save(self, stage: Stage, dataset: str, store: Store) -> None:
        file, text = store.record(stage.name, dataset), json.dumps(vars(self))
        with suppress(OSError):  # no result depends on it
            if not file.is_file() or file.read_text() != text:
                with outputs.replacing(file) as new:
                    new.write_text(text)


def _has_earlier_clips(dataset: str) -> bool:
    attributes = (arrays.reading(file).attributes for file in paths.stage(dataset, "clips").glob("*/*.zip"))
    record = next((values for values in attributes if "source_kind" in values), None)
    return record is not None and "versions" not in record


def _locked_hashes(lock_entry: dict[str, Any], dataset: str) -> dict[str, Any]:
    return dict(lock_entry.get("params", {}).get(paths.file_hashes(dataset).as_posix(), {}))


def locked_versions(lock_entry: dict[str, Any], stage: str, dataset: str) -> dict[str, int]:
    """Returns the versions in dvc.lock, named as in `StageKeys.versions`. A clone has them among the hashes."""
    locked = lock_entry.get("params", {}).get(str(paths.PARAMS), {})
    versions = {name.removeprefix("versions."): locked[name] for name in locked if name.startswith("versions.")}
    in_project = {"stage" if name == stage else name: version for name, version in versions.items()}
    return dict(_locked_hashes(lock_entry, dataset).get(f"{file_hashes.VERSIONS}.{stage}", in_project))


def locked_settings(lock_entry: dict[str, Any], stage: Stage, dataset: str) -> dict[str, Any]:
    """Returns the sections with which a stage has last run, according to its entry in dvc.lock."""
    locked, hashes = lock_entry.get("params", {}).get(str(paths.PARAMS), {}), _locked_hashes(lock_entry, dataset)
    own = {name: locked.get(f"datasets.{dataset}.{name}") for name in stage.section_names()}
    own |= {
        name: hashes[name].get(file_hashes.SETTINGS, {})
        for name in params.OPTIONAL_SECTIONS
        if name in own.keys() & hashes
    }
    if whole_entry := locked.get(f"datasets.{dataset}"):  # before 0.17, DVC watched it in place of an optional section
        own = {name: whole_entry.get(name) or {} for name in own}
    settings = {name: merge(locked.get(name), values) for name, values in own.items() if values is not None}
    if "cache_keys" in locked_versions(lock_entry, stage.name, dataset):
        return earlier.without_removed(settings)
    return earlier.in_todays_terms(settings, is_before_0_18=is_before_0_18(dataset))


def is_before_0_18(dataset: str) -> bool:
    """Returns whether dvc.lock has clips of such a release."""
    locked = stage_outputs.lock_entry(STAGES["clips"], dataset)
    own = locked.get("params", {}).get(str(paths.PARAMS), {}).get(f"datasets.{dataset}.clips") or {}
    return locked_versions(locked, "clips", dataset).get("stage", 1) == 1 or "keep_older" in own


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
