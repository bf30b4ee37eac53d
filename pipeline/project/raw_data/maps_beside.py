"""Chooses `extra_maps` for the maps that lie beside new footage."""

import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from pipeline import params
from pipeline.clips import given_maps
from pipeline.clips.given_maps.files import CONTROL, MapsOfSequences
from pipeline.clips.sources import Item
from pipeline.engine import preflight
from pipeline.errors import InputError, some_names
from pipeline.progress import notice, track
from pipeline.project.choices import Choices

EXACT = re.compile(r"depth|disparity|normal|seg|mask|flow|densepose")
"""The mean of two such values would be wrong. Other maps are drawings, whose thin lines need smooth scaling."""


def settings(
    beside: Mapping[str, MapsOfSequences], items: Sequence[Item], root: Path, task: str, choices: Choices
) -> dict[str, dict[str, Any]]:
    """Returns `extra_maps` for the maps `beside` the footage. The generator sees only the map that is the task."""
    maps: dict[str, dict[str, Any]] = {}
    for word, found in beside.items():
        try:
            _require_usable(items, root, found)
        except InputError as problem:
            if word in choices.maps or (word.startswith(task) and task == "depth"):
                raise InputError(f"the {word} maps cannot be used: {problem}") from None
            notice(f"warning: the {word} maps are not used: {problem}")
            continue
        name = "depth" if word.startswith("depth") and "depth" not in maps else re.sub(r"\W", "_", word)
        name = f"given_{name}" if params.TAKEN_NAMES.fullmatch(name) else name
        options: dict[str, Any] = {} if name == word else {"named": word}
        if not EXACT.search(found[items[0].name][0].lower() if word == CONTROL else word):
            options["smooth"] = True
        maps[name] = {"backend": "given", **({"options": options} if options else {}), "input": name == task}
    return maps


def _require_usable(items: Sequence[Item], root: Path, found: dict[str, list[str]]) -> None:
    preflight.require_in_project(["extra_maps"])
    if without := [item.name for item in items if item.name not in found]:
        raise InputError(f"there are none for {some_names(without)}: add them, or move this footage away")
    opened = [item for item in items if "single_pass" not in item.parameters]  # of the others, only headers are read
    for item in track(opened, "checking the maps" if len(opened) > 1 else "", len(opened)):
        given_maps.paired(item, root, found[item.name])
