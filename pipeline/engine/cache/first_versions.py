"""What stands for version 1 of each stage in the keys of results.

In release 0.1.0, a key contained a hash of the code and the versions of libraries. first_versions.csv keeps them,
for each source and backend that a stage imports by name, so that results of that release are found and not recomputed.
Later versions of a stage, and later stages and backends, have their number in the key instead.
"""

import csv
from functools import cache
from pathlib import Path
from typing import Any

TABLE = Path(__file__).with_suffix(".csv")


def version_in_key(stage: str, imported: str, version: int) -> dict[str, Any]:
    """Returns the fields that stand for a version in a key. `imported`: the source or backend, or empty."""
    row = _table().get((stage, imported))
    if row is None or version > 1:
        return {"version": version}
    return {"code": row["code"], "libraries": dict(library.split("==") for library in row["libraries"].split())}


@cache
def _table() -> dict[tuple[str, str], dict[str, str]]:
    with TABLE.open(newline="", encoding="utf-8") as file:
        return {(row["stage"], row["imported"]): row for row in csv.DictReader(file)}
