"""Hashes of files and of JSON values. The key of every result is made with `key_of`."""

import hashlib
import json
from pathlib import Path
from typing import Any


def key_of(fields: dict[str, Any]) -> str:
    """Returns the sha256 of the fields as JSON."""
    return hashlib.sha256(json.dumps(fields, sort_keys=True, separators=(",", ":")).encode()).hexdigest()


def file_sha256(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
