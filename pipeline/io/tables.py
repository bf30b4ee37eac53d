"""Reads tables and other text that people save with a spreadsheet or an editor, on any system.

This module does not use pandas, which takes half a second to import.
"""

import csv
import io
import json
import re
import unicodedata
from collections.abc import Collection
from pathlib import Path
from typing import Any

from pipeline.errors import InputError, as_input_error, short_repr

DELIMITERS = ",;\t"
"""Excel separates values by semicolons where numbers have a decimal comma."""

WESTERN = re.compile(rb"(?:[\x00-\x7f]|(?<![\x80-\xff])[\xc0-\xff](?![\x80-\xff]))*")
"""Matches text that can only be code page 1252 of Windows: its accented letters stand alone between ASCII
characters."""

FORMULA = re.compile(r"'*[=+\-@\t\r]")
"""Matches the start of text that a spreadsheet would run as a formula, also if it is escaped already."""


def read_text(path: Path) -> str:
    """Decodes UTF-8, UTF-16 and code page 1252. All line ends become a newline."""
    with as_input_error(f"{path}: cannot be read as text; save it as UTF-8"):
        raw = path.read_bytes()
        text = raw.decode(_guess_encoding(raw))
        if "\0" in text:
            raise ValueError("it has zero bytes")
    return text.replace("\r\n", "\n").replace("\r", "\n")


def _guess_encoding(raw: bytes) -> str:
    if raw.startswith((b"\xff\xfe", b"\xfe\xff")):
        return "utf-16"
    return "cp1252" if not raw.isascii() and WESTERN.fullmatch(raw) else "utf-8-sig"


def read(path: Path, *layouts: Collection[str]) -> list[dict[str, str]]:
    """Returns the rows of a table that has all columns of one of the `layouts`.

    Lines above the names of the columns are ignored. Values are text, without spaces around them: 007 and NA stay as
    they are.
    """
    text = read_text(path)
    with as_input_error(f"{path}: is damaged, perhaps by a missing quote"):
        for delimiter in DELIMITERS:
            for number, cells in enumerate(split_cells(text, delimiter, strict=False)):
                names = {cell.casefold() for cell in cells}
                if layout := next((layout for layout in layouts if names.issuperset(map(str.casefold, layout))), None):
                    return _as_rows(path, split_cells(text, delimiter, strict=True)[number:], layout)
    needed = ", or ".join(" and ".join(layout) for layout in layouts)
    raise InputError(f"{path}: is not a table with the columns {needed}")


def read_json(path: Path) -> Any:
    """Returns the content of a .json file, or the list of the lines of a .jsonl file."""
    text = read_text(path)
    if path.suffix.lower() == ".jsonl":
        return [json.loads(line) for line in text.split("\n") if line.strip()]
    return json.loads(text)


def split_cells(text: str, delimiter: str, *, strict: bool) -> list[list[str]]:
    """Returns the lines that are not empty. `strict`: raise csv.Error for wrong quotes."""
    lines = csv.reader(io.StringIO(text), delimiter=delimiter, skipinitialspace=True, strict=strict)
    return [cells for line in lines if any(cells := [unescape_formula(cell.strip()) for cell in line])]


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
