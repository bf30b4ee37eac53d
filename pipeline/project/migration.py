"""Brings the params.yaml of an earlier release to today's settings, without changing what stored results mean."""

from collections.abc import Iterator
from functools import reduce
from operator import getitem
from typing import Any

from ruamel.yaml.comments import CommentedMap

from pipeline import params, paths
from pipeline.engine.cache import records, stage_outputs
from pipeline.engine.stages import STAGES
from pipeline.params import earlier, yaml_file
from pipeline.params.earlier import ABSENT, BEFORE_0_18, BEFORE_0_19, RECIPE, get
from pipeline.params.file import GROUPS, merge
from pipeline.project import edit_params

MARK = "only for results from"
COMMENT = f"{MARK} an earlier release"
"""Stands after each line that `--recompute clips` removes."""


def migrate(content: CommentedMap, with_results: list[str]) -> None:
    """Removes the settings that no longer exist, and writes old defaults into the entries that rely on them.

    `with_results`: the datasets with results of an earlier release.
    """
    versions = content.get("versions")
    is_earlier_file = bool(versions) and "cache_keys" not in versions
    top_before = {name: _plain(content.get(name) or {}) for name in params.SHARED_SECTIONS}
    changed = BEFORE_0_19 | (BEFORE_0_18 if get(versions, "clips") == 1 else {})
    for name, old in changed.items() if is_earlier_file else ():
        if (new := get(yaml_file.read(paths.release("params.yaml")), name)) is not ABSENT and get(content, name) in (
            old,
            ABSENT,
        ):
            edit_params.put(content, name.split("."), new)
    entries = {(group, name): entry for group in GROUPS for name, entry in (content.get(group) or {}).items()}
    for (group, dataset), entry in entries.items():
        has_results = group == "datasets" and dataset in with_results
        if isinstance(entry, dict) and (is_earlier_file or (has_results and not versions)):
            top = top_before if versions else _locked_top(dataset, top_before)  # in a clone, git has changed it
            is_before_0_18 = has_results and records.is_before_0_18(dataset)
            for place, old in [*_changed_values(entry, top, content, is_before_0_18=is_before_0_18)]:
                is_choice = ".".join(place) in RECIPE or place[1] in ("carry", "things")
                is_fault = not is_choice and place[1] != "checkpoints"
                if has_results or is_choice:
                    edit_params.put(content, [group, dataset, *place], old, comment=COMMENT * is_fault)
    for dataset in with_results:
        _rename_ablation(content, dataset)
    for entry in (content, *entries.values()):
        for section, name in earlier.removed(entry):
            edit_params.remove(section, name)


def _rename_ablation(content: CommentedMap, dataset: str) -> None:
    """Keeps the stored rows `pix2pix_hd`, which were never pix2pixHD, under the name of what they are."""
    if any(paths.stage(dataset, "methods").glob(f"{earlier.ABLATION_WAS}-*")):
        methods = edit_params.parsed(content).entry(dataset).tables.methods
        renamed = ["each_alone" if name == earlier.ABLATION_WAS else name for name in methods]
        edit_params.put(content, ["datasets", dataset, "tables", "methods"], renamed)


def _changed_values(
    entry: dict[str, Any], top_before: dict[str, Any], top: dict[str, Any], *, is_before_0_18: bool
) -> Iterator[tuple[list[str], Any]]:
    """Yields the place and the old value of each setting that the entry leaves to a default which is another now."""
    before = merge(top_before, _plain(entry))
    old = {".".join(place): value for place, value in earlier.old_values(before, is_before_0_18=is_before_0_18)}
    inherited = {name: get(before, name) for name in BEFORE_0_18 | BEFORE_0_19 if get(entry, name) is ABSENT}
    for name, value in (inherited | old).items():
        section = name.partition(".")[0].removesuffix("_model")
        is_used = section not in params.MAPS or get(before, f"{section}.backend") is not None
        if is_used and value is not ABSENT and value != get(top, name):
            yield name.split(".", 2 if name.startswith("source.") else -1), value


def _locked_top(dataset: str, present: dict[str, Any]) -> dict[str, Any]:
    top = dict(present)
    for stage in reversed(STAGES.values()):
        locked = stage_outputs.lock_entry(stage, dataset).get("params", {}).get(str(paths.PARAMS), {})
        top |= {name: locked[name] for name in top.keys() & locked}
    return top


def _plain(values: Any) -> Any:
    return {name: _plain(value) for name, value in values.items()} if isinstance(values, dict) else values


def old_defaults(mapping: CommentedMap) -> Iterator[list[str]]:
    """Yields the place of each line with COMMENT."""
    for name, value in mapping.items():
        if isinstance(value, CommentedMap):
            yield from ([name, *place] for place in old_defaults(value))
        elif MARK in str(mapping.ca.items.get(name)):
            yield [name]


def drop_old_values(content: CommentedMap, place: list[str]) -> None:
    """Removes the lines with COMMENT from the entry at this place, but not from others that share its sections."""
    for *parents, name in [[*place, *inner] for inner in old_defaults(reduce(getitem, place, content))]:
        edit_params.put(content, [*parents, name], None)  # this copies what is shared
        edit_params.remove(reduce(getitem, parents, content), name)
