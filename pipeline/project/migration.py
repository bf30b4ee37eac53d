"""Brings the params.yaml of a release before 0.18 to today's defaults, without changing what stored results mean."""

from collections.abc import Iterator
from functools import reduce
from operator import getitem
from typing import Any

from ruamel.yaml.comments import CommentedMap

from pipeline import params, paths
from pipeline.engine.cache import stage_outputs
from pipeline.engine.stages import STAGES
from pipeline.params import yaml_file
from pipeline.params.changed_defaults import FAULTS, RECIPE, old_source_values, with_old_source
from pipeline.params.file import GROUPS, merge
from pipeline.project import edit_params

COMMENT = "only for results from before 0.18"
"""Stands after each line that goes when the clips are cut again."""
ABSENT = object()


def migrate(content: CommentedMap, older: list[str], *, with_top: bool) -> None:
    """Writes old values into the entries, and removes retired settings. `older`: the datasets with older results.

    `with_top`: also correct the defaults at the top. In a clone, git has done that, and dvc.lock has the old ones.
    """
    before = {name: _get(content, name) for name in FAULTS | RECIPE}
    if with_top:
        released = yaml_file.read(paths.release("params.yaml"))
        for name, old in (FAULTS | RECIPE).items():
            if before[name] in (ABSENT, old):
                edit_params.put(content, name.split("."), _get(released, name))
    entries = {(group, name): entry for group in GROUPS for name, entry in (content.get(group) or {}).items()}
    for (group, dataset), entry in entries.items():
        place, has_results = [group, dataset], group == "datasets" and dataset in older
        if not isinstance(entry, dict) or not (with_top or has_results):
            continue
        for name, old in (RECIPE | (FAULTS if has_results else {})).items():
            was = before[name] if with_top else _locked_default(name, dataset)
            was = old if was is ABSENT else was
            if _get(entry, name) is ABSENT and was != _get(content, name) and _counts(name, entry, content):
                edit_params.put(content, [*place, *name.split(".")], was, comment=COMMENT if name in FAULTS else "")
        if has_results:
            edit_params.put(content, [*place, "clips", "keep_older"], True, comment=COMMENT)
            for inner, old in [*old_source_values(entry.get("source"))]:
                comment = COMMENT if inner[0] not in ("carry", "things") else ""
                edit_params.put(content, [*place, "source", *inner], old, comment=comment)
    for entry in (content, *entries.values()):
        for section, name in [*_retired(entry)]:
            edit_params.remove(section, name)


def _counts(name: str, entry: dict[str, Any], top: dict[str, Any]) -> bool:
    """Returns whether the entry has the map that a setting is about, if it is about one."""
    section = name.partition(".")[0].removesuffix("_model")
    return section not in params.MAPS or bool(merge(top.get(section), entry.get(section) or {}).get("backend"))


def _locked_default(name: str, dataset: str) -> Any:
    stage = next(stage for stage in STAGES.values() if name.partition(".")[0] in stage.section_names())
    return _get(stage_outputs.lock_entry(stage, dataset).get("params", {}).get(str(paths.PARAMS)), name)


def _get(values: Any, name: str) -> Any:
    for key in name.split("."):
        values = values.get(key, ABSENT) if isinstance(values, dict) else ABSENT
    return values


def _retired(entry: Any) -> Iterator[tuple[Any, str]]:
    names = {name: section.retired for name, section in params.SECTIONS.items()}
    for section, retired in (names | {"source": params.OwnFiles.retired | params.Edit.retired}).items():
        if isinstance(values := _get(entry, section), dict):
            yield from ((values, name) for name in values if name in retired)


def drop_old_values(content: CommentedMap, place: list[str]) -> None:
    """Removes the lines with COMMENT from the entry at this place, but not from others that share its sections."""
    for name, value in [*reduce(getitem, place, content).items()]:
        if isinstance(value, CommentedMap):
            drop_old_values(content, [*place, name])
        elif name == "keep_older" or COMMENT in str(reduce(getitem, place, content).ca.items.get(name)):
            edit_params.put(content, [*place, name], value)  # this copies what is shared
            edit_params.remove(reduce(getitem, place, content), name)


def entry_of_model(settings: dict[str, Any], release: str) -> dict[str, Any]:
    """Returns the settings in the record of a model as an entry. That of an earlier release may lack later settings."""
    if [int(number) for number in release.split(".")[:2]] >= [0, 18]:
        return settings
    for name, old in (FAULTS | RECIPE).items():
        *parents, last = name.split(".")
        if isinstance(section := _get(settings, ".".join(parents)), dict):
            section.setdefault(last, old)
    settings["clips"]["keep_older"] = True
    settings["source"] = with_old_source(settings["source"])
    for section, name in [*_retired(settings)]:
        del section[name]
    return settings
