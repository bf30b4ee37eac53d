"""Changes the stored dataset `drive`, and reads the table of a dry run."""

import re

import pytest

from flows.run import run
from pipeline import paths
from tests.conftest import change_params

UP_TO_DATE = ("up to date", "")


@pytest.fixture
def dry(project, capsys):
    """Returns a function that gives the two columns of each stage."""

    def table(dataset="drive", stage="report"):
        capsys.readouterr()
        assert run(dataset, stage, dry=True) == 0
        lines = re.findall(r"^(\w+)@\w+  +(.*?)(?:  +(.*))?$", capsys.readouterr().out, re.MULTILINE)
        return {stage: (work, why) for stage, work, why in lines}

    return table


def outdated(table):
    return {stage: columns for stage, columns in table.items() if columns != UP_TO_DATE}


def change(**sections):
    change_params(paths.PARAMS, {"datasets": {"drive": sections}})
