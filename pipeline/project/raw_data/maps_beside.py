"""Chooses `extra_maps` for the maps that lie beside new footage."""

import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import numpy as np

from pipeline import params
from pipeline.engine.checks import preflight
from pipeline.errors import InputError, format_names
from pipeline.params.extra_maps import INPUT
from pipeline.preprocessing.clips import given_maps
from pipeline.preprocessing.clips.given_maps.files import CONTROL, MapsOfSequences
from pipeline.preprocessing.clips.given_maps.reading import Values
from pipeline.preprocessing.clips.sources import SourceSequence
from pipeline.project.choices import Choices
from pipeline.project.raw_data import map_meaning
from pipeline.runtime.progress import notice, track

EXACT = re.compile(r"normal|seg|flow|densepose")
"""These maps look like pictures, but the mean of two of their colours would be wrong."""
SAMPLES = 3
"""This many frames of this many sequences tell what the values of a map mean."""


def settings(
    beside: Mapping[str, MapsOfSequences], sequences: Sequence[SourceSequence], root: Path, task: str, choices: Choices
) -> dict[str, dict[str, Any]]:
    """Returns `extra_maps` for the maps `beside` the footage. The generator sees only the map that is the task."""
    maps: dict[str, dict[str, Any]] = {}
    if unknown := sorted(choices.exr_layers.keys() - beside.keys()):
        raise InputError(f"--exr-layer: there is no map {unknown[0]}; the maps are: {', '.join(beside) or 'none'}")
    if task == "depth" and choices.maps and "depth" not in choices.maps and not choices.estimate_depth:
        notice("warning: no --map is called depth, so a model computes the depth")
    for word, map_files in beside.items():
        if task == "pairs" and word == INPUT:  # new_from_pairs.py checks and adds it
            continue
        if choices.estimate_depth and word.startswith("depth"):
            continue
        layer = choices.exr_layers.get(word)
        try:
            _require_usable(sequences, root, map_files)
            frames, is_picture = _sample_frames(sequences, root, map_files, name=word, layer=layer)
        except InputError as problem:
            if word in choices.maps or layer or (word.startswith(task) and task == "depth"):
                other = "" if word in choices.maps or layer else "; with --estimate-depth, a model computes the depth"
                raise InputError(f"the {word} maps cannot be used: {problem}{other}") from None
            notice(f"warning: the {word} maps are not used: {problem}")
            continue
        name = "depth" if word.startswith("depth") and "depth" not in maps else re.sub(r"\W", "_", word)
        name = f"given_{name}" if params.TAKEN_NAMES.fullmatch(name) else name
        options: dict[str, Any] = {} if name == word else {"named": word}
        if layer:
            options["layer"] = layer
        telling_name = map_files[sequences[0].name][0].lower() if word == CONTROL else name
        if any(depth in telling_name for depth in params.DEPTH_MAPS):
            meaning = map_meaning.guess_for_depth(name, frames, is_picture=is_picture)
        else:
            meaning = map_meaning.guess_for_other_map(frames)
            if meaning == "picture" and is_picture and not EXACT.search(telling_name):
                options["smooth"] = True  # keeps thin lines
        maps[name] = {"backend": "given", "options": options} if options else {"backend": "given"}
        maps[name] |= {"input": name == task, "meaning": meaning}
        if choices.for_diffusion and name in params.DEPTH_MAPS and meaning != "picture":
            maps[name]["stretch"] = True
    return maps


def _require_usable(sequences: Sequence[SourceSequence], root: Path, map_files: dict[str, list[str]]) -> None:
    preflight.require_in_project(["extra_maps"])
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
        _, maps, _ = given_maps.pair_with_frames(sequences[n], root, map_files[sequences[n].name], layer=layer)
        own = [next(maps.read([t], grey=False, name=name)) for t in _sample_indices(len(maps))]
        is_picture &= own[0].dtype == np.uint8 or maps.is_colour_video
        frames += own
    return frames, is_picture


def _sample_indices(count: int) -> list[int]:
    """Returns the middles of SAMPLES equal parts of range(count)."""
    return sorted({(2 * n + 1) * count // (2 * SAMPLES) for n in range(SAMPLES)})
