"""Reads a table with the name, the colour and perhaps the id of each class. Its header gives the column order."""

import re
from pathlib import Path
from typing import NamedTuple

from pipeline.errors import InputError, as_input_error, short_repr
from pipeline.io import tables
from pipeline.io.palettes.colours import Colour
from pipeline.progress import notice

RGB = ("red", "green", "blue")
COLUMNS = {
    **{colour: rf"(colou?r|rgb)?({colour}|{colour[0]})(value)?" for colour in RGB},
    "id": r"(class|label|category)?(id|index|idx)",
    "name": r"(class|label|category|object)?names?",
}
"""Matches the titles of each column, in lower case and without punctuation."""
NUMBER = re.compile(r"-?\d+([.,]\d+)?")
WITHOUT_HEADER = {"NTNNN": ["id", "name", *RGB], "TNNN": ["name", *RGB], "NNNT": [*RGB, "name"]}
"""The unambiguous orders of text (T) and numbers (N) in a row."""
ADD_HEADER = "add a header that names the columns, such as name,id,r,g,b"


class ClassRow(NamedTuple):
    name: str
    colour: Colour
    id: int | None


def read(path: Path) -> list[ClassRow]:
    """Returns an empty list if the file has no colours."""
    text = tables.read_text(path)
    with as_input_error(f"{path}: is damaged, perhaps by a missing quote"):
        readings = {delimiter: tables.split_cells(text, delimiter, strict=False) for delimiter in tables.DELIMITERS}
    readings[" "] = [words for line in text.split("\n") if (words := re.findall(r'[^\s,;|"]+', line))]
    for delimiter, lines in readings.items():
        for number, line in enumerate(lines):
            header = [_column(title) for title in line if (title, delimiter) != ("#", " ")]
            rows = _without_comments(lines[number + 1 :]) if {*RGB} <= {*header} else []
            if rows := [row for row in rows if row != line]:
                header = _complete_header(header, rows, path)
                return [_parse_row(row, header, delimiter, path) for row in rows]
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


def _count_numbers(cells: list[str]) -> int:
    return sum(bool(NUMBER.fullmatch(cell)) for cell in cells)


def _complete_header(header: list[str], rows: list[list[str]], path: Path) -> list[str]:
    """Finds columns with other titles: the first text is the name, and a first column of distinct numbers the id."""
    header = header.copy()
    others = {n: [*cells] for n, cells in enumerate(zip(*rows, strict=False)) if n < len(header)}
    others = {n: cells for n, cells in others.items() if header[n] not in COLUMNS and any(cells)}
    for n, cells in others.items():
        if _count_numbers(cells) < len(cells):
            if "name" not in header:
                header[n] = "name"
        elif "id" not in header and len({*cells}) == len(cells):
            if n == 0:
                header[n] = "id"
            else:
                notice(f"{path}: the column {header[n]} is ignored; if it has the class ids, rename it to id")
    if "name" not in header or any(header.count(column) > 1 for column in COLUMNS):
        raise InputError(f"{path}: a class table needs the columns name, r, g and b once each, and at most one id")
    return header


def _parse_without_header(rows: list[list[str]], delimiter: str, path: Path) -> list[ClassRow]:
    if not _count_numbers(rows[0]) and len(rows[0]) > len(RGB):  # a header in another language
        notice(f"{path}: the header {short_repr(rows[0])} is unknown, so colours are read as red, green, blue")
        rows = rows[1:]
    shapes = [re.sub("T.*T", "T", "".join("N" if NUMBER.fullmatch(cell) else "T" for cell in row)) for row in rows]
    for shape, header in WITHOUT_HEADER.items():
        if 2 * shapes.count(shape) >= len(rows):
            return [_parse_row(row, header, delimiter, path) for row in rows]
    raise InputError(f"{path}: cannot tell which numbers in {short_repr(rows[-1])} are the colour: {ADD_HEADER}")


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
