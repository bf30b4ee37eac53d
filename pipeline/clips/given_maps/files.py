"""Tells which raw files are a given map of which sequence."""

from collections.abc import Sequence
from pathlib import Path

from pipeline.clips.given_maps import finding
from pipeline.clips.sources import Item
from pipeline.io import video_tables

CONTROL = "control"
"""The map of the control videos that a table names."""

MapsOfSequences = dict[str, list[str]]
"""The name of a sequence -> the files of one of its maps."""


def files_of(word: str, items: Sequence[Item], root: Path, files: Sequence[str]) -> MapsOfSequences:
    """Returns the files of the map that is named `word`, for each sequence that has it."""
    footage = {item.name: item.files[0] for item in items if item.files}
    rendered: dict[str, list[str]] = {item.name: [] for item in items if "render" in item.parameters}
    listed = video_tables.read(root, files).control_of if word == CONTROL else {}
    of_tables = {name: [listed[file]] for name, file in footage.items() if file in listed}
    return rendered if rendered and word == "depth" else finding.files_of(word, footage, files) | of_tables
