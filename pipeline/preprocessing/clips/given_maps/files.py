"""Tells which raw files are a given map of which sequence."""

from collections.abc import Sequence
from pathlib import Path

from pipeline import params
from pipeline.errors import InputError
from pipeline.io import patterns, video_tables
from pipeline.io.file_order import sort_by_number
from pipeline.io.images.files import IMAGES
from pipeline.io.video.files import VIDEOS
from pipeline.preprocessing.clips.given_maps import array_files, finding
from pipeline.preprocessing.clips.sources import SourceSequence

CONTROL = "control"
"""The map of the control videos that a table names."""

EXACT_FILES = (*array_files.ARRAYS, *array_files.FLOAT_IMAGES)
MAP_FILES = (*VIDEOS, *IMAGES, *EXACT_FILES)

MapsOfSequences = dict[str, list[str]]
"""The name of a sequence -> the files of one of its maps."""


def find_all_maps(
    source: params.Frames | params.Videos | params.FaceForensics,
    sequences: Sequence[SourceSequence],
    root: Path,
    files: Sequence[str],
) -> dict[str, MapsOfSequences]:
    """Returns all maps that the source has."""
    guessed_names = [] if source.footage else finding.find_map_names(files)
    maps = {
        map_name: find_map_files(map_name, source, sequences, root, files)
        for map_name in dict.fromkeys([CONTROL, *source.maps, *guessed_names])
    }
    return {map_name: map_files for map_name, map_files in maps.items() if map_files or map_name in source.maps}


def find_map_files(
    map_name: str, source: params.Source, sequences: Sequence[SourceSequence], root: Path, files: Sequence[str]
) -> MapsOfSequences:
    """Returns the files of the map `map_name`, for each sequence that has it.

    A map without a pattern in `source.maps` is found by its name in its path.
    """
    if map_name == "depth" and (
        rendered := [sequence.name for sequence in sequences if "render" in sequence.parameters]
    ):
        return {name: [] for name in rendered}  # the renderer makes the depth, so there are no files
    footage = {sequence.name: sequence.files[0] for sequence in sequences if sequence.files}
    listed = video_tables.read(root, files).control_of if map_name == CONTROL else {}
    from_tables = {name: [listed[file]] for name, file in footage.items() if file in listed}
    if isinstance(source, params.OwnFiles) and map_name in source.maps:
        return from_tables | _find_by_patterns(map_name, source, footage, files)  # the user's pattern wins over a table
    return finding.find_by_name(map_name, footage, files) | from_tables  # a table wins over a guess


def _find_by_patterns(
    map_name: str, source: params.OwnFiles, footage: dict[str, str], files: Sequence[str]
) -> MapsOfSequences:
    """Returns the files of a map that has patterns in `source.maps`.

    `footage`: the first file of each sequence. Raises InputError if a map could belong to several.
    """
    readable = (file for file in files if file.lower().endswith(MAP_FILES))
    maps = patterns.group_by_name(patterns.match_maps(readable, source.maps[map_name], source.footage))
    name_of = patterns.match_footage(footage.values(), source.footage)
    for name, footage_files in patterns.group_by_name(name_of).items():
        if name in maps and (same := _clashing_files(footage_files) or _clashing_files(maps[name])):
            raise InputError(
                f"{same[0]} and {same[1]} have the same {{name}}, so the {map_name} maps cannot be paired: "
                "write {name} for each part of the paths that differs, in source.footage and source.maps"
            )
    return {
        sequence: sort_by_number(maps[name_of[file]]) for sequence, file in footage.items() if name_of[file] in maps
    }


def _clashing_files(files: list[str]) -> list[str]:
    """Returns two files that cannot belong to one recording, or none: two videos, or images in two folders."""
    by_recording = {}
    for file in files:
        recording = file if file.lower().endswith(VIDEOS) else file.rpartition("/")[0]
        by_recording[recording] = file
    return list(by_recording.values())[:2] if len(by_recording) > 1 else []
