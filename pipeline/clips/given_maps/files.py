"""Tells which raw files are a given map of which sequence."""

from collections.abc import Sequence
from pathlib import Path

from pipeline import params
from pipeline.clips.given_maps import array_files, finding
from pipeline.clips.sources import SourceSequence
from pipeline.errors import InputError
from pipeline.io import patterns, video_tables
from pipeline.io.file_order import sort_by_number
from pipeline.io.images.files import IMAGES
from pipeline.io.video.files import VIDEOS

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
    words = finding.find_map_names(files) if source.skip_controls else []
    maps = {
        word: find_map_files(word, source, sequences, root, files)
        for word in dict.fromkeys([CONTROL, *source.maps, *words])
    }
    return {word: own for word, own in maps.items() if own or word in source.maps}


def find_map_files(
    word: str, source: params.Source, sequences: Sequence[SourceSequence], root: Path, files: Sequence[str]
) -> MapsOfSequences:
    """Returns the files of the map `word`, for each sequence that has it.

    A map without a pattern in `source.maps` is found by this word in its path.
    """
    if word == "depth" and (rendered := [sequence.name for sequence in sequences if "render" in sequence.parameters]):
        return {name: [] for name in rendered}
    footage = {sequence.name: sequence.files[0] for sequence in sequences if sequence.files}
    listed = video_tables.read(root, files).control_of if word == CONTROL else {}
    from_tables = {name: [listed[file]] for name, file in footage.items() if file in listed}
    if isinstance(source, params.OwnFiles) and word in source.maps:
        return from_tables | _find_by_patterns(word, source, footage, files)
    return finding.find_by_name(word, footage, files) | from_tables


def _find_by_patterns(
    word: str, source: params.OwnFiles, footage: dict[str, str], files: Sequence[str]
) -> MapsOfSequences:
    """Returns the files of a map that has patterns in `source.maps`.

    `footage`: the first file of each sequence. Raises InputError if a map could belong to several.
    """
    readable = (file for file in files if file.lower().endswith(MAP_FILES))
    maps = patterns.group_by_name(patterns.match_maps(readable, source.maps[word], source.footage))
    name_of = patterns.match_footage(footage.values(), source.footage)
    for name, own in patterns.group_by_name(name_of).items():
        if name in maps and (same := _clashing_files(own) or _clashing_files(maps[name])):
            raise InputError(
                f"{same[0]} and {same[1]} have the same {{name}}, so the {word} maps cannot be paired: "
                "write {name} for each part of the paths that differs, in source.footage and source.maps"
            )
    return {
        sequence: sort_by_number(maps[name_of[file]]) for sequence, file in footage.items() if name_of[file] in maps
    }


def _clashing_files(files: list[str]) -> list[str]:
    """Returns two files that cannot belong to one recording, or none: two videos, or images in two folders."""
    places = {file if file.lower().endswith(VIDEOS) else file.rpartition("/")[0]: file for file in files}
    return list(places.values())[:2] if len(places) > 1 else []
