"""Reads the lists of a split.

A list has the split in its name (val.txt, instances_val.json), in a column, or in its keys.
"""

import csv
import re
from collections.abc import Iterator, Sequence
from pathlib import Path, PurePosixPath
from typing import Any

from pipeline.errors import suppress_unless_encoding
from pipeline.io import tables
from pipeline.io.video.files import VIDEOS
from pipeline.io.video_tables import METADATA
from pipeline.params import yaml_file
from pipeline.preprocessing.clips.published_splits.names import has_train_and_other, splits_of_names
from pipeline.runtime.text import read_text

LISTS = (".txt", ".lst", ".csv", ".json", ".jsonl", ".yaml", ".yml")
HMDB_LIST = re.compile(r".+_test_split(\d)\.txt")
HMDB_LINE = re.compile(r"^(.+\.\w+)[ \t]+([012])[ \t]*$", re.MULTILINE)
HMDB_SPLITS = {"1": "train", "2": "test"}
"""HMDB51 has a list for each class and fold. A number follows each video; 0 means unused."""
KAIST_LIST = re.compile(r"(train|test)-(all|day|night)-\d\d")
"""The number is the distance between the listed frames. It may differ between training and test lists."""
NAME_COLUMN = re.compile(r"[\w ]*(seq(uence)?|video|file|path|name|clip|image|frame|\bid|_id)s?", re.IGNORECASE)
CLASS_COLUMN = re.compile("label|class|categ|action", re.IGNORECASE)

Column = set[tuple[str, str]]
"""Entries, each with its split and its text. Of several columns, the one that names most files counts."""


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
            is_about_all = len(path.parts) <= 3 and (
                path.suffix.lower() in (".csv", ".yaml", ".yml")
                or "split" in path.stem.lower()
                or bool(captions and METADATA.search(path.name))
            )
            if (fold := HMDB_LIST.fullmatch(path.name)) and (hmdb_column := _read_hmdb_list(root / path)):
                if fold[1] == "1":
                    yield str(path), [hmdb_column]
            elif path.stem in split_of or is_about_all:
                # If a list with a split in its name cannot be read, this empty entry leads to a warning.
                columns = [{(split_of[path.stem], "")}] if path.stem in split_of else None
                with suppress_unless_encoding(ValueError, csv.Error):
                    columns = _read_columns(root / path, split_of.get(path.stem, ""))
                if columns:
                    yield str(path), columns


def _read_hmdb_list(path: Path) -> Column:
    """Reads a list of HMDB51. Returns nothing for another kind of list, such as one with the numbers of classes."""
    with suppress_unless_encoding(ValueError):
        text = read_text(path).strip()
        lines = HMDB_LINE.findall(text)
        if len(lines) == len(text.splitlines()) and not path.with_stem(path.stem.replace("_test_", "_train_")).exists():
            return {(HMDB_SPLITS[number], video) for video, number in lines if number in HMDB_SPLITS}
    return set()


def _read_columns(path: Path, split: str) -> list[Column]:
    """Returns the columns of a list that may name files. `split` is that of the file's name, or empty."""
    text, ending = read_text(path), path.suffix.lower()
    if ending in (".txt", ".lst"):
        records = [{"name": re.split(r"[,;\t]", line)[0].strip('" ')} for line in text.splitlines()]
    elif ending == ".csv":
        records = _parse_csv(text)
    else:
        records = list(_records(tables.read_json(path) if "json" in ending else yaml_file.values(text, path)))
    split_of = splits_of_names({record.get("split", "") for record in records})
    columns: dict[str, Column] = {}
    for record in records:
        if own := split_of.get(record.get("split", ""), split):
            for name, cell in record.items():
                if cell and name not in ("", "split") and not CLASS_COLUMN.search(name):
                    columns.setdefault(name, set()).add((own, cell))
    return [*columns.values()]


def _parse_csv(text: str) -> list[dict[str, str]]:
    """Returns the rows of a CSV file. Without a header, the first column has the names."""
    delimiter = max(tables.DELIMITERS, key=text.partition("\n")[0].count)
    first, *others = tables.readings(text)[delimiter]
    header = [name.lower() for name in first]
    if "split" in header or any(map(NAME_COLUMN.fullmatch, header)):
        return [dict(zip(header, row, strict=False)) for row in others]
    return [{"name": row[0]} for row in (first, *others)]


def _records(value: Any) -> Iterator[dict[str, str]]:
    """Yields the entries in the content of a JSON or YAML file, each like a row of a table."""
    if isinstance(value, str):
        yield {"name": value}
    elif isinstance(value, list):
        for element in value:
            if isinstance(element, dict):
                yield {str(field): text for field, text in element.items() if isinstance(text, str)}
            else:
                yield from _records(element)
    elif isinstance(value, dict):
        splits = splits_of_names(key for key in value if isinstance(key, str))
        if has_train_and_other(splits.values()):
            for key, split in splits.items():
                if key == "train" or value[key] != value.get("train"):  # YOLO needs a val, so people repeat their train
                    yield from (record | {"split": split} for record in _records(value[key]))
        else:
            yield from _records(value.get("images") or value.get("videos") or [*value])
