"""Splits sequences into training and testing, by `source.splits`, or by their published split and their groups."""

from collections.abc import Collection, Mapping, Sequence
from pathlib import Path

from pipeline import params, paths
from pipeline.errors import InputError, format_names
from pipeline.io import folders, tables
from pipeline.io.patterns import normalize
from pipeline.io.video.files import VIDEOS
from pipeline.preprocessing.clips import groups
from pipeline.preprocessing.clips.published_splits import HELD_OUT, most_held_out, splits_of_sequences
from pipeline.preprocessing.clips.published_splits.file_splits import require_held_out_files
from pipeline.preprocessing.clips.sources.sequence_parameters import TestFrames
from pipeline.runtime.progress import notice

Source = params.Videos | params.Frames | params.FaceForensics

TRAIN_ONLY = "train_only"
"""In `source.sequences`, this split ignores `source.test_frames`, which `train` follows."""
SPLITS: dict[str, TestFrames | None] = {"train": 0, "test": "all", "none": None, TRAIN_ONLY: 0}
"""Value in the table -> test frames. Sequences with None are not used."""
NAME_TITLES = "sequence", "video", "file", "filename", "folder", "path", "name"
LAYOUTS = [(name, split) for split in ("split", "subset", "set") for name in NAME_TITLES]
"""The titles that the two columns of a table may have."""


def at_end(source: Source | params.Paired, *, has_tests: bool = False) -> TestFrames:
    """Returns the test frames of a training sequence. `has_tests`: other sequences are all for testing."""
    if source.test_frames is None:
        return 0 if has_tests else "end"
    return source.test_frames


def test_frames(
    source: Source,
    default: dict[str, TestFrames],
    files: Sequence[str] = (),
    files_by_sequence: Mapping[str, Sequence[str]] | None = None,
) -> dict[str, TestFrames]:
    """Returns how many frames of each sequence are for testing, as a table or the published split says.

    Sequences with the split `none` are left out. `default` has all sequences, and counts where nothing else does.
    `files`: all raw files. `files_by_sequence`: the files of each sequence, unless it is a video.
    """
    if not source.splits:
        files = source.without_ignored_splits(files)
        listed = _as_listed(source, default, files, files_by_sequence or {name: [name] for name in default})
        held_out = _in_test_groups(source, default) | {name for name in listed if listed[name] == "all"}
        if held_out and source.test_frames is None:
            listed = {name: 0 if frames == "end" else frames for name, frames in listed.items()}
        _check_groups(source, listed)
        return {name: "all" if name in held_out else frames for name, frames in listed.items()}
    path = paths.raw(source.path) / source.splits
    split_of = _read_split_table(path, default)
    _refuse_rows(path, [name for name in split_of if name not in default], source)
    if missing := [sequence for sequence in default if sequence not in split_of]:
        raise InputError(f"{path}: has no row for {format_names(missing)}: add one with the split train, test or none")
    used = {sequence: frames for sequence in default if (frames := SPLITS[split_of[sequence]]) is not None}
    _check_groups(source, used)
    return used


def _refuse_rows(table: Path, unknown: list[str], source: Source) -> None:
    if unknown:
        raise InputError(
            f"{table}: there is no {format_names(unknown)} in {source.path}: correct or delete each such row; "
            "if a spreadsheet has changed the names, import their column as text"
        )


def _check_groups(source: Source, sequences: Collection[str]) -> None:
    """Raises InputError for a sequence whose group is unclear, because it may show a test group."""
    if not (pattern := source.group_by):
        return
    if others := [path for path in sequences if path and not groups.follows(path, pattern)]:
        raise InputError(
            f"source.group_by '{pattern}' does not match {format_names(others)} in {source.path}, "
            "so the group is unknown: rename or move each, or change the pattern"
        )
    tested = {tables.loose_name(name): name for name in source.test_groups}
    for group, members in groups.by_group(sequences, pattern).items():
        if (similar := tested.get(tables.loose_name(group))) and group not in map(normalize, source.test_groups):
            raise InputError(
                f"{members[0]} in {source.path} has the group {group}, which looks like the test group {similar}: "
                f"rename it, or add {group} to source.test_groups"
            )


def unknown_groups(source: params.Frames | params.VideoFiles, sequences: Collection[str]) -> str:
    """Names the test groups that have none of these paths. Empty if there are none."""
    members = groups.by_group(sequences, source.group_by or "")
    unknown = format_names([name for name in map(normalize, source.test_groups) if name not in members])
    return unknown and f"source.test_groups: there is no group {unknown} in {source.path}"


def _in_test_groups(source: Source, sequences: Collection[str]) -> set[str]:
    if not (source.group_by and source.test_groups and sequences):
        return set()
    members, names = groups.by_group(sequences, source.group_by), [*map(normalize, source.test_groups)]
    if problem := unknown_groups(source, sequences):
        problem += f": choose from {format_names([*members], most=10) or 'none'}"
        if members.keys().isdisjoint(names):
            raise InputError(problem)
        notice(f"warning: {problem}")
    return {sequence for name in names for sequence in members.get(name, ())}


def _as_listed(
    source: Source, default: dict[str, TestFrames], files: Sequence[str], own_files: Mapping[str, Sequence[str]]
) -> dict[str, TestFrames]:
    """Returns the test frames as `source.sequences` says. A sequence without a row follows its published split."""
    table = paths.raw(source.sequences) if source.sequences else None
    split_of = _read_split_table(table, default, "sequences") if table else {}
    is_complete = default.keys() <= split_of.keys()
    if table and default:
        # The row of deleted footage is harmless, unless it was for testing, or may mean a sequence without a row.
        unknown = split_of.keys() - default.keys() - set(files)
        _refuse_rows(table, sorted(name for name in unknown if split_of[name] == "test" or not is_complete), source)
    if not is_complete:
        rows = _read_rows(table) if table else []
        # Older KAIST datasets keep their split.
        kaist_sets = source.test_frames is None or any(row.get("published") for row in rows)
        published = splits_of_sequences(folders.root(paths.raw(source.path)), files, own_files, kaist_sets=kaist_sets)
        if table:
            published_as = {row.get("published") for row in rows if row["split"].lower() == "test"}
            tested = (published_as & set(HELD_OUT)) or set(HELD_OUT)
        else:
            tested = {most_held_out(published[name] for name in default)}
            if any(published.values()) and not all(published.values()):  # those without a split are trained on
                require_held_out_files(folders.root(paths.raw(source.path)), files)
        # The user has chosen footage that is all held out, such as `frames: val`, to train on it.
        if table or any(published[name] not in HELD_OUT for name in default):
            for name in (name for name in published if published[name] in HELD_OUT):
                split_of.setdefault(name, "test" if published[name] in tested else "none")
    # A sequence that `source.test_videos` or `source.test_sequences` names is used even if its split is none.
    used = {name: frames for name, frames in default.items() if split_of.get(name) != "none" or frames == "all"}
    used |= {name: 0 for name, frames in used.items() if split_of.get(name) == TRAIN_ONLY and frames != "all"}
    return {name: "all" if split_of.get(name) == "test" else frames for name, frames in used.items()}


def _read_split_table(path: Path, sequences: Collection[str], setting: str = "splits") -> dict[str, str]:
    """Returns the split of each sequence in the table."""
    if not path.is_file():
        raise InputError(
            f"source.{setting}: there is no {path}; it must be a table with the columns sequence and split"
        )
    known: dict[str, list[str]] = {}
    for sequence in sequences:
        known.setdefault(_loose_path(sequence), []).append(sequence)
    split_of: dict[str, str] = {}
    for row in _read_rows(path):
        name, split = row["sequence"], row["split"].lower()
        similar = known.get(_loose_path(name), [name])
        equal = [sequence for sequence in similar if tables.normalize_name(sequence) == tables.normalize_name(name)]
        sequence, *others = [name] if name in similar else equal or similar
        if others:
            raise InputError(f"{path}: {name} may mean {sequence} or {others[0]}: write the whole name")
        if split not in SPLITS:
            raise InputError(f"{path}: the split of {name} is {row['split']!r}, it must be one of {', '.join(SPLITS)}")
        if sequence in split_of:
            raise InputError(f"{path}: {name or 'the empty name'} has two rows: delete one")
        split_of[sequence] = split
    return split_of


def _read_rows(path: Path) -> list[dict[str, str]]:
    """Returns the rows, with the columns sequence and split under these titles."""
    rows = tables.read(path, *LAYOUTS)
    name, split = next(layout for layout in LAYOUTS if not rows or rows[0].keys() >= set(layout))
    return [row | {"sequence": row[name], "split": row[split]} for row in rows]


def _loose_path(path: str) -> str:
    return tables.loose_name(path.rpartition(".")[0] if path.lower().endswith(VIDEOS) else path)
