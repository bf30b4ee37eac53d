"""Decodes the text files of users, and aligns tables for the terminal."""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from io import BytesIO, TextIOWrapper
from pathlib import Path

from pipeline.errors import NotUtf8, as_input_error


def read_text(path: Path) -> str:
    with as_input_error(f"{path}: cannot be read"):
        return decode(path.read_bytes(), path)


def decode(content: bytes, name: Path | str) -> str:
    """Decodes UTF-8, with or without a byte-order mark. All line ends become a newline."""
    with suppress(UnicodeDecodeError):
        if b"\0" not in content:  # UTF-16 without a byte-order mark can be valid UTF-8
            return TextIOWrapper(BytesIO(content), "utf-8-sig").read()
    raise NotUtf8(f"{name}: cannot be read as text; save it as UTF-8")


def aligned(rows: Iterable[Sequence[object]], sides: Sequence[str] = ()) -> list[str]:
    """Returns the lines of a table. Cells stay as they are. `sides`: `left` or `right` for each column."""
    from tabulate import tabulate  # a run with nothing to do must not wait for it

    table: str = tabulate(rows, tablefmt="plain", colalign=sides, disable_numparse=True, preserve_whitespace=True)
    return table.split("\n") if table else []  # the last row may be empty
