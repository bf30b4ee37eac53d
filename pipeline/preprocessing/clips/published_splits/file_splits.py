"""Gives each raw file its published split, from the names of its folders and from lists such as val.txt."""

import re
import shlex
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

from pipeline.errors import InputError
from pipeline.preprocessing.clips.published_splits import lists
from pipeline.preprocessing.clips.published_splits.columns import LOG_COLUMN, NAME_COLUMN, SPLIT_FILE, UNCLEAR, Column
from pipeline.preprocessing.clips.published_splits.names import (
    HELD_OUT,
    WORD,
    has_train_and_other,
    most_held_out,
    splits_of_names,
)
from pipeline.preprocessing.clips.published_splits.path_index import PathIndex, PathSegments
from pipeline.runtime.progress import notice

KAIST_SET = re.compile(r"(?:^|/)set(?:(?P<train>0[0-5])|(?P<test>0[6-9]|1[01]))/V\d{3}/(?:visible|lwir)/")
"""From data/README.md of github.com/SoonminHwang/rgbt-ped-detection."""
HEADING = re.compile(rf"#.*|sep=.?|{NAME_COLUMN.pattern}|{LOG_COLUMN.pattern}", re.IGNORECASE)
"""A line of a list that is not meant to name footage."""


@dataclass
class _Listed:
    """What the lists say about some files."""

    splits: dict[str, str] = field(default_factory=dict)
    used: set[str] = field(default_factory=set)
    """The lists that give a split."""
    unclear: dict[str, tuple[str, str]] = field(default_factory=dict)
    """File -> the list and the entry whose split is not understood."""
    missing: list[tuple[str, str]] = field(default_factory=list)
    """Each list and entry that is held out, but names no file."""


def splits_of_sequences(
    root: Path, files: Sequence[str], sequences: Mapping[str, Sequence[str]], *, kaist_sets: bool = True
) -> dict[str, str]:
    """Returns train, val, test or an empty string for each sequence.

    `files`: all files in `root`. `sequences`: the video of each, or its frames and label images.
    `kaist_sets`: use the numbers of KAIST's sets if no folder or list gives a split.
    """
    split_of = splits_of_files(root, files, [file for own in sequences.values() for file in own])
    if kaist_sets and not any(split_of.values()):
        split_of |= {file: str(match.lastgroup) for file in split_of if (match := KAIST_SET.search(file))}
    return {name: most_held_out({split_of[file] for file in own}) for name, own in sequences.items()}


def splits_of_files(root: Path, files: Sequence[str], wanted: Sequence[str]) -> dict[str, str]:
    """Returns the split of each of the `wanted` files."""
    folder_splits = _splits_of_folders({file.rpartition("/")[0] for file in (*files, *wanted)})
    in_folders = {file: folder_splits[file.rpartition("/")[0]] for file in wanted}
    if not (all_lists := dict(lists.read_all(root, files))):
        return in_folders
    listed = _splits_from_lists(all_lists, in_folders)
    splits = in_folders | {file: most_held_out([split, in_folders[file]]) for file, split in listed.splits.items()}
    if unclear := [place for file, place in listed.unclear.items() if not splits[file]]:
        name, entry = min(unclear)
        problem = f"the split of {entry} is unclear: write train, val or test in a column named split"
        raise _unusable_list_error(root, name, problem)
    if listed.missing and not all(splits.values()) and not has_train_and_other(filter(None, splits.values())):
        _refuse_missing(root, all_lists, [*files, *wanted])  # the footage without a split would be trained on
    return splits


def require_held_out_files(root: Path, files: Sequence[str]) -> None:
    """Raises InputError if a list holds out something that is not there. It may be a file with another spelling."""
    _refuse_missing(root, dict(lists.read_all(root, files)), files)


def _refuse_missing(root: Path, all_lists: dict[str, list[Column]], files: Sequence[str]) -> None:
    """Raises InputError if a list holds out something that is not among the files."""
    for name, entry in sorted(_splits_from_lists(all_lists, dict.fromkeys(files, "")).missing):
        if entry:
            problem = f"there is no {entry} to hold out in {root}: correct or delete this entry"
            raise _unusable_list_error(root, name, problem)
        raise _unusable_list_error(root, name, "cannot be read as a split: save it as CSV UTF-8")


def _unusable_list_error(root: Path, name: str, problem: str) -> InputError:
    return InputError(
        f"{root / name}: {problem}, or ignore this split with `vid2vid new --ignore-split {shlex.quote(name)}` "
        f"(in an existing entry, with `source.ignore_splits: [{name!r}]`)"
    )


def used_lists(root: Path, files: Sequence[str], wanted: Sequence[str]) -> set[str]:
    """Returns the lists that give a split to any of the `wanted` files."""
    return _splits_from_lists(dict(lists.read_all(root, files)), dict.fromkeys(wanted, "")).used


def _splits_of_folders(folders: Collection[str]) -> dict[str, str]:
    """Returns the split of each folder. The innermost name counts, unless an outer val or test has a sibling train."""
    children: dict[PathSegments, set[str]] = {}
    for segments in (tuple(folder.split("/")) for folder in folders):
        for depth, segment in enumerate(segments):
            children.setdefault(segments[:depth], set()).add(segment)
    splits_in = cache(lambda parent: splits_of_names(children[parent]))

    def split_of(segments: PathSegments) -> str:
        split = ""
        for depth, segment in enumerate(segments):
            siblings = splits_in(segments[:depth])
            split = siblings.get(segment, split)
            if siblings.get(segment) in HELD_OUT and "train" in siblings.values():
                break
        return split

    return {folder: split_of(tuple(folder.split("/"))) for folder in folders}


def _splits_from_lists(
    all_lists: dict[str, list[Column]], in_folders: dict[str, str], *, skip_folder: bool = False
) -> _Listed:
    """Looks up the entries of all lists. Of folds that contradict each other, the first counts."""
    listed = _Listed()
    entries = {entry for columns in all_lists.values() for column in columns for _, entry in column.entries}
    index = PathIndex(in_folders, entries, skip_folder=skip_folder)
    folds: dict[str, dict[str, str]] = {}  # by the path of their lists, with a star for the split
    for name, columns in all_lists.items():
        fold = folds.setdefault(WORD.sub("*", name), {})
        rows = _names_column(name, columns, index)
        is_unmatched = any(column.is_footage for column in columns) and not any(paths for *_, paths in rows)
        for split, entry, paths in rows:
            for file in (file for path in paths for file in index.files[path]):
                if split == UNCLEAR:
                    listed.unclear[file] = name, entry
                    continue
                listed.used.add(name)
                if len(paths) == 1 or not in_folders[file]:  # train/0002 and test/0002 are different sequences
                    fold[file] = most_held_out([split, fold.get(file, "")])
        stem = Path(name).stem
        # Other files may be logs or settings.
        if is_unmatched or name in listed.used or splits_of_names([stem]) or SPLIT_FILE.search(stem):
            held_out = (*HELD_OUT, UNCLEAR) if is_unmatched else HELD_OUT
            missing = (entry for split, entry, paths in rows if split in held_out and not paths)
            listed.missing += [(name, entry) for entry in missing if not HEADING.fullmatch(entry)]
    if all_lists and not (listed.used or listed.unclear or skip_folder):
        return _splits_from_lists(all_lists, in_folders, skip_folder=True)
    splits = listed.splits
    for name, fold in sorted(folds.items()):
        is_whole = has_train_and_other(fold.values())
        if is_whole and any(split == "train" and splits.get(file) in HELD_OUT for file, split in fold.items()):
            notice(f"The lists {name} are not used, because they contradict an earlier fold.")
            listed.used -= {list_file for list_file in listed.used if WORD.sub("*", list_file) == name}
        else:
            splits |= {file: most_held_out([split, splits.get(file, "")]) for file, split in fold.items()}
    return listed


def _names_column(name: str, columns: list[Column], index: PathIndex) -> list[tuple[str, str, list[PathSegments]]]:
    """Returns the split, text and paths of each entry in the column that names most files.

    Exact names count twice, because a column of row numbers also matches 0001, 0002 and so on.
    """
    columns = sorted(columns, key=lambda column: not column.is_footage)  # the first wins if none names a file
    found = [[(split, entry, index.find(entry, name)) for split, entry in column.entries] for column in columns]
    return max(found, key=lambda rows: sum(2 - index.is_respelled(entry) for _, entry, paths in rows if paths))
