"""Splits sequences into training and testing with the table `source.splits` or `source.sequences`, or with other
settings.
"""

from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from typing import Literal

from pipeline import params, paths
from pipeline.clips.published_splits import HELD_OUT, of_sequences
from pipeline.errors import InputError
from pipeline.io import folders, tables

TestFrames = int | Literal["all"]
"""The number of frames at the end of a sequence that are for testing. The frames before are for training."""

Source = params.Videos | params.Frames | params.FaceForensics

SPLITS: dict[str, TestFrames | None] = {"train": 0, "test": "all", "none": None}
"""Value in the table -> test frames. Sequences with None are not used."""


def test_frames(
    source: Source,
    default: dict[str, TestFrames],
    files: Sequence[str] = (),
    of_sequence: Mapping[str, Sequence[str]] | None = None,
) -> dict[str, TestFrames]:
    """Returns how many frames of each sequence are for testing, as a table says.
    Sequences with the split `none` are left out.

    If there is no table, returns `default`, which has all sequences.
    `files`: all raw files. `of_sequence`: the files of each sequence, unless it is a video.
    """
    if not source.splits:
        return _of_project(source, default, files, of_sequence) if source.sequences else default
    path = paths.raw(source.path) / source.splits
    split_of = _read(path, default)
    if missing := [sequence for sequence in default if sequence not in split_of]:
        raise InputError(
            f"{path}: has no row for {', '.join(missing[:10])}: add one with the split train, test or none"
        )
    if unknown := [sequence for sequence in split_of if sequence not in default]:
        raise InputError(
            f"{path}: there is no {unknown[0]} in {source.path}; there are {', '.join([*default][:10]) or 'none'}"
        )
    chosen = {sequence: SPLITS[split_of[sequence]] for sequence in default}
    return {sequence: frames for sequence, frames in chosen.items() if frames is not None}


def _of_project(
    source: Source,
    default: dict[str, TestFrames],
    files: Sequence[str],
    of_sequence: Mapping[str, Sequence[str]] | None,
) -> dict[str, TestFrames]:
    """Reads `source.sequences`. Files may have been added or removed since it was written."""
    path = paths.raw(str(source.sequences))
    split_of = _read(path, default, "sequences")
    if not default.keys() <= split_of.keys():
        tested = {
            row.get("published") for row in tables.read(path, ("sequence", "split")) if row["split"].lower() == "test"
        }
        tested = tested & {*HELD_OUT} or {*HELD_OUT}
        own_files = of_sequence or {name: [name] for name in default}
        for name, published in of_sequences(folders.root(paths.raw(source.path)), files, own_files).items():
            if published in HELD_OUT:
                split_of.setdefault(name, "test" if published in tested else "none")
    # see test_videos
    used = {name: frames for name, frames in default.items() if split_of.get(name) != "none" or frames == "all"}
    return {name: "all" if split_of.get(name) == "test" else frames for name, frames in used.items()}


def leaves_out_most(source: params.Frames | params.VideoFiles) -> bool:
    found = [*_read(paths.raw(source.sequences), (), "sequences").values()] if source.sequences else []
    return 2 * found.count("none") > len(found)


def _read(path: Path, sequences: Collection[str], setting: str = "splits") -> dict[str, str]:
    """Returns the split of each sequence in the table."""
    if not path.is_file():
        raise InputError(
            f"source.{setting}: there is no {path}; it must be a table with the columns sequence and split"
        )
    known = {tables.comparable(sequence): sequence for sequence in sequences} | {
        sequence: sequence for sequence in sequences
    }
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
