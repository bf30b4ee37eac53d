"""Chooses the split of each sequence of a new data set, and writes it to data/NAME.sequences.csv."""

from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass
from itertools import pairwise
from pathlib import Path

from pipeline import paths
from pipeline.errors import InputError, format_names
from pipeline.io import manifest, tables
from pipeline.io.file_order import sort_by_number
from pipeline.preprocessing.clips import published_splits
from pipeline.preprocessing.clips.published_splits import HELD_OUT

COLUMNS = ["sequence", "split", "published", "reason"]
QUICK_SEQUENCES = {"train": 20, "test": 3}
"""They give about as many frames as the quick recipe asks for."""
SHORT = 20
"""In frames. Of many sequences, shorter ones are not chosen."""


@dataclass
class SequenceRow:
    """A sequence and its split: a row of the table."""

    sequence: str
    published: str
    """train, val, test, or empty."""
    num_frames: int | None = None
    """Unknown for a video."""
    has_labels: bool = False
    split: str = "train"
    reason: str = ""

    def leave_out(self, reason: str) -> None:
        self.split, self.reason = "none", reason


def choose(name: str, rows: Sequence[SequenceRow], path: Path, *, is_chosen: bool, few: bool) -> str | None:
    """Sets the split of the rows.

    Returns the setting `source.sequences`: None for ordinary footage, which needs no table.
    """
    _split_as_published(rows, path, is_chosen=is_chosen)
    if few:
        _keep_few(rows)
    if all(row.split == "train" and not row.published for row in rows):
        return None
    manifest.write_table(paths.sequences(name), [asdict(row) for row in rows], COLUMNS)
    return paths.sequences(name).as_posix()


def _split_as_published(rows: Sequence[SequenceRow], path: Path, *, is_chosen: bool) -> None:
    """Tests on test, or on val if test is missing or left out.

    `is_chosen`: the user has named the folder of the frames.
    """
    usable = [row for row in rows if row.split != "none"]
    names = {row.published for row in usable}
    tested = published_splits.most_held_out(names)
    if tested not in HELD_OUT:
        return
    if names <= {*HELD_OUT}:
        if is_chosen:
            return
        are_videos = usable[0].num_frames is None
        way = "name the folder of the videos as PATH" if are_videos else "name the folder of the frames with --frames"
        problem = (
            f"its folders or lists put frames of every sequence into the split {' or '.join(sorted(names))}, "
            "which is not trained on"
        )
        raise InputError(f"{path}: {problem}: add sequences for training, or to train on these all the same, {way}")
    for row in usable:
        if row.published == tested:
            row.split = "test"
        elif row.published == "val":
            row.leave_out("published as val")
        elif not row.published and "train" in names:
            row.leave_out("not in any published split")


def _keep_few(rows: Sequence[SequenceRow]) -> None:
    """Leaves out all but a few sequences of each split, for --quick.

    Without a published split, whole sequences are tested on: the ends of all would be too many frames.
    """
    usable = [row for row in rows if row.split != "none"]
    if len(usable) > sum(QUICK_SEQUENCES.values()) and all(row.split == "train" for row in usable):
        for row in _pick_evenly(usable, QUICK_SEQUENCES["test"], prefer_labels=False):
            row.split = "test"
    if any(row.split == "test" for row in usable):
        for split, count in QUICK_SEQUENCES.items():
            own = [row for row in usable if row.split == split]
            kept = {row.sequence for row in (_pick_evenly(own, count) if len(own) > count else own)}
            for row in (row for row in own if row.sequence not in kept):
                row.leave_out("because of --quick")


def _pick_evenly(rows: Sequence[SequenceRow], count: int, *, prefer_labels: bool = True) -> list[SequenceRow]:
    """Returns `count` evenly spaced rows, if possible of long sequences with labels."""
    long = [row for row in rows if (row.num_frames or SHORT) >= SHORT] or rows
    labelled = [row for row in long if row.has_labels]
    if prefer_labels and 0 < len(labelled) < count:
        return [*labelled, *[row for row in long if not row.has_labels][: count - len(labelled)]]
    long = labelled if prefer_labels and labelled else long
    return [long[(2 * n + 1) * len(long) // (2 * count)] for n in range(count)]


def lists_divide(root: Path, files: list[str], frames: dict[str, list[str]], *, stills: bool = False) -> bool:
    """Returns whether lists put long parts of one folder into different splits. Stills need no long parts."""
    split_of = published_splits.splits_of_files(root, files, [file for own in frames.values() for file in own])
    mixed = [own for own in frames.values() if len({split_of[file] for file in own} - {""}) > 1]
    if stills:
        return bool(mixed)
    changes = sum(split_of[before] != split_of[now] for own in mixed for before, now in pairwise(sort_by_number(own)))
    return 0 < changes * SHORT <= sum(map(len, mixed))


def has_published_test(table: str | None) -> bool:
    rows = tables.read(Path(table), COLUMNS) if table else []
    return any(row["split"] == "test" and row["published"] in HELD_OUT for row in rows)


def describe(table: str) -> Iterator[str]:
    """Yields a line for each group of sequences."""
    groups: dict[tuple[int, str], list[str]] = {}
    for row in tables.read(Path(table), COLUMNS):
        published = f", published as {row['published']}" if row["published"] else ""
        uses = {
            "train": f"for training{published}",
            "test": f"for testing{published}",
            "none": f"left out, {row['reason']}",
        }
        groups.setdefault(([*uses].index(row["split"]), uses[row["split"]]), []).append(row["sequence"])
    yield from (f"{len(names)} {use}: {format_names(names, most=3)}" for (_, use), names in sorted(groups.items()))
    yield f"you can change this in {table}"
