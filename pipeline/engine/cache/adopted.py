"""data/NAME.adopted.csv: the results of earlier releases, which `vid2vid update` has assigned to today's keys.

A result keeps the key under which it is stored, so later stages see the same inputs as before.
"""

import csv
from dataclasses import astuple, dataclass, fields
from functools import lru_cache
from pathlib import Path

from pipeline import paths
from pipeline.io import outputs

UNPROVEN = "unproven"
"""In place of `faults`, in a row without `key`: nothing shows that the result was made with the dataset's settings."""


@dataclass(frozen=True, order=True)
class Adoption:
    key: str
    """Empty for a sequence whose clips cannot be kept."""
    stored_key: str
    """Empty for a sequence that the earlier release did not find in the same footage."""
    faults: str = ""
    """How stored clips differ from those that are cut today, separated by semicolons."""
    sequence: str = ""
    """The name of the sequence, if this release may cut it differently. Other datasets do not share its clips."""


def read(dataset: str) -> list[Adoption]:
    file = paths.adopted_keys(dataset).absolute()
    return _read(file, file.stat().st_mtime_ns) if file.is_file() else []


@lru_cache(maxsize=64)
def _read(file: Path, _mtime_ns: int) -> list[Adoption]:
    with file.open(newline="", encoding="utf-8") as table:
        return [Adoption(**row) for row in csv.DictReader(table)]


def add(dataset: str, rows: list[Adoption]) -> None:
    """Creates the table, or extends it. A row replaces an older one with the same key."""
    by_key = {row.key or row.stored_key: row for row in (*read(dataset), *rows)}
    with outputs.replacing(paths.adopted_keys(dataset)) as new, new.open("w", newline="", encoding="utf-8") as table:
        header = [field.name for field in fields(Adoption)]
        csv.writer(table, lineterminator="\n").writerows([header, *map(astuple, sorted(by_key.values()))])


def unproven(dataset: str) -> set[str]:
    rows = read(dataset)
    return {row.stored_key for row in rows if row.faults == UNPROVEN} - {row.stored_key for row in rows if row.key}


def usable_by(dataset: str) -> dict[str, str]:
    """Returns the stored key for each key. Other datasets' results count too, unless they have a `sequence`."""
    names = sorted(file.name.partition(".")[0] for file in Path().glob(str(paths.adopted_keys("*"))))
    shared = (row for name in names for row in read(name) if not row.sequence)
    return {row.key: row.stored_key for row in (*shared, *read(dataset))}
