"""Chooses `extra_maps` for the maps that lie beside new footage."""

import re
from collections.abc import Mapping, Sequence, Set
from pathlib import Path
from typing import Any

import numpy as np

from pipeline import params
from pipeline.errors import InputError, format_names
from pipeline.params.extra_maps import INPUT
from pipeline.preprocessing.clips import given_maps
from pipeline.preprocessing.clips.given_maps.files import CONTROL, MapsOfSequences
from pipeline.preprocessing.clips.given_maps.reading import Values
from pipeline.preprocessing.clips.sources import SourceSequence
from pipeline.project.choices import Choices
from pipeline.project.raw_data import map_meaning
from pipeline.runtime.progress import notice, track
from pipeline.tasks import Task

EXACT = re.compile(r"normal|seg|flow|densepose")
"""These maps look like pictures, but the mean of two of their colours would be wrong."""
SAMPLES = 3
"""This many frames of this many sequences tell what the values of a map mean."""


def settings(
    beside: Mapping[str, MapsOfSequences], sequences: Sequence[SourceSequence], root: Path, task: Task, choices: Choices
) -> dict[str, dict[str, Any]]:
    """Returns `extra_maps` for the maps `beside` the footage. The generator sees only the task's input map."""
    _check_choices(beside.keys(), task, choices)
    maps: dict[str, dict[str, Any]] = {}
    for word, map_files in beside.items():
        if _is_replaced(word, task, choices):
            continue
        try:
            _require_usable(sequences, root, map_files)
            frames, is_picture = _sample_frames(
                sequences, root, map_files, name=word, layer=choices.exr_layers.get(word)
            )
        except InputError as problem:
            _report_unusable(word, problem, task, choices)
            continue
        name = _map_name(word, task, taken=maps.keys())
        content = map_files[sequences[0].name][0].lower() if word == CONTROL else name
        meaning, is_smooth = _guess_meaning(name, content, frames, is_picture=is_picture)
        maps[name] = _section(name, word, meaning, is_smooth=is_smooth, task=task, choices=choices)
    if task.input_map and task.input_map not in maps and not task.estimates_depth:
        raise InputError(f"{root} has no {task.input_map} maps: name their files with --map {task.input_map}=PATTERN")
    return maps


def _check_choices(words: Set[str], task: Task, choices: Choices) -> None:
    if unknown := sorted(choices.exr_layers.keys() - words):
        raise InputError(f"--exr-layer: there is no map {unknown[0]}; the maps are: {', '.join(words) or 'none'}")
    if task.estimates_depth and choices.maps and "depth" not in choices.maps and not choices.estimate_depth:
        notice("warning: no --map is called depth, so a model computes the depth")


def _is_replaced(word: str, task: Task, choices: Choices) -> bool:
    """Returns whether this map is added elsewhere. That holds for the input of pairs, and for estimated depth."""
    return (task.learns_from_pairs and word == INPUT) or (choices.estimate_depth and task.is_input(word))


def _report_unusable(word: str, problem: InputError, task: Task, choices: Choices) -> None:
    """Raises InputError if the user or the task has asked for the map. Otherwise, warns."""
    is_named = word in choices.maps or word in choices.exr_layers
    if is_named or task.is_input(word):
        remedy = "; with --estimate-depth, a model computes the depth" if task.estimates_depth and not is_named else ""
        raise InputError(f"the {word} maps cannot be used: {problem}{remedy}") from None
    notice(f"warning: the {word} maps are not used: {problem}")


def _map_name(word: str, task: Task, taken: Set[str]) -> str:
    """Returns the name in `extra_maps` for the files that are named with this word."""
    if task.is_input(word) and task.input_map not in taken:
        return task.input_map
    if word.startswith("depth") and "depth" not in taken:
        return "depth"
    name = re.sub(r"\W", "_", word)
    return f"given_{name}" if params.TAKEN_NAMES.fullmatch(name) else name


def _guess_meaning(name: str, content: str, frames: list[Values], *, is_picture: bool) -> tuple[str, bool]:
    """Returns the map's `meaning`, and whether to scale it smoothly, which keeps thin lines.

    `content`: the name of the map or its file, whichever says what it shows.
    """
    if any(depth in content for depth in params.DEPTH_MAPS):
        return map_meaning.guess_for_depth(name, frames, is_picture=is_picture), False
    meaning = map_meaning.guess_for_other_map(frames)
    return meaning, meaning == "picture" and is_picture and not EXACT.search(content)


def _section(name: str, word: str, meaning: str, *, is_smooth: bool, task: Task, choices: Choices) -> dict[str, Any]:
    """Returns the settings of one map, without those that keep their defaults."""
    options = {"named": word if word != name else None, "layer": choices.exr_layers.get(word), "smooth": is_smooth}
    section: dict[str, Any] = {"backend": "given"}
    if any(options.values()):
        section["options"] = {option: value for option, value in options.items() if value}
    section |= {"input": name == task.input_map, "meaning": meaning}
    if choices.for_diffusion and name in params.DEPTH_MAPS and meaning != "picture":
        section["stretch"] = True
    return section


def _require_usable(sequences: Sequence[SourceSequence], root: Path, map_files: dict[str, list[str]]) -> None:
    if without := [sequence.name for sequence in sequences if sequence.name not in map_files]:
        raise InputError(
            f"there are none for {format_names(without)}: add them, or choose the footage with --footage PATTERN"
        )
    # With `single_pass`, only the headers of the videos are read.
    opened = [sequence for sequence in sequences if not sequence.parameters.get("single_pass")]
    for sequence in track(opened, "checking the maps" if len(opened) > 1 else "", len(opened)):
        given_maps.pair_with_frames(sequence, root, map_files[sequence.name])


def _sample_frames(
    sequences: Sequence[SourceSequence], root: Path, map_files: MapsOfSequences, *, name: str, layer: str | None
) -> tuple[list[Values], bool]:
    """Returns a few maps of a few sequences, and whether all are pictures: of 8 bits, or from a video in colours."""
    frames, is_picture = [], True
    for n in _sample_indices(len(sequences)):
        maps = given_maps.pair_with_frames(sequences[n], root, map_files[sequences[n].name], layer=layer).maps
        own = [next(maps.read([t], grey=False, name=name)) for t in _sample_indices(len(maps))]
        is_picture &= own[0].dtype == np.uint8 or maps.is_colour_video
        frames += own
    return frames, is_picture


def _sample_indices(count: int) -> list[int]:
    """Returns the middles of SAMPLES equal parts of range(count)."""
    return sorted({(2 * n + 1) * count // (2 * SAMPLES) for n in range(SAMPLES)})
