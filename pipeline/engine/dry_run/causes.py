"""Says why the output of a stage is out of date. Each cause is a clause that can follow "because"."""

import json
from collections.abc import Iterable, Iterator
from typing import Any

from pipeline import params, paths
from pipeline.engine.cache.keys import StageKeys
from pipeline.engine.cache.records import RunRecord
from pipeline.engine.checkpoints.model_records import count_training_videos
from pipeline.engine.declaration import Stage
from pipeline.engine.plan import StagePlan
from pipeline.engine.sequence_jobs import SequenceJobs
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target
from pipeline.errors import format_names, with_unit
from pipeline.inference import provenance
from pipeline.io.manifest import Row
from pipeline.runtime import source_code

LOST = "a file of its output is lost or changed"
NOT_PULLED = "its output is missing, but `dvc pull` may have it"


def list_changes(plan: StagePlan, last: RunRecord, now: RunRecord) -> list[str]:
    """Compares two records of a stage, and returns what has changed."""
    keys = plan.keys
    causes = [*changed_settings(keys.stage, keys.entry, last), *raised_version(keys, last)]
    if last.inputs is None:
        return causes
    changed_files = [name for name in now.files if last.files.get(name, now.files[name]) != now.files[name]]
    modules = sorted(last.edited | now.edited)
    edited = [module for module in modules if last.edited.get(module) != now.edited.get(module)]
    causes += _clause([*changed_files, *map(_module_path, edited)], "has changed", "have changed")
    causes += _changed_inputs(plan, last.inputs, now.inputs or {})
    return causes


def changed_sequences(plan: StagePlan, now: RunRecord, missing: list[str], clips: list[Row]) -> list[str]:
    """Returns which sequences are new or gone, if the stage `clips` has no record.

    `missing`: the sequences to cut. `clips`: the manifest before the run.
    """
    sequences = {row["sequence"] for row in clips}
    added = _clause(_file_names(plan, [name for name in missing if name not in sequences]), "is new", "are new")
    return added + _clause(sorted(sequences - set(now.inputs or ())), "is gone", "are gone")


def added_training_videos(target: Target, clips: list[Row]) -> int:
    """Compares the number of training videos with the record of the model. A pulled model has no other history."""
    trained = provenance.read(paths.networks(target.folder)).get("dataset", {}).get("videos")
    return count_training_videos(clips) - int(trained) if trained else 0


def changed_training_data(target: Target, clips: list[Row]) -> list[str]:
    added = added_training_videos(target, clips)
    count = with_unit(added, "new video") if added > 0 else f"{with_unit(-added, 'video')} fewer"
    return [f"the training data has {count}"] if added else []


def possible_causes(keys: StageKeys, now: RunRecord, missing: list[str]) -> str:
    """Names all that may have changed, if the record does not tell."""
    raw_file = f"a raw file of {format_names(missing) or 'the footage'}"
    inputs = raw_file if keys.stage.per == "sequence" else "an earlier stage"
    return f"{' or '.join([*now.files, *map(_module_path, now.edited), inputs])} has changed"


def raised_version(keys: StageKeys, last: RunRecord) -> list[str]:
    """Returns a cause for each version of the output that is not the installed one."""
    owner = keys.backend or f"the application {keys.entry.application}"
    names = {name: f"the version of {owner}" for name in keys.versions if name != "cache_keys"}
    names["stage"] = "its version"
    pairs = ((title, last.versions.get(name, 1), keys.versions[name]) for name, title in names.items())
    return [f"{title} is {now} (was {was})" for title, was, now in pairs if was != now]


def changed_settings(stage: Stage, entry: params.Entry, last: RunRecord) -> list[str]:
    """Returns a cause for each setting that differs from the record."""
    sections = last.sections(entry)
    before = entry.model_copy(update=sections)
    changes = _differences(sections, {name: getattr(entry, name) for name in sections})
    if stage.derived_settings and stage.caches_phases:  # it uses only a part of the section `train`
        used = _differences({"train": stage.settings_of(before)["p"]}, {"train": stage.settings_of(entry)["p"]})
        changes = {name: cause for name, cause in changes.items() if name in used or not name.startswith("train.")}
    if (kind := last.settings.get("source", {}).get("kind", entry.source.kind)) != entry.source.kind:
        changes["source.kind"] = f"source.kind is {entry.source.kind} (was {kind})"
    if entry.recompute.get(stage.name, 0) != last.recompute:
        changes["recompute"] = "--recompute has asked for it" if stage.name in entry.recompute else "recompute is unset"
    return list(changes.values())


def _differences(before: dict[str, Any], now: dict[str, Any]) -> dict[str, str]:
    """Compares sections by their names, and returns a cause for each setting that differs."""
    return {
        name: f"{name} is {_format_value(new)} (was {_format_value(old)})"
        for section in now
        for name, old, new in _changed_values(section, before[section], now[section])
    }


def _changed_values(name: str, old: Any, new: Any) -> Iterator[tuple[str, Any, Any]]:
    if isinstance(old, params.Section) and isinstance(new, params.Section):
        ignored = new.not_in_key - {"filters"}  # they change no result, but they change the manifest
        old = {field: value for field, value in old if field not in ignored}
        new = {field: value for field, value in new if field not in ignored}
    elif isinstance(old, list) and isinstance(new, list) and any(isinstance(x, params.Section) for x in old + new):
        if len(old) != len(new):
            yield f"the length of {name}", len(old), len(new)
        length = min(len(old), len(new))
        old, new = dict(enumerate(old[:length])), dict(enumerate(new[:length]))
    if isinstance(old, dict) and isinstance(new, dict):
        for field in old | new:
            yield from _changed_values(f"{name}.{field}", old.get(field, "not set"), new.get(field, "not set"))
    elif old != new:
        yield name, old, new


def _format_value(value: Any) -> str:
    """Formats a value as in params.yaml."""
    if isinstance(value, str) and value:
        return value
    return json.dumps(value, default=lambda section: section.key_fields(), ensure_ascii=False)


def _file_names(plan: StagePlan, sequences: list[str]) -> list[str]:
    """Returns the file of each video, and the name of any other sequence."""
    if isinstance(plan.kind, SequenceJobs) and isinstance(plan.keys.entry.source, params.VideoFiles):
        return [plan.kind.sequences[name].files[0] for name in sequences]
    return sequences


def _changed_inputs(plan: StagePlan, before: dict[str, str], now: dict[str, str]) -> list[str]:
    changed = [name for name in now if before.get(name, now[name]) != now[name]]
    added = [name for name in now if name not in before]
    removed = [name for name in before if name not in now]
    if plan.keys.stage.per == "sequence":
        causes = _clause(_file_names(plan, added), "is new", "are new") + _clause(removed, "is gone", "are gone")
        if changed:
            causes.append(f"raw files of {format_names(changed)} have changed")
        return causes
    names = [*changed, *added]
    causes = new_results(names)
    causes += _clause([name for name in removed if name in STAGES], "is no longer used", "are no longer used")
    if "given" in changed:
        causes.append("the given maps have changed")
    if "split_facts" in names + removed:
        causes.append("the groups or the unusable test videos have changed")
    if "own_labels" in names + removed:
        causes.append(f"{paths.own_labels(plan.keys.dataset)} has changed")
    return causes


def new_results(names: list[str]) -> list[str]:
    return _clause([stage for stage in STAGES if stage in names], "has new results", "have new results")


def _clause(names: Iterable[str], singular: str, plural: str) -> list[str]:
    names = list(names)
    verb = singular if len(names) == 1 else plural
    return [f"{format_names(names)} {verb}"] if names else []


def _module_path(module: str) -> str:
    file = source_code.module_file(module)
    return file.relative_to(source_code.ROOT).as_posix() if file else module
