"""Reads weights.csv, the table of all files that can be downloaded by name.

This module has the name of the table, so that an edited table counts as edited code: see `fingerprint.data_files`.
"""

import csv
from collections.abc import Collection
from difflib import get_close_matches
from pathlib import Path

from pipeline.errors import InputError
from pipeline.weights.known_file import KnownFile

TABLE = Path(__file__).with_name("weights.csv")


def table() -> dict[str, KnownFile]:
    with TABLE.open(newline="", encoding="utf-8") as file:
        return {row["name"]: KnownFile(**row) for row in csv.DictReader(file)}


def named(name: str) -> KnownFile:
    """Returns the row with this name. Raises InputError if there is none."""
    entries = table()
    if name not in entries:
        raise InputError(f"unknown weights {name}: `vid2vid weights list` shows all names{suggest_names(name)}")
    return entries[name]


def to_fetch(names: Collection[str]) -> list[str]:
    """Returns those of the names whose files are missing, and are not downloaded on first use."""
    return [
        name
        for name, entry in table().items()
        if name in names and not (entry.comes_when_needed or entry.file.is_file())
    ]


def suggest_names(wrong: str) -> str:
    """Returns the end of an error message that suggests names, or an empty string."""
    names = list(table())
    near = [name for name in names if wrong.lower() in name.lower()] or get_close_matches(wrong, names, n=3)
    return f"; did you mean {' or '.join(near[:3])}?" if near else ""
