"""A pytest plugin that logs when each test ran to the file TEST_TIMINGS. `python -m tests.timings` sums that up."""

import csv
import os
from collections.abc import Generator
from pathlib import Path

import pytest

from tests.parts import part_of

LOG = os.environ.get("TEST_TIMINGS", "")
NUM_FILES = 10


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if LOG:
        with Path(LOG).open("a", newline="") as file:
            csv.writer(file).writerow([part_of(item) or "fast", item.nodeid, report.start, report.stop])
    return report


def summary(log: Path) -> str:
    """Returns the minutes of each part and of the slowest files. Summed times can exceed the elapsed time."""
    import pandas as pd

    tests = pd.read_csv(log, names=["part", "test", "start", "stop"])
    tests[["start", "stop"]] /= 60
    tests = tests.assign(file=tests["test"].str.partition("::")[0], minutes=tests["stop"] - tests["start"])
    lines = ["elapsed  in tests  part (minutes; parts overlap)"]
    for name, part in tests.groupby("part", sort=False):
        lines.append(f"{part['stop'].max() - part['start'].min():7.1f}  {part['minutes'].sum():8.1f}  {name}")
    slowest = tests.groupby("file")["minutes"].sum().nlargest(NUM_FILES)
    lines += ["", "minutes  slowest files", *(f"{minutes:7.1f}  {file}" for file, minutes in slowest.items())]
    return "\n".join(lines)


if __name__ == "__main__":
    print(summary(Path(LOG)))
