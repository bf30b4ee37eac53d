"""Divides the slow tests into the parts of `make test-slow PART=NAME`, and tells pytest-xdist how to share them."""

import re
from functools import cache
from pathlib import Path
from typing import Any

import pytest
from xdist.scheduler import LoadScopeScheduling

TESTS = Path(__file__).parent
PARTS = {
    "flows": ("flows",),
    "dvc": (
        "test_histories.py",
        "test_journey.py",
        "test_teams.py",
        "test_sync.py",
        "test_tutorial.py",
        "test_get_dataset.py",
    ),
    "gpu": ("test_gpu_path.py",),
    "apps": ("vid2vid_apps",),
    "releases": ("test_releases.py", "test_install.py", "test_docker.py"),
    "pipeline": ("",),
}
"""A test belongs to the first part that has its file or folder. Parts with long tests come first."""
BROWSER = "browser"
"""The part of all tests with this marker."""
SLOW_MARKERS = ("slow", "server", BROWSER)
ALL_SLOW = re.compile(rf"^pytestmark = \[?pytest.mark.({'|'.join(SLOW_MARKERS)})\b", re.MULTILINE)
GROUPS = (
    # They share a Prefect server.
    r"flows/test_(artifacts|browser|deployments|drivers|handing_over|own_server|server|work_pools)",
    r"training/test_(training_ranks|refiner\.py)",  # they share a process with the imports of training
    # Each of these shares a process, and the rest of that file another one.
    r"test_gpu_path\.py::test_on_shapes_the_networks",
    r"test_gpu_path\.py::test_on_shapes",
    r"test_gpu_path\.py::test_tuned",
)


@cache
def part_of_file(file: Path) -> str:
    return next(part for part, names in PARTS.items() if any(file.is_relative_to(TESTS / name) for name in names))


def part_of(item: pytest.Item) -> str | None:
    """Returns None for a fast test."""
    if not any(map(item.get_closest_marker, SLOW_MARKERS)):
        return None
    return BROWSER if item.get_closest_marker(BROWSER) else part_of_file(item.path)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--part", action="append", choices=[*PARTS, BROWSER], help="run only the slow tests of this part")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Skips the imports of other parts."""
    chosen = config.getoption("part")
    is_test = collection_path.match("test_*.py") and collection_path.is_relative_to(TESTS)
    if is_test and not chosen and config.getoption("markexpr").startswith("not slow and"):
        return True if ALL_SLOW.search(collection_path.read_text()) else None
    if not (is_test and chosen) or part_of_file(collection_path) in chosen:
        return None
    return None if BROWSER in chosen and f"mark.{BROWSER}" in collection_path.read_text() else True


class ByGroup(LoadScopeScheduling):
    """Keeps the tests of each file, or of each of the GROUPS, on one worker, because they share fixtures."""

    def _split_scope(self, nodeid: str) -> str:
        return next((group for group in GROUPS if re.search(group, nodeid)), nodeid.partition("::")[0])


def pytest_xdist_make_scheduler(config: pytest.Config, log: Any) -> ByGroup | None:
    return ByGroup(config, log) if config.getoption("part") else None


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if chosen := config.getoption("part"):
        order = [*PARTS, BROWSER]
        items[:] = sorted(
            (item for item in items if part_of(item) in chosen), key=lambda item: order.index(part_of(item))
        )
