"""Reads a table with the name, the colour and perhaps the id of each class. Its header gives the column order."""

import re
from collections.abc import Sequence
from contextlib import suppress
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

from pipeline.errors import InputError, as_input_error, short_repr
from pipeline.io import tables
from pipeline.io.palettes.colours import Colour
from pipeline.runtime.progress import notice
from pipeline.runtime.text import read_text

RGB = ("red", "green", "blue")
COLUMNS = {
    **{colour: rf"(colou?r|rgb)?({colour}|{colour[0]})(value)?" for colour in RGB},
    "id": r"(class|label|category)?(id|index|idx)",
    "name": r"(class|label|category|object)?names?",
}
"""Matches the titles of each column, in lower case and without punctuation."""
NAME_TITLES = ("class", "label", "object", "category")
"""Without a column `name`, these may hold the names. The one with the most distinct values is used."""
TWO_WORD_TITLE = re.compile(rf"({'|'.join(NAME_TITLES)}) (name|id)\b")
NUMBER = re.compile(r"-?\d+([.,]\d+)?")
WITHOUT_HEADER = {"NTNNN": ["id", "name", *RGB], "TNNN": ["name", *RGB], "NNNT": [*RGB, "name"]}
"""The unambiguous orders of text (T) and numbers (N) in a row."""
ADD_HEADER = "add a header that names the columns, such as name,id,r,g,b"
ID_FIRST = re.compile(r"(?P<id>-?\d+) *[\t:,;=|.)]\s*(?P<name>[^\d\s].*?)[,;]?")
AMBIGUOUS_LINES = (
    re.compile(r"(?P<id>-?\d+) +(?P<name>[^\d\s].*)"),
    re.compile(r"(?P<name>[^\d\s][^:,;=|\t]*?)[\s:,;=|]+(?P<id>-?\d+)"),
)
"""`3 car` and `car 3`. The number is part of the name if the words or the numbers repeat, as in `class 3`."""
ID_TITLES = ("id", "pixelvalue", "value")
COLOUR_TITLE = re.compile(r"colou?r|rgb|hex|^(red|green|blue)$")


class ClassRow(NamedTuple):
    name: str
    colour: Colour
    id: int | None


def read(path: Path) -> list[ClassRow]:
    """Returns an empty list if the file has no colours."""
    text = read_text(path)
    with as_input_error(f"{path}: is damaged, perhaps by a missing quote"):
        readings = {delimiter: [*rows] for delimiter, rows in tables.readings(text).items()}
    readings[" "] = [words for line in text.split("\n") if (words := re.findall(r'[^\s,;|"]+', line))]
    for delimiter, lines in readings.items():
        for number, line in enumerate(lines):
            header = [_column(title) for title in line if (title, delimiter) != ("#", " ")]
            rows = _without_comments(lines[number + 1 :]) if {*RGB} <= {*header} else []
            if rows := [row for row in rows if row != line]:
                try:
                    return _parse_with_header(header, rows, delimiter, path)
                except InputError:
                    if [title for title in header if title in RGB] == [*RGB]:  # as in a table without a header
                        with suppress(InputError):
                            if classes := _read_without_header(readings, path):
                                return classes
                    raise
    return _read_without_header(readings, path)


def read_numbered(path: Path) -> list[tuple[int, str]]:
    """Returns the ids and names of a list without colours, or an empty list if the file has another form."""
    text = read_text(path)
    for reading in tables.readings(text).values():
        titles, *rows = _without_comments([*reading]) or [[]]
        header = [*map(_column, titles)]
        id_title = next((title for title in ID_TITLES if title in header), None)
        name_title = next((title for title in ("name", *NAME_TITLES) if title in header), None)
        if id_title and name_title and not any(map(COLOUR_TITLE.search, header)):
            with as_input_error(f"{path}: each row needs an integer id and a name"):
                return [(int(row[header.index(id_title)]), row[header.index(name_title)]) for row in rows]
    return _parse_numbered_lines(text)


def _parse_numbered_lines(text: str) -> list[tuple[int, str]]:
    lines = [line for line in map(str.strip, text.replace('"', "").split("\n")) if line and not line.startswith("#")]
    lines = [line for line in lines if {*map(_column, line.split())} != {"id", "name"}]
    if any("#" in line or len(re.findall(r"\d+", line)) >= len(RGB) for line in lines):  # these are colours
        return []
    for pattern in (ID_FIRST, *AMBIGUOUS_LINES):
        classes = [(int(match["id"]), match["name"].strip("'")) for match in map(pattern.fullmatch, lines) if match]
        are_distinct = len({*dict(classes).values()}) == len(classes)
        if len(classes) == len(lines) and (pattern is ID_FIRST or are_distinct):
            return classes
    return []


def _read_without_header(readings: dict[str, list[list[str]]], path: Path) -> list[ClassRow]:
    for delimiter, lines in readings.items():
        rows = [[*filter(None, row)] for row in _without_comments(lines)]
        if 2 * sum(len(row) > len(RGB) and _count_numbers(row) >= len(RGB) for row in rows) >= max(len(rows), 1):
            return _parse_without_header(rows, delimiter, path)
    return []


def _column(title: str) -> str:
    title = re.sub(r"[\W_]", "", title.lower())
    return next((column for column, pattern in COLUMNS.items() if re.fullmatch(pattern, title)), title)


def _without_comments(rows: list[list[str]]) -> list[list[str]]:
    return [row for row in rows if not row[0].startswith(("#", "sep="))]


def _count_numbers(cells: Sequence[str]) -> int:
    return sum(bool(NUMBER.fullmatch(cell)) for cell in cells)


def _parse_with_header(header: list[str], rows: list[list[str]], delimiter: str, path: Path) -> list[ClassRow]:
    if delimiter == " ":
        header = _align_words(header, rows, path)
    header = _complete_header(header, rows, path)
    return [_parse_row(row, header, delimiter, path) for row in rows]


def _align_words(header: list[str], rows: list[list[str]], path: Path) -> list[str]:
    """Returns one title per column, for a header that was split at spaces."""
    has_leading_numbers = all(len(row) > len(header) and row[0].isdecimal() for row in rows)
    if has_leading_numbers and header[0] == "name" and "id" not in header:  # the ids have the title #, or none
        return ["id", *header]
    with_text = [row for row in rows if _count_numbers(row) < len(row)]
    if _lacks_names(header, [row for row in rows if len(row) < len(header)] or with_text):
        header = TWO_WORD_TITLE.sub(r"\2", " ".join(header)).split(" ")
    if _lacks_names(header, [row for row in rows if len(row) < len(header)]):
        raise InputError(f"{path}: the header has more words than the rows have values: use one word per column")
    return header


def _lacks_names(header: list[str], rows: list[list[str]]) -> bool:
    """Returns whether most rows have a number or nothing in the column `name`."""
    names = [dict(zip(header, row, strict=False)).get("name", "0") for row in rows]
    return "name" in header and 2 * _count_numbers(names) > len(names)


def _complete_header(header: list[str], rows: list[list[str]], path: Path) -> list[str]:
    """Finds the name and the id among columns with other titles."""
    columns = zip(header, zip(*rows, strict=False), strict=False)
    unknown = {n: cells for n, (title, cells) in enumerate(columns) if title not in COLUMNS and any(cells)}
    texts = {n: cells for n, cells in unknown.items() if _count_numbers(cells) < len(cells)}
    possible_ids = [n for n, cells in unknown.items() if n not in texts and len(set(cells)) == len(cells)]
    completed = header.copy()
    if texts and "name" not in header:
        completed[_name_column(header, rows, texts)] = "name"
    if 0 in possible_ids and "id" not in header:
        completed[_id_column(header, possible_ids)] = "id"
    for title in (completed[n] for n in possible_ids if completed[n] not in ("", "id")):
        notice(f"{path}: the column {title} is ignored; if it has the class ids, make it the only one named id")
    if "name" not in completed or any(completed.count(column) > 1 for column in COLUMNS):
        raise InputError(f"{path}: a class table needs the columns name, r, g and b once each, and at most one id")
    return completed


def _name_column(header: list[str], rows: list[list[str]], texts: dict[int, tuple[str, ...]]) -> int:
    """Chooses the column with the most distinct values, among the first of `texts` and those with NAME_TITLES."""
    is_aligned = not any(any(row[len(header) :]) for row in rows)  # a name with spaces shifts later columns
    with_name_titles = [n for title in NAME_TITLES for n in texts if header[n] == title] if is_aligned else []
    candidates = [*with_name_titles, min(texts)]
    return max(candidates, key=lambda n: len(set(texts[n])))


def _id_column(header: list[str], candidates: list[int]) -> int:
    """Chooses the first column, unless it is the untitled row index of pandas and a column `value` exists."""
    return next((n for n in candidates if not header[0] and header[n] == "value"), 0)


def _parse_without_header(rows: list[list[str]], delimiter: str, path: Path) -> list[ClassRow]:
    titles = None if _count_numbers(rows[0]) else rows[0]
    rows = rows[1:] if titles else rows
    shapes = [re.sub("T.*T", "T", "".join("N" if NUMBER.fullmatch(cell) else "T" for cell in row)) for row in rows]
    if delimiter == " " and (WITHOUT_HEADER.keys() & shapes or _has_numbered_names(rows)):
        shapes = [shape if shape in WITHOUT_HEADER else shape.replace("TN", "T") for shape in shapes]
    for shape, header in WITHOUT_HEADER.items():
        if 2 * shapes.count(shape) >= len(rows):
            classes = [_parse_row(row, header, delimiter, path) for row in rows]
            if titles:
                notice(f"{path}: the header {short_repr(titles)} is unknown, so colours are read as red, green, blue")
            return classes
    raise InputError(f"{path}: cannot tell which numbers in {short_repr(rows[-1])} are the colour: {ADD_HEADER}")


def _has_numbered_names(rows: list[list[str]]) -> bool:
    """Returns whether a number is part of each name, as in "class 1": the words repeat, or each is counted from 1."""
    words = [tuple(cell for cell in row if not NUMBER.fullmatch(cell)) for row in rows]
    with_one = {name for name, row in zip(words, rows, strict=True) if name and (name[-1], "1") in pairwise(row)}
    return 2 * len({*words}) <= len(rows) or with_one == {*words}


def _parse_row(row: list[str], header: list[str], delimiter: str, path: Path) -> ClassRow:
    if delimiter == " " and len(row) > len(header):  # the name has several words
        start = header.index("name")
        stop = start + 1 + len(row) - len(header)
        row = [*row[:start], " ".join(row[start:stop]), *row[stop:]]
    if any(row[len(header) :]):
        raise InputError(f"{path}: the row {short_repr(row)} has more values than there are columns")
    cells = dict(zip(header, row, strict=False))

    def byte(column: str) -> int:
        match = re.fullmatch(r"(\d{1,3})([.,]0+)?", cells.get(column, ""))
        if not match or int(match[1]) > 255:
            raise InputError(f"{path}: the row {short_repr(row)} needs an integer from 0 to 255 as its {column}")
        return int(match[1])

    if not cells.get("name"):
        raise InputError(f"{path}: the row {short_repr(row)} has no class name")
    return ClassRow(cells["name"], (byte("red"), byte("green"), byte("blue")), byte("id") if "id" in header else None)
