"""What the engine does for the stage `extra_maps`, which has a job NAME/CLIP for each map and clip.

Its manifest also has the column `use`, with the settings that change later results but not the stored values.
"""

import json
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from pipeline import params
from pipeline.clips import given_maps, raw_files
from pipeline.clips.given_maps import GivenMap
from pipeline.clips.sources import items_of
from pipeline.conditions.extra import Extra
from pipeline.errors import InputError
from pipeline.fingerprint import key_of
from pipeline.io.manifest import Row

Given = dict[tuple[str, str], GivenMap]
"""By the names of the map and of the sequence."""


def given(entry: params.Entry, files: Sequence[str]) -> Given:
    """Finds the maps with the back-end `given` among the raw files."""
    words = {name: p.options.get("named") or name for name, p in entry.extra_maps.items() if p.backend == "given"}
    items = {item.name: item for item in items_of(entry.source, sorted(files))} if words else {}
    root = raw_files.root(params.raw_path(entry.source) or Path()).resolve()
    return {
        (name, sequence): GivenMap(name, items[sequence], root, own, entry.clips)
        for name, word in words.items()
        for sequence, own in given_maps.files_of(str(word), [*items.values()], root, files).items()
    }


def require_given(found: Given, name: str, sequence: str) -> GivenMap:
    if (name, sequence) not in found:
        raise InputError(
            f"extra_maps.{name}.backend is given, but {sequence} has no such map of its own: "
            "put it beside the footage, as docs/guide/maps.md shows, or choose another back-end"
        )
    return found[name, sequence]


def jobs(
    entry: params.Entry, clips: list[Row], folder: Path, hashes: Mapping[str, str]
) -> tuple[dict[str, dict[str, Any]], dict[str, dict[str, Any]]]:
    """Returns the inputs and the arguments of each job. `folder` has the clips. `hashes`: those of the raw files."""
    found = given(entry, list(hashes))
    versions = {key: key_of({file: hashes[file] for file in one.files}) for key, one in found.items()}
    inputs, arguments = {}, {}
    for name, p in sorted(entry.extra_maps.items()):
        for row in clips:
            job = f"{name}/{row['clip']}"
            inputs[job] = {"map": name, "clips": row["key"]}
            arguments[job] = {"name": name, "clips": folder / row["clip"]}
            if p.backend == "given" and "sequence" in row:  # the placeholders of a dry run have none
                arguments[job]["given"] = require_given(found, name, row["sequence"])
                inputs[job]["given"] = versions[name, row["sequence"]]
    return inputs, arguments


def with_use(rows: list[Row], entry: params.Entry) -> list[Row]:
    use = {name: p.model_dump_json(include={"input", "range", "inverse"}) for name, p in entry.extra_maps.items()}
    return [{**row, "use": use[row["clip"].partition("/")[0]]} for row in rows]


def keys_of_clips(rows: list[Row]) -> dict[str, str]:
    """Takes the manifest. Returns a key for each clip, of only those maps that the generator sees."""
    seen: dict[str, dict[str, Any]] = {}
    for row in rows:
        name, _, clip = row["clip"].partition("/")
        if json.loads(row["use"])["input"]:
            seen.setdefault(clip, {})[name] = row["key"], row["use"]
    return {clip: key_of(maps) for clip, maps in seen.items()}


def describe(folder: Path, clips: list[Row], entry: params.Entry) -> None:
    """Adds the form and the range of each map to the output of the stage."""
    for name, p in entry.extra_maps.items():
        splits = {folder / name / row["clip"] / f"{name}.zip": row["split"] for row in clips}
        training = [file for file, split in splits.items() if split == "train"]
        Extra.of_clips(name, p, list(splits), training).save(folder / name)
