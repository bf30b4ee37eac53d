"""Reads the lists of a split.

A list has the split in its name (val.txt, instances_val.json), in a column, or in its keys.
"""

import csv
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path, PurePosixPath

from pipeline.errors import NotUtf8, suppress_unless_encoding
from pipeline.io.video.files import VIDEOS
from pipeline.io.video_tables import METADATA
from pipeline.preprocessing.clips.published_splits import columns
from pipeline.preprocessing.clips.published_splits.columns import SPLIT_FILE, Column
from pipeline.preprocessing.clips.published_splits.names import splits_of_names
from pipeline.runtime.text import read_text

WORKBOOKS = (".xlsx", ".xls", ".ods")
LISTS = (".txt", ".lst", ".csv", ".tsv", ".json", ".jsonl", ".yaml", ".yml", *WORKBOOKS)
HMDB_LIST = re.compile(r".+_test_split(\d)\.txt")
HMDB_LINE = re.compile(r"^(.+\.\w+)[ \t]+([012])[ \t]*$", re.MULTILINE)
HMDB_SPLITS = {"1": "train", "2": "test"}
"""HMDB51 has a list for each class and fold. A number follows each video; 0 means unused."""
KAIST_LIST = re.compile(r"(train|test)-(all|day|night)-\d\d")
"""The number is the distance between the listed frames. It may differ between training and test lists."""
FEW_LISTS = 20
"""In a folder with more text files than this, only those with a split in their name are read."""
SPLIT_IN_JSON = re.compile(rb'"\w*(split|subset|set|partition|fold|train|val|test)(s|ing)?"', re.IGNORECASE)
JSON_START = 2**16
"""In bytes. Annotations may be huge, so they are parsed only if their start mentions a split."""


def read_all(root: Path, files: Sequence[str]) -> Iterator[tuple[str, list[Column]]]:
    """Yields each list with its columns."""
    captions = {f"{file.rpartition('.')[0]}.txt" for file in files if file.lower().endswith(VIDEOS)}
    by_folder: dict[str, list[PurePosixPath]] = {}
    for file in files:
        if file.lower().endswith(LISTS) and not file.startswith("/") and file not in captions:
            by_folder.setdefault(file.rpartition("/")[0], []).append(PurePosixPath(file))
    for lists in by_folder.values():
        split_of = splits_of_names(path.stem for path in lists)
        split_of |= {path.stem: match[1] for path in lists if (match := KAIST_LIST.fullmatch(path.stem))}
        for path in lists:
            split, ending = split_of.get(path.stem, ""), path.suffix.lower()
            is_near_top = len(path.parts) <= 3
            is_declared = bool(split or (is_near_top and SPLIT_FILE.search(path.stem)))
            is_about_all = is_near_top and (
                ending in (".csv", ".tsv", ".yaml", ".yml")
                or (ending == ".txt" and len(lists) <= FEW_LISTS and not path.stem.lower().startswith("readme"))
                or ("json" in ending and len(lists) <= FEW_LISTS and _mentions_split(root / path))
                or "split" in path.stem.lower()
                or bool(captions and METADATA.search(path.name))
            )
            if (fold := HMDB_LIST.fullmatch(path.name)) and (hmdb_column := _read_hmdb_list(root / path)):
                if fold[1] == "1":
                    yield str(path), [Column(hmdb_column)]
            elif split or is_about_all:
                # The empty entry stands for a list that cannot be read.
                found = [Column({(split or "test", "")})] if is_declared and (root / path).is_file() else []
                if ending not in WORKBOOKS:
                    with suppress_unless_encoding(ValueError, csv.Error):
                        found = _read_columns(root / path, split, is_declared=is_declared)
                if found:
                    yield str(path), found


def _mentions_split(json_file: Path) -> bool:
    with suppress(OSError), json_file.open("rb") as opened:  # a clone may lack the footage
        return bool(SPLIT_IN_JSON.search(opened.read(JSON_START)))
    return False


def _read_hmdb_list(path: Path) -> set[tuple[str, str]]:
    """Reads a list of HMDB51. Returns nothing for another kind of list, such as one with the numbers of classes."""
    with suppress_unless_encoding(ValueError):
        text = read_text(path).strip()
        lines = HMDB_LINE.findall(text)
        if len(lines) == len(text.splitlines()) and not path.with_stem(path.stem.replace("_test_", "_train_")).exists():
            return {(HMDB_SPLITS[number], video) for video, number in lines if number in HMDB_SPLITS}
    return set()


def _read_columns(path: Path, split: str, *, is_declared: bool) -> list[Column]:
    """Returns the columns of a list. `is_declared`: its name says that it has a split."""
    try:
        return columns.parse(path, read_text(path), split)
    except NotUtf8:
        # The words of a split are ASCII. They show whether the file matters, whatever its encoding is.
        with suppress(ValueError, csv.Error):
            ascii_text = path.read_bytes().replace(b"\0", b"").replace(b"\r", b"\n").decode("ascii", errors="ignore")
            is_declared = is_declared or bool(columns.parse(path, ascii_text, split))
        if is_declared:
            raise
        return []
