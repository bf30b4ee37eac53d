"""Reads tables and other text that people save with a spreadsheet or an editor, on any system.

This module does not use pandas, which takes half a second to import.
"""

import csv
import io
import json
import re
import unicodedata
from collections.abc import Collection, Iterator
from itertools import zip_longest
from pathlib import Path
from typing import Any

from pipeline.errors import InputError, as_input_error, short_repr
from pipeline.runtime.text import read_text

DELIMITERS = ",;\t"
"""Excel separates values by semicolons where numbers have a decimal comma."""

FORMULA = re.compile(r"'*[=+\-@\t\r]")
"""Matches the start of text that a spreadsheet would run as a formula, also if it is escaped already."""


def read(path: Path, *layouts: Collection[str]) -> list[dict[str, str]]:
    """Returns the rows of a table that has all columns of one of the `layouts`.

    The header is the first line that has them, with any delimiter. Lines above it are ignored.
    Values are text, without spaces around them: 007 and NA stay as they are.
    """
    text = read_text(path)
    with as_input_error(f"{path}: is damaged, perhaps by a missing quote"):
        for number, rows in enumerate(zip_longest(*readings(text).values(), fillvalue=())):
            for delimiter, cells in zip(DELIMITERS, rows, strict=True):
                names = {cell.casefold() for cell in cells}
                if layout := next((layout for layout in layouts if names.issuperset(map(str.casefold, layout))), None):
                    return _as_rows(path, [*readings(text, strict=True)[delimiter]][number:], layout)
    needed = ", or ".join(" and ".join(layout) for layout in layouts[:3])
    raise InputError(f"{path}: is not a table with the columns {needed}")


def read_json(path: Path) -> Any:
    """Returns the content of a .json file, or the list of the lines of a .jsonl file."""
    return parse_json(read_text(path), path)


def parse_json(text: str, path: Path) -> Any:
    if path.suffix.lower() == ".jsonl":
        return [json.loads(line) for line in text.split("\n") if line.strip()]
    return json.loads(text)


def readings(text: str, *, strict: bool = False) -> dict[str, Iterator[list[str]]]:
    """Returns, for each delimiter, the rows that are not empty. `strict`: raise csv.Error for wrong quotes.

    The caller chooses by what it expects, because `csv.Sniffer` and pandas would split a table of one column.
    """

    def rows(delimiter: str) -> Iterator[list[str]]:
        for row in csv.reader(io.StringIO(text), delimiter=delimiter, skipinitialspace=True, strict=strict):
            yield [unescape_formula(cell.strip()) for cell in row]

    return {delimiter: filter(any, rows(delimiter)) for delimiter in DELIMITERS}


def cells(text: str) -> list[list[str]]:
    """Returns the rows of a table whose columns are unknown, by the delimiter that divides most of them."""
    divided = {delimiter: list(rows) for delimiter, rows in readings(text).items()}
    # With semicolons or tabs in as many rows, the commas are decimal ones.
    return divided[max(divided, key=lambda one: (sum(len(row) > 1 for row in divided[one]), one != ","))]


def _as_rows(path: Path, lines: list[list[str]], layout: Collection[str]) -> list[dict[str, str]]:
    wanted = {name.casefold(): name for name in layout}
    header = [wanted.get(name.casefold(), name) for name in lines[0]]
    for line in lines[1:]:
        if any(line[len(header) :]):
            raise InputError(
                f"{path}: the row {short_repr(line)} has more values than there are columns: "
                "put quotes around each value"
            )
    return [dict(zip(header, line + [""] * (len(header) - len(line)), strict=False)) for line in lines[1:]]


def escape_formula(value: object) -> object:
    """Puts an apostrophe before text that a spreadsheet would run as a formula. `unescape_formula` removes it."""
    return f"'{value}" if isinstance(value, str) and FORMULA.match(value) else value


def unescape_formula(cell: str) -> str:
    return cell[1:] if cell.startswith("'") and FORMULA.match(cell) else cell


def as_one_line(text: str) -> str:
    """Joins the lines of a text. Drops half an emoji, which JSON has where a program has shortened a text."""
    return " ".join(text.encode(errors="ignore").decode().split())


def normalize_name(name: str) -> str:
    """Returns the same text for names of a file that look alike. Macs store accents as characters of their own."""
    return unicodedata.normalize("NFC", name.strip()).replace("\\", "/")


def loose_name(name: str) -> str:
    """Returns a name without leading zeros and capitals, so that 0001 equals 1, and Ann equals ann."""
    plain = as_one_line(normalize_name(name)).removeprefix("./").removesuffix("/").casefold()
    return re.sub(r"^0+(?=\d+$)", "", plain)
