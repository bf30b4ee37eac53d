"""Reads tables and other text that people save with a spreadsheet or an editor, on any system.

This module does not use pandas, which takes half a second to import.
"""

import csv
import io
import json
import re
import unicodedata
from codecs import BOM_UTF8
from collections.abc import Collection, Iterator
from contextlib import suppress
from itertools import islice, zip_longest
from pathlib import Path
from typing import Any

from pipeline.errors import InputError, as_input_error, short_repr
from pipeline.runtime.progress import notice

DELIMITERS = ",;\t"
"""Excel separates values by semicolons where numbers have a decimal comma."""

NOT_WESTERN = re.compile(
    rb"[\x80-\xff]{4,}|(?<![a-zA-Z\x80-\xff])[\xc0-\xff]{2,3}(?![a-zA-Z])|\x83"  # words of other scripts
    rb"|(?<=[a-z])(?:[\x86-\x8c\x8e\x9f]|\x91(?![st]\b))"  # accents of old Macs, which would be capitals or signs
    rb"|(?<=[a-zA-Z\xc0-\xff])[\x82\x84\xa1\xa5\xaf\xb9\xbf]+"  # letters of DOS and Central Europe: signs such as ¿
    rb"|[\xc2\xc3][\x80-\xbf]|\xe2\x80[\x80-\xbf]"  # UTF-8, in a file that is damaged elsewhere
)
"""Matches bytes that are rare in code page 1252 of Windows, but frequent in other encodings."""
MOST_NOT_WESTERN = 0.25
"""The share of such bytes among those that are not ASCII, below which a text is taken for that code page."""

FORMULA = re.compile(r"'*[=+\-@\t\r]")
"""Matches the start of text that a spreadsheet would run as a formula, also if it is escaped already."""


def read_text(path: Path) -> str:
    """Decodes UTF-8, UTF-16 and code page 1252. All line ends become a newline."""
    with as_input_error(f"{path}: cannot be read as text; save it as UTF-8"):
        raw = path.read_bytes()
        encoding = _guess_encoding(raw)
        text = raw.decode(encoding)
        if "\0" in text:
            raise ValueError("it has zero bytes")
    if encoding == "cp1252":  # it cannot be told from the code pages for Turkish or Czech
        name = "some .txt files" if path.suffix.lower() == ".txt" else path.name  # there may be one for each video
        notice(f"Reading {name} as Western European text (code page 1252). Other languages need UTF-8.")
    return text.replace("\r\n", "\n").replace("\r", "\n")


def _guess_encoding(raw: bytes) -> str:
    if raw.startswith((b"\xff\xfe", b"\xfe\xff")):
        return "utf-16"
    with suppress(UnicodeDecodeError):
        raw.decode()
        return "utf-8-sig"
    not_ascii = len(raw) - len(raw.decode("ascii", errors="ignore"))
    is_western = sum(map(len, NOT_WESTERN.findall(raw))) < MOST_NOT_WESTERN * not_ascii
    return "cp1252" if is_western and not raw.startswith(BOM_UTF8) else "utf-8-sig"


def read(path: Path, *layouts: Collection[str]) -> list[dict[str, str]]:
    """Returns the rows of a table that has all columns of one of the `layouts`.

    The header is the first line that has them, with any delimiter. Lines above it are ignored.
    Values are text, without spaces around them: 007 and NA stay as they are.
    """
    text = read_text(path)
    with as_input_error(f"{path}: is damaged, perhaps by a missing quote"):
        readers = [_lines(text, delimiter, strict=False) for delimiter in DELIMITERS]
        for number, readings in enumerate(zip_longest(*readers, fillvalue=())):
            for delimiter, cells in zip(DELIMITERS, readings, strict=True):
                names = {cell.casefold() for cell in cells}
                if layout := next((layout for layout in layouts if names.issuperset(map(str.casefold, layout))), None):
                    lines = islice(_lines(text, delimiter, strict=True), number, None)
                    return _as_rows(path, [*filter(any, lines)], layout)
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
    return [*filter(any, _lines(text, delimiter, strict=strict))]


def _lines(text: str, delimiter: str, *, strict: bool) -> Iterator[list[str]]:
    for line in csv.reader(io.StringIO(text), delimiter=delimiter, skipinitialspace=True, strict=strict):
        yield [unescape_formula(cell.strip()) for cell in line]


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
