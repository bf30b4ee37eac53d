"""Gives each raw file its published split, from the names of its folders and from lists such as val.txt."""

import re
from collections.abc import Collection, Mapping, Sequence
from functools import cache
from pathlib import Path

from pipeline.preprocessing.clips.published_splits import lists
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
    all_lists = dict(lists.read_all(root, files))
    listed = _splits_from_lists(all_lists, in_folders)[0] if all_lists else {}
    splits = in_folders | {file: most_held_out([split, in_folders[file]]) for file, split in listed.items()}
    if {*splits.values()}.isdisjoint(HELD_OUT):
        with_held_out = [
            name for name, columns in all_lists.items() if any(split in HELD_OUT for split, _ in columns[0])
        ]
        if with_held_out:
            notice(
                f"warning: {root / with_held_out[0]} names none of the footage, so its split is not used: "
                "list a video or folder on each line"
            )
    return splits


def used_lists(root: Path, files: Sequence[str], wanted: Sequence[str]) -> set[str]:
    """Returns the lists that give a split to any of the `wanted` files."""
    return _splits_from_lists(dict(lists.read_all(root, files)), dict.fromkeys(wanted, ""))[1]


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
    all_lists: dict[str, list[lists.Column]], in_folders: dict[str, str], *, skip_folder: bool = False
) -> tuple[dict[str, str], set[str]]:
    """Returns the split of the files that lists name, and the lists that are used.

    Of folds that contradict each other, the first counts.
    """
    used = set()
    entries = {entry for columns in all_lists.values() for column in columns for _, entry in column}
    index = PathIndex(in_folders, entries, skip_folder=skip_folder)
    folds: dict[str, dict[str, str]] = {}  # by the path of their lists, with a star for the split
    for name, columns in all_lists.items():
        fold = folds.setdefault(WORD.sub("*", name), {})
        named = [
            [(split, paths) for split, entry in column if (paths := index.find(entry, name))] for column in columns
        ]
        for split, paths in max(named, key=len):
            used.add(name)
            for file in (file for path in paths for file in index.files[path]):
                if len(paths) == 1 or not in_folders[file]:  # train/0002 and test/0002 are different sequences
                    fold[file] = most_held_out([split, fold.get(file, "")])
    if all_lists and not (used or skip_folder):
        return _splits_from_lists(all_lists, in_folders, skip_folder=True)
    splits: dict[str, str] = {}
    for name, fold in sorted(folds.items()):
        is_whole = has_train_and_other(fold.values())
        if is_whole and any(split == "train" and splits.get(file) in HELD_OUT for file, split in fold.items()):
            notice(f"The lists {name} are not used, because they contradict an earlier fold.")
            used -= {list_file for list_file in used if WORD.sub("*", list_file) == name}
        else:
            splits |= {file: most_held_out([split, splits.get(file, "")]) for file, split in fold.items()}
    return splits, used
