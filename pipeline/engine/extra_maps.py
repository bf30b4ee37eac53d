"""Finds the extra maps that people bring with their footage."""

from collections.abc import Sequence
from pathlib import Path

from pipeline import params
from pipeline.errors import InputError
from pipeline.params.extra_maps import INPUT
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.given_maps import GivenMap
from pipeline.preprocessing.clips.given_maps.files import find_map_files
from pipeline.preprocessing.clips.sources import find_sequences

GivenMaps = dict[tuple[str, str], GivenMap]
"""By the names of the map and of the sequence."""


def find_given_maps(entry: params.Entry, files: Sequence[str]) -> GivenMaps:
    """Finds the files of the maps whose backend is `given`, among the raw files."""
    settings = {name: p for name, p in entry.extra_maps.items() if p.backend == "given"}
    if not settings:
        return {}
    sequences = {sequence.name: sequence for sequence in find_sequences(entry.source, sorted(files))}
    root = raw_files.root(params.raw_path(entry.source) or Path()).resolve()
    given_maps = {}
    for name, p in settings.items():
        name_in_files = str(p.options.get("named") or name)
        by_sequence = find_map_files(name_in_files, entry.source, [*sequences.values()], root, files)
        for sequence_name, map_files in by_sequence.items():
            sequence, layer = sequences[sequence_name], p.options.get("layer")
            given_maps[name, sequence_name] = GivenMap(name, sequence, root, map_files, entry.clips, layer)
    return given_maps


def require_given(given_maps: GivenMaps, name: str, sequence: str) -> GivenMap:
    if name == INPUT and (name, sequence) not in given_maps:
        raise InputError(f"the target {sequence} has no input: add one that matches source.maps.{name}")
    if (name, sequence) not in given_maps:
        raise InputError(
            f"extra_maps.{name}.backend is given, but {sequence} is footage and has no such map of its own: "
            "add its files, check the patterns in source.footage and source.maps, or choose another backend"
        )
    return given_maps[name, sequence]
