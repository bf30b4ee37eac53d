"""Splits sequences into training and testing, by `source.splits`, or by `source.sequences` and the test groups."""

from collections.abc import Collection, Mapping, Sequence
from pathlib import Path

from pipeline import params, paths
from pipeline.errors import InputError, format_names
from pipeline.io import folders, tables
from pipeline.io.patterns import normalize
from pipeline.preprocessing.clips import groups
from pipeline.preprocessing.clips.published_splits import HELD_OUT, splits_of_sequences
from pipeline.preprocessing.clips.sources.sequence_parameters import TestFrames
from pipeline.runtime.progress import notice

Source = params.Videos | params.Frames | params.FaceForensics

TRAIN_ONLY = "train_only"
"""In `source.sequences`, this split ignores `source.test_frames`, which `train` follows."""
SPLITS: dict[str, TestFrames | None] = {"train": 0, "test": "all", "none": None, TRAIN_ONLY: 0}
"""Value in the table -> test frames. Sequences with None are not used."""


def test_frames(
    source: Source,
    default: dict[str, TestFrames],
    files: Sequence[str] = (),
    files_by_sequence: Mapping[str, Sequence[str]] | None = None,
) -> dict[str, TestFrames]:
    """Returns how many frames of each sequence are for testing, as a table says.

    Sequences with the split `none` are left out. If there is no table, returns `default`, which has all sequences.
    `files`: all raw files. `files_by_sequence`: the files of each sequence, unless it is a video.
    """
    if not source.splits:
        listed = _from_sequence_table(source, default, files, files_by_sequence) if source.sequences else default
        held_out = _in_test_groups(source, default)
        return {name: "all" if name in held_out else frames for name, frames in listed.items()}
    path = paths.raw(source.path) / source.splits
    split_of = _read_split_table(path, default)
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


def _in_test_groups(source: Source, sequences: Collection[str]) -> set[str]:
    if not (source.group_by and source.test_groups):
        return set()
    members, names = groups.by_group(sequences, source.group_by), [*map(normalize, source.test_groups)]
    if unknown := [name for name in names if name not in members]:
        problem = f"source.test_groups: there is no group {format_names(unknown)} in {source.path}"
        problem += f": choose from {format_names([*members], most=10) or 'none'}"
        if unknown == names:
            raise InputError(problem)
        notice(f"warning: {problem}")
    return {sequence for name in names for sequence in members.get(name, ())}


def _from_sequence_table(
    source: Source,
    default: dict[str, TestFrames],
    files: Sequence[str],
    files_by_sequence: Mapping[str, Sequence[str]] | None,
) -> dict[str, TestFrames]:
    """Returns the test frames as `source.sequences` says. Files may have come or gone since it was written."""
    path = paths.raw(str(source.sequences))
    split_of = _read_split_table(path, default, "sequences")
    if not default.keys() <= split_of.keys():
        rows = tables.read(path, ("sequence", "split"))
        published_as = {row.get("published") for row in rows if row["split"].lower() == "test"}
        tested = (published_as & set(HELD_OUT)) or set(HELD_OUT)
        own_files = files_by_sequence or {name: [name] for name in default}
        root = folders.root(paths.raw(source.path))
        has_published = any(row.get("published") for row in rows)  # older KAIST datasets keep their split
        for name, published in splits_of_sequences(root, files, own_files, kaist_sets=has_published).items():
            if published in HELD_OUT:
                split_of.setdefault(name, "test" if published in tested else "none")
    # A sequence that `source.test_videos` or `source.test_sequences` names is used even if its split is none.
    used = {name: frames for name, frames in default.items() if split_of.get(name) != "none" or frames == "all"}
    used |= {name: 0 for name, frames in used.items() if split_of.get(name) == TRAIN_ONLY and frames != "all"}
    return {name: "all" if split_of.get(name) == "test" else frames for name, frames in used.items()}


def leaves_out_most(source: params.Frames | params.VideoFiles) -> bool:
    """Returns whether the table `source.sequences` gives more than half of its rows the split `none`."""
    if not source.sequences:
        return False
    splits = list(_read_split_table(paths.raw(source.sequences), (), "sequences").values())
    return 2 * splits.count("none") > len(splits)


def _read_split_table(path: Path, sequences: Collection[str], setting: str = "splits") -> dict[str, str]:
    """Returns the split of each sequence in the table."""
    if not path.is_file():
        raise InputError(
            f"source.{setting}: there is no {path}; it must be a table with the columns sequence and split"
        )
    known = {tables.normalize_name(sequence): sequence for sequence in sequences}
    known |= {sequence: sequence for sequence in sequences}
    split_of: dict[str, str] = {}
    for row in tables.read(path, ("sequence", "split")):
        name, split = row["sequence"], row["split"].lower()
        sequence = known.get(name, known.get(tables.normalize_name(name), name))
        if split not in SPLITS:
            raise InputError(f"{path}: the split of {name} is {row['split']!r}, it must be one of {', '.join(SPLITS)}")
        if sequence in split_of:
            raise InputError(f"{path}: {name} has two rows")
        split_of[sequence] = split
    return split_of
