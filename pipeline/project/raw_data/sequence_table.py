"""Chooses the split of each sequence of a new dataset, and writes it to data/NAME.sequences.csv."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import asdict, dataclass, replace
from functools import cache
from itertools import pairwise
from pathlib import Path
from typing import Any

from pipeline import paths
from pipeline.engine.cache import foreign_files
from pipeline.errors import InputError, format_names
from pipeline.io import manifest, tables
from pipeline.io.file_order import sort_by_number
from pipeline.preprocessing.clips import frame_rates, published_splits, raw_files
from pipeline.preprocessing.clips.groups import by_group, default_pattern, take_turns
from pipeline.preprocessing.clips.published_splits import HELD_OUT
from pipeline.preprocessing.clips.sources import SourceSequence
from pipeline.preprocessing.clips.splits import TRAIN_ONLY
from pipeline.project.raw_data import footage_sample, held_out_groups
from pipeline.project.raw_data.held_out_groups import GroupChoice
from pipeline.runtime.progress import notice

COLUMNS = ["sequence", "split", "published", "reason"]
QUICK_SEQUENCES = {"train": 20, "test": 3}
"""They give about as many frames as the quick recipe asks for."""
QUICK = "because of --quick"
OVER_LIMIT = "beyond the limit of --max-frames"
UNSCORED = "beyond the limit of --test-frames"
"""Reasons to leave out a usable sequence."""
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


def choose(
    name: str,
    rows: Sequence[SequenceRow],
    path: Path,
    *,
    is_chosen: bool,
    few: bool = False,
    groups: GroupChoice | None = None,
    max_ends: int | None = None,
) -> dict[str, Any]:
    """Sets the split of the rows, and returns the settings of the source. With `groups`, some may be held out.

    Without test sequences, at most `max_ends` sequences have test frames at their end.
    `sequences` is None for ordinary footage, which needs no table.
    """
    _split_as_published(rows, path, is_chosen=is_chosen)
    settings: dict[str, Any] = {}
    if groups and not any(row.published in HELD_OUT for row in rows):
        is_cut_down = few and len(rows) > sum(QUICK_SEQUENCES.values())  # the ends of all would be too many test frames
        settings = hold_out_groups(rows, path, replace(groups, least_groups=2) if is_cut_down else groups)
    elif groups and groups.pattern:
        notice(f"--group-by is not used, because {path} has a published split, which stays.")
    if few:
        _keep_few(rows, groups.max_tested if groups else None)
    if max_ends and not any(row.split == "test" for row in rows):
        row_of = {row.sequence: row for row in rows if row.split == "train"}
        for sequence in take_turns(by_group(row_of, settings.get("group_by") or default_pattern(row_of)))[max_ends:]:
            row_of[sequence].split = TRAIN_ONLY
    follow_settings = ("train", "test") if settings.get("test_groups") else ("train",)
    if all(row.split in follow_settings and not row.published for row in rows):
        return settings | {"sequences": None}
    return settings | {"sequences": _write(name, [asdict(row) for row in rows])}


def apply_limits(
    name: str,
    table: str | None,
    sequences: Iterable[SourceSequence],
    *,
    unused: Collection[str],
    train_only: Collection[str],
) -> str:
    """Writes the split none for `unused` sequences, and train_only for `train_only`. Returns `source.sequences`."""
    rows = {row["sequence"]: row for row in (tables.read(Path(table), COLUMNS) if table else ())}
    for sequence in sequences:
        split = "test" if sequence.parameters["test_frames"] == "all" else "train"
        row = rows.setdefault(sequence.listed_as, {"sequence": sequence.listed_as, "split": split})
        if sequence.name in unused:
            row |= {"split": "none", "reason": UNSCORED if split == "test" else OVER_LIMIT}
        elif sequence.name in train_only:
            row["split"] = TRAIN_ONLY
    return _write(name, [*rows.values()])


def remove_limits(name: str, table: str) -> None:
    """Gives the split test to all usable sequences, also those that a limit has left out."""
    rows = tables.read(Path(table), COLUMNS)
    for row in rows:
        if row["split"] != "none" or row["reason"] in (QUICK, OVER_LIMIT, UNSCORED):
            row |= {"split": "test", "reason": ""}
    _write(name, rows)


def _write(name: str, rows: Sequence[dict[str, Any]]) -> str:
    manifest.write_table(foreign_files.writable(paths.sequences, name), rows, COLUMNS)
    return paths.sequences(name).as_posix()


def hold_out_groups(rows: Sequence[SequenceRow], path: Path, choice: GroupChoice) -> dict[str, Any]:
    """Sets the split of the test groups' rows, and returns `group_by` and `test_groups` of the source."""
    row_of = {row.sequence: row for row in rows if row.split != "none"}
    if len(row_of) < 2 and not choice.pattern:
        return {}
    root = raw_files.root(path)
    videos = [root / name for name, row in row_of.items() if row.num_frames is None]
    usual_rate = cache(lambda: frame_rates.rate_to_use(footage_sample.spread(videos), estimate=True))
    are_labels_scarce = 2 * sum(row.has_labels for row in row_of.values()) < len(row_of)

    def is_usable(name: str) -> bool:
        row = row_of[name]
        length = row.num_frames or frame_rates.estimate_frames(root / name, usual_rate())
        return length >= SHORT and not (row.has_labels and are_labels_scarce)

    sizes = {name: row.num_frames or (root / name).stat().st_size for name, row in row_of.items()}
    split = held_out_groups.choose(sizes, choice, is_usable)
    for name in (name for group in split.test_groups for name in split.members[group]):
        row_of[name].leave_out(UNSCORED)
    for name in split.tested:
        row_of[name].split, row_of[name].reason = "test", ""
    return split.settings()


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
        raise InputError(
            f"{path}: {problem}: add --test-only to score models on them, "
            f"add sequences for training, or to train on these all the same, {way}"
        )
    for row in usable:
        if row.published == tested:
            row.split = "test"
        elif row.published == "val":
            row.leave_out("published as val")
        elif not row.published and "train" in names:
            row.leave_out("not in any published split")


def _keep_few(rows: Sequence[SequenceRow], max_tested: int | None) -> None:
    """Leaves out all but a few sequences of each split, for --quick."""
    usable = [row for row in rows if row.split != "none"]
    if any(row.split == "test" for row in usable):
        for split, count in (QUICK_SEQUENCES | ({"test": max_tested} if max_tested else {})).items():
            own = [row for row in usable if row.split == split]
            kept = {row.sequence for row in (_pick_evenly(own, count) if len(own) > count else own)}
            for row in (row for row in own if row.sequence not in kept):
                row.leave_out(QUICK)


def _pick_evenly(rows: Sequence[SequenceRow], count: int) -> list[SequenceRow]:
    """Returns `count` evenly spaced rows, if possible of long sequences with labels."""
    long = [row for row in rows if (row.num_frames or SHORT) >= SHORT] or rows
    labelled = [row for row in long if row.has_labels]
    if 0 < len(labelled) < count:
        return [*labelled, *[row for row in long if not row.has_labels][: count - len(labelled)]]
    long = labelled or long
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


def count_split(table: str, split: str) -> int:
    return sum(row["split"] == split for row in tables.read(Path(table), ("sequence", "split")))


def reasons(table: str | None) -> list[str]:
    """Returns the reason of each sequence that is left out."""
    return [row["reason"] for row in tables.read(Path(table), COLUMNS) if row["split"] == "none"] if table else []


def describe(table: str) -> Iterator[str]:
    """Yields a line for each group of sequences."""
    groups: dict[tuple[int, str], list[str]] = {}
    for row in tables.read(Path(table), COLUMNS):
        published = f", published as {row['published']}" if row["published"] else ""
        uses = {
            "train": f"for training{published}",
            TRAIN_ONLY: "only for training, without test frames, to limit the test set",
            "test": f"for testing{published}",
            "none": f"left out, {row['reason']}",
        }
        groups.setdefault(([*uses].index(row["split"]), uses[row["split"]]), []).append(row["sequence"])
    yield from (f"{len(names)} {use}: {format_names(names, most=3)}" for (_, use), names in sorted(groups.items()))
    yield f"you can change this in {table}"
