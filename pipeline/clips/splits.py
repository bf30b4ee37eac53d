"""Splits sequences into training and testing with the table `source.splits`, or else with other settings of the source."""

from collections.abc import Collection
from pathlib import Path
from typing import Literal

from pipeline import params, paths
from pipeline.errors import InputError
from pipeline.io import tables

TestFrames = int | Literal["all"]
"""The number of frames at the end of a sequence that are for testing. The frames before are for training."""

SPLITS: dict[str, TestFrames | None] = {"train": 0, "test": "all", "none": None}
"""Value in the table -> test frames. Sequences with None are not used."""


def test_frames(source: params.Videos | params.Frames | params.FaceForensics, default: dict[str, TestFrames]) -> dict[str, TestFrames]:
    """Returns how many frames of each sequence are for testing, as the table says. Sequences with the split `none` are left out.

    If there is no table, returns `default`, which has all sequences.
    """
    if not source.splits:
        return default
    path = paths.raw(source.path) / source.splits
    split_of = _read(path, default)
    if missing := [sequence for sequence in default if sequence not in split_of]:
        raise InputError(f"{path}: has no row for {', '.join(missing[:10])}: add one with the split train, test or none")
    if unknown := [sequence for sequence in split_of if sequence not in default]:
        raise InputError(f"{path}: there is no {unknown[0]} in {source.path}; there are {', '.join([*default][:10]) or 'none'}")
    chosen = {sequence: SPLITS[split_of[sequence]] for sequence in default}
    return {sequence: frames for sequence, frames in chosen.items() if frames is not None}


def _read(path: Path, sequences: Collection[str]) -> dict[str, str]:
    """Returns the split of each sequence in the table."""
    if not path.is_file():
        raise InputError(f"source.splits: there is no {path}; it must be a table with the columns sequence and split")
    known = {tables.comparable(sequence): sequence for sequence in sequences} | {sequence: sequence for sequence in sequences}
    found: dict[str, str] = {}
    for row in tables.read(path, ("sequence", "split")):
        name, split = row["sequence"], row["split"].lower()
        sequence = known.get(name, known.get(tables.comparable(name), name))
        if split not in SPLITS:
            raise InputError(f"{path}: the split of {name} is {row['split']!r}, it must be one of {', '.join(SPLITS)}")
        if sequence in found:
            raise InputError(f"{path}: {name} has two rows")
        found[sequence] = split
    return found
