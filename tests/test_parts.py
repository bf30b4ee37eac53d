"""Each part of the slow tests is run by `make test-slow` and by GitHub's workflow, and CONTRIBUTING.md names it."""

import re

import pytest

from tests import parts
from tests.conftest import REPOSITORY


@pytest.mark.parametrize(
    ("file", "pattern"),
    [
        ("Makefile", r"--part=(\w+)"),
        (".github/workflows/ci.yml", r"PART=(\w+)"),
        ("CONTRIBUTING.md", r"(?m)^\| `([a-z]+)` \|.* min \|$"),
    ],
)
def test_no_part_is_missing(file, pattern):
    assert set(re.findall(pattern, (REPOSITORY / file).read_text())) == {*parts.PARTS, parts.BROWSER}


def test_the_files_of_the_parts_exist():
    assert [name for names in parts.PARTS.values() for name in names if not (parts.TESTS / name).exists()] == []
