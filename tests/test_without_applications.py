"""The pipeline alone, as a researcher would use it."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from flows import environment
from pipeline import applications, paths
from pipeline.io import arrays
from tests.conftest import IN_PROCESS, REPOSITORY, change_params


def test_each_row_of_the_table_names_a_function():
    assert all(callable(applications.function(name, row)) for name, rows in applications.TABLE.items() for row in rows)


@pytest.mark.slow
def test_a_new_project_gets_its_report_and_notices_an_edit_of_its_back_end(project, tmp_path_factory):
    code = tmp_path_factory.mktemp("code")
    for name in ("pipeline", "flows", "models", "params.yaml"):
        (shutil.copy if "." in name else shutil.copytree)(REPOSITORY / name, code / name)
    for name in applications.TABLE:
        shutil.rmtree(code / "pipeline/apps" / name)

    def vid2vid(*arguments):
        subprocess.run(
            [sys.executable, "-m", "pipeline", *arguments], env=environment.variables(PYTHONPATH=str(code)), check=True
        )

    vid2vid("new", "--like", "smoke", "--name", "smoke")
    change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"smoke": {"edges": {"backend": "mine.py"}}}})
    for level, stage in ((1, "report"), (2, "edges")):
        Path("mine.py").write_text(f"def build():\n    return lambda rgb: rgb[..., :1] * 0 + {level}\n")
        vid2vid("run", "smoke", "--stage", stage)
        assert arrays.reading(next(paths.stage("smoke", "edges").glob("*/edges.zip")))["edge"][0].max() == level
    assert "This video was made from" in Path("reports/smoke/index.html").read_text()
