"""The pipeline alone, as a researcher would use it."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from flows import environment
from pipeline import applications, paths
from pipeline.io import arrays
from tests.conftest import AT_START, REPOSITORY, change_params


def test_each_row_of_the_table_names_a_function():
    assert all(callable(applications.load_hook(name, row)) for name, rows in applications.HOOKS.items() for row in rows)


@pytest.mark.slow
@pytest.mark.spawn
def test_a_new_project_gets_its_report_with_its_own_back_end(project, tmp_path_factory):
    code = tmp_path_factory.mktemp("code")
    for name in ("pipeline", "flows", "models", "params.yaml"):
        (shutil.copy if "." in name else shutil.copytree)(REPOSITORY / name, code / name)
    (code / "vid2vid_apps.py").write_text("raise ImportError")  # hides the installed package

    def python(*arguments):
        subprocess.run(
            [sys.executable, *arguments], env=environment.variables(PYTHONPATH=f"{code}:{AT_START}"), check=True
        )

    python("-m", "pipeline", "new", "--like", "smoke", "--name", "smoke")
    change_params(paths.PARAMS, {"machine": {"threads": 1}, "datasets": {"smoke": {"edges": {"backend": "mine.py"}}}})
    change_params(paths.PARAMS, {"evaluate": {"pairs": 1}})
    Path("mine.py").write_text("def build():\n    return lambda rgb: rgb[..., :1] % 2\n")
    python("-m", "pipeline", "run", "smoke")
    assert arrays.reading(next(paths.stage("smoke", "edges").glob("*/edges.zip")))["edge"][0].max() == 1
    assert "This video was made from" in Path("reports/smoke/index.html").read_text()
