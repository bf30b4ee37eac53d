"""Reads and writes manifest.csv, which lists the results of a stage with their keys.

Later stages compute their own keys from these.

This module does not use pandas, which takes half a second to import.
"""

import csv
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from pipeline import paths
from pipeline.errors import InputError, as_input_error
from pipeline.io import folders, outputs, tables

INTEGER_COLUMNS = frozenset({"first_frame", "num_frames", "labelled", "height", "width"})
"""Columns with whole numbers."""

Row = dict[str, Any]

WHOLE = "*"
"""The value of the column `clip` for a result of the whole dataset.
For a result of a split, it is the name of the split."""

TRANSITION = "a transition between two shots"
"""A row of left_out.csv whose reason ends with this text is a transition, not a clip."""

TRAIN_IMAGE, TEST_IMAGE = "train_image", "test_image"
"""The splits of single labelled images. They are stored as clips of one frame, but only train and score the
segmentation model. Other stages do not see them."""


def write(folder: Path, rows: Sequence[Mapping[str, Any]]) -> None:
    write_table(paths.manifest(folder), rows, list(rows[0]) if rows else ["clip", "key"])


def write_table(path: Path, rows: Sequence[Mapping[str, Any]], columns: Sequence[str], *, escape: bool = True) -> None:
    """`escape`: keep spreadsheets from running text as formulas. Other programs would read the apostrophes."""
    has_return = any("\r" in str(value) for row in rows for value in row.values())  # csv would not quote it
    quoting: Any = csv.QUOTE_ALL if has_return else csv.QUOTE_MINIMAL
    with outputs.replacing(path) as new, new.open("w", newline="", encoding="utf-8") as file:
        writer = csv.DictWriter(file, columns, extrasaction="ignore", lineterminator="\n", quoting=quoting)
        writer.writeheader()
        escaped = ({name: tables.escape_formula(value) for name, value in row.items()} for row in rows)
        writer.writerows(escaped if escape else rows)


def read(folder: Path) -> list[Row]:
    """Returns rows with the columns clip and key. The stage `clips` has more: see preprocessing/clips/clips.py."""
    path = paths.manifest(folder)
    if not path.is_file():
        raise InputError(f"{path} is missing: the stage {folder.name} has not run; `dvc repro` runs stages in order")
    return read_table(path)


def read_unfiltered(folder: Path) -> list[Row]:
    """Returns the rows of `read`, and those of the clips that `clips.filters` drops. Their files are there, too."""
    return read_table(paths.all_clips(folder)) if folders.is_file(paths.all_clips(folder)) else read(folder)


def read_table(path: Path) -> list[Row]:
    """Reads a table with the column `clip`. The INTEGER_COLUMNS are converted to int."""
    with as_input_error(f"{path}: is damaged; run the stage again"), path.open(newline="", encoding="utf-8") as file:
        return [_parse_row(row) for row in csv.DictReader(file, strict=True)]


def _parse_row(row: dict[str, str]) -> Row:
    clip = row["clip"]  # a table without this column is damaged
    values = {
        name: int(value) if name in INTEGER_COLUMNS else tables.unescape_formula(value) for name, value in row.items()
    }
    return {"clip": clip, **values}


def read_left_out(clips_folder: Path) -> list[Row]:
    """Returns the clips that could not be used.

    The columns are item_key (the key of the sequence), clip, split, num_frames and reason.
    """
    path = paths.left_out(clips_folder)
    return read_table(path) if folders.is_file(path) else []


def keys(folder: Path) -> dict[str, str]:
    """Returns the key of each result of a stage."""
    return {row["clip"]: row["key"] for row in read(folder)}


def clips(clips_folder: Path, split: str | None = None) -> list[Row]:
    """Returns the clips of one split, or of both `train` and `test`."""
    splits = [split] if split else ["train", "test"]
    return [row for row in read(clips_folder) if row["split"] in splits]
