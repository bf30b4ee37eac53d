"""Finds the split and the names in the text of a list, a table, or a JSON or YAML file."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import chain
from pathlib import Path
from typing import Any

from pipeline.io import tables
from pipeline.io.video.files import VIDEOS
from pipeline.params import yaml_file
from pipeline.preprocessing.clips.published_splits.names import WORD, has_train_and_other, splits_of_names
from pipeline.preprocessing.clips.published_splits.path_index import ENDINGS

SPLIT_FILE = re.compile(r"(split|^k?fold)s?[\W_\d]*$", re.IGNORECASE)
"""Matches the end of a file's stem."""
SPLIT_COLUMN = re.compile(
    r"([\w -]*[_ -])?(subset|set|partition|(split|k?fold)([_ ]?(\d+|id|index))?)s?", re.IGNORECASE
)
FLAG_COLUMN = re.compile(r"(is|for)[_ ]?(train|val|test)\w*|partition|\w+_split|(is_)?h[oe]ld[_ ]?out", re.IGNORECASE)
"""Matches the title of a column that has a split, even if its values are numbers."""
NAME_COLUMN = re.compile(r"[\w ]*(seq(uence)?|video|file|path|name|clip|image|frame|\bid|_id)s?", re.IGNORECASE)
OTHER_COLUMN = re.compile("label|class|categ|action|epoch|step", re.IGNORECASE)
"""Its values are no names of footage, even if they look so."""
LOG_COLUMN = re.compile(r"(global_)?step|epoch|iter(ation)?|(\w+[_ /])?loss", re.IGNORECASE)
"""Marks the log of a training run."""
NUMBER = re.compile(r"[-+.,\de]+")

UNCLEAR = "unclear"
"""The split of an entry whose row is not understood."""
Record = dict[str, str]


@dataclass
class Column:
    """Of several columns, the one that names most files counts."""

    entries: set[tuple[str, str]] = field(default_factory=set)
    """The split and the text of each."""
    is_footage: bool = False
    """Whether its title or its extensions say that it names footage, even if no file has such a name."""


def parse(path: Path, text: str, split: str) -> list[Column]:
    """Returns the columns that may name files, or none if the file has no split. `split` is that of its name."""
    records = _parse_records(path, text, is_named=bool(split))
    is_about_footage = bool(SPLIT_FILE.search(path.stem)) or any(ending in text.lower() for ending in VIDEOS)
    title = _split_column(records, needs_both=bool(split) or not is_about_footage)
    if not (title or split or SPLIT_FILE.search(path.stem) or _mentions_splits(records)):
        return []
    split_of = splits_of_names({record.get(title, "") for record in records} if title else ())
    if title and not split:  # a row may say that footage is not used, or that it is not held out
        split_of |= {"": ""} if "train" not in split_of.values() else {}
        split_of |= {"none": ""} if has_train_and_other(split_of.values()) else {}
    is_log = any(map(LOG_COLUMN.fullmatch, _header(records)))
    columns: dict[str, Column] = {}
    for record in records:
        if own := split_of.get(record.get(title, ""), split or UNCLEAR):
            for name, cell in record.items():
                if name != title and _may_name_footage(name, cell, is_log=is_log):
                    column = columns.setdefault(name, Column(is_footage=not is_log and _is_name_title(name)))
                    column.entries.add((own, cell))
                    column.is_footage |= cell.lower().endswith(ENDINGS)
    return [*columns.values()]


def _header(records: list[Record]) -> list[str]:
    """Returns the titles. If the columns are only numbered, the first row may have them."""
    return [cell if title.isdigit() else title for record in records[:1] for title, cell in record.items()]


def _is_name_title(title: str) -> bool:
    return bool(NAME_COLUMN.fullmatch(title))


def _may_name_footage(title: str, cell: str, *, is_log: bool) -> bool:
    if not (title and cell) or OTHER_COLUMN.search(title) or SPLIT_COLUMN.fullmatch(title):
        return False
    return _is_name_title(title) or not (is_log and NUMBER.fullmatch(cell))  # step 1 is not the video 0001


def _split_column(records: list[Record], *, needs_both: bool) -> str:
    """Returns the title of the column with the split, or an empty string.

    Under an unknown title, half of the values must be splits: with `needs_both`, both train and another.
    """
    titles = dict.fromkeys(title for record in records for title in record)
    if "split" in titles:
        return "split"
    for title in titles:
        cells = [record[title] for record in records if record.get(title)]
        words = [str(word.lastgroup) for word in map(WORD.fullmatch, cells) if word]
        has_enough = has_train_and_other(words) if needs_both else {*words} != {"train"}
        if words and (SPLIT_COLUMN.fullmatch(title) or (has_enough and 2 * len(words) >= len(cells))):
            return title
    return ""


def _mentions_splits(records: list[Record]) -> bool:
    """Returns whether a table has a split in another form, such as a column for each, is_test, or numbered folds."""
    header = _header(records)
    has_names = any(map(_is_name_title, header))
    if any(SPLIT_COLUMN.fullmatch(title) or (has_names and WORD.fullmatch(title)) for title in header):
        return True
    texts = {text for record in records for item in record.items() for text in item}
    words = (str(word.lastgroup) for text in texts if (word := WORD.fullmatch(text.strip("[]:# "))))
    return has_train_and_other(words) or any(map(FLAG_COLUMN.fullmatch, texts))


def _parse_records(path: Path, text: str, *, is_named: bool) -> list[Record]:
    """`is_named`: the file's name has the split. Without a header, the first column then has the names."""
    ending = path.suffix.lower()
    if ending not in (".txt", ".lst", ".csv", ".tsv"):
        return list(_records(tables.parse_json(text, path) if "json" in ending else yaml_file.values(text, path)))
    if ending in (".txt", ".lst"):
        if is_named:
            return [{"entry": re.split(r"[,;\t]", line)[0].strip('" ')} for line in text.splitlines()]
        text = re.sub(r"^([^,;\t\n]+) (\w+) *$", r"\1\t\2", text, flags=re.MULTILINE)  # as in `a.mp4 train`
    rows = tables.cells(text)
    first_wide = next((number for number, row in enumerate(rows) if sum(map(bool, row)) > 1), 0)  # below any title
    second = [*chain(*rows[first_wide + 1 : first_wide + 2])]
    if not is_named and any(map(SPLIT_COLUMN.fullmatch, second)) and any(map(_is_name_title, second)):
        first_wide += 1  # the header has two rows
    for number in (first_wide, 0) if rows else ():
        header = [name.lower() for name in rows[number]]
        has_titles = any(NAME_COLUMN.fullmatch(name) or SPLIT_COLUMN.fullmatch(name) for name in header)
        if has_titles and not any(map(WORD.fullmatch, header)) and len(header) >= len(rows[first_wide]):
            return [dict(zip(header, row, strict=False)) for row in rows[number + 1 :]]
    return [{str(number): cell for number, cell in enumerate(row[:1] if is_named else row)} for row in rows]


def _is_numbered_split(title: str, cell: object) -> bool:
    return isinstance(cell, int) and bool(SPLIT_COLUMN.fullmatch(title) or FLAG_COLUMN.fullmatch(title))


def _records(value: Any) -> Iterator[Record]:
    """Yields the entries in the content of a JSON or YAML file, each like a row of a table."""
    if isinstance(value, str):
        yield {"entry": value}
    elif isinstance(value, list):
        for element in value:
            if isinstance(element, dict):
                cells = {str(title): cell for title, cell in element.items()}
                yield {k: str(v) for k, v in cells.items() if isinstance(v, str) or _is_numbered_split(k, v)}
            else:
                yield from _records(element)
    elif isinstance(value, dict):
        splits = splits_of_names(key for key in value if isinstance(key, str))
        if has_train_and_other(splits.values()):
            for key, split in splits.items():
                if key == "train" or value[key] != value.get("train"):  # YOLO needs a val, so people repeat their train
                    yield from (record | {"split": split} for record in _records(value[key]))
        elif listed := value.get("images") or value.get("videos"):
            yield from _records(listed)
        else:  # as in {"a.mp4": "train"}
            yield from _records([{"entry": key, "label": text} for key, text in value.items()])
