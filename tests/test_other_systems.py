"""Imitates containers, macOS, mounted drives and hosted notebooks."""

import json
import os
import subprocess
import sys
from pathlib import Path
from unittest.mock import Mock

import psutil
import pytest

from pipeline import paths
from pipeline.__main__ import main
from pipeline.runtime import costs
from tests.conftest import PARAMS_TEXT, REPOSITORY
from tests.support.pairs import colour, new, save


@pytest.mark.slow
def test_a_user_id_without_a_name_can_run_stages(project):
    variables = {name: value for name, value in os.environ.items() if name not in ("LOGNAME", "USER", "USERNAME")}
    code = "import pwd; pwd.getpwuid = {}.__getitem__; from pipeline.cli.main import main; main()"
    subprocess.run([sys.executable, "-c", code, "run", "smoke", "--stage", "clips"], env=variables, check=True)
    assert "clips@smoke" in Path("dvc.lock").read_text()


def test_peak_memory_is_measured_without_vmhwm(monkeypatch):
    used = psutil.Process().memory_info().rss
    monkeypatch.setattr(Path, "read_text", lambda _: "VmRSS: 100 kB\n")
    assert used / 2 < costs.cost_since(0.0).memory < psutil.virtual_memory().total


@pytest.mark.slow
def test_a_drive_without_hard_links_gets_a_warning_and_three_times_the_estimate(project, monkeypatch, capsys):
    paths.PARAMS.write_text(PARAMS_TEXT)
    save("a.mp4", colour(0))
    monkeypatch.setattr(os, "link", Mock(side_effect=PermissionError))
    new("--task edges --quick")
    printed = capsys.readouterr()
    assert "about 0.6 GB" in printed.out and "results are stored up to 3 times" in printed.err


def test_names_that_differ_only_in_case_are_rejected(project):
    paths.PARAMS.write_text(PARAMS_TEXT)
    with pytest.raises(SystemExit, match="Smoke and smoke would share their folders"):
        main(["new", "--like", "smoke", "--name", "Smoke"])


def test_a_checkout_keeps_its_line_ends(tmp_path):
    checkout = ["git", "-c", "core.autocrlf=true", "checkout-index", f"--prefix={tmp_path}/", "pipeline/paths.py"]
    subprocess.run(checkout, cwd=REPOSITORY, check=True)
    assert b"\r" not in (tmp_path / "pipeline/paths.py").read_bytes()


def test_the_notebook_has_no_outputs():
    cells = json.loads((REPOSITORY / "notebooks/quickstart.ipynb").read_text())["cells"]
    assert cells[0]["source"][0].startswith("REPOSITORY = ") and not any(cell.get("outputs") for cell in cells)
