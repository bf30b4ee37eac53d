"""Hashes of files and of JSON values. The key of every result is made with `key_of`."""

import hashlib
import json
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any


def key_of(fields: dict[str, Any]) -> str:
    """Returns the sha256 of the fields as JSON."""
    return hashlib.sha256(_as_json(fields)).hexdigest()


def keys_with(fields: dict[str, Any], name: str, numbers: Iterable[int]) -> Iterator[str]:
    """Yields `key_of({**fields, name: number})` for each number. The text before the number is hashed only once."""
    marker = "\0number"
    before, _, after = _as_json({**fields, name: marker}).rpartition(_as_json(marker))
    start = hashlib.sha256(before)
    for number in numbers:
        whole = start.copy()
        whole.update(b"%d%s" % (number, after))
        yield whole.hexdigest()


def _as_json(value: Any) -> bytes:
    return json.dumps(value, sort_keys=True, separators=(",", ":")).encode()


def file_sha256(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
