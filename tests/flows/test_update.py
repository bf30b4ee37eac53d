"""Updates the project of the first release that test_releases.py describes."""

import shutil
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from flows import environment, update
from pipeline import paths
from pipeline.engine.stages import STAGES
from pipeline.project import create
from tests.test_releases import STREETS

pytestmark = pytest.mark.slow


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    create.create_if_missing()
    return Path(shutil.copytree(STREETS.folder, tmp_path, dirs_exist_ok=True))


def status() -> str:
    command = [sys.executable, "-m", "dvc", "status", "--with-deps", "report@small"]
    return subprocess.run(command, env=environment.variables(), capture_output=True, text=True, check=True).stdout


def test_an_update_keeps_results_and_says_what_would_run_again(project, monkeypatch, capsys):
    for name in STREETS.stages():  # as in the release that made the project
        monkeypatch.setitem(STAGES, name, replace(STAGES[name], version=STREETS.version(name)))
    (project / "data/small/segmentation_model/network.safetensors").touch()
    (project / "data/small/train/previews").mkdir(exist_ok=True)  # git does not keep empty folders
    for page in ("report", "quality_page"):  # only their manifests are stored
        (paths.stage("small", page) / "index.html").touch()
    assert update.run() == 0
    assert capsys.readouterr().out == f"{len(STREETS.stages())} results are up to date\n"
    assert "up to date" in status()

    monkeypatch.setitem(STAGES, "synthesize", replace(STAGES["synthesize"], version=2, only_for=()))
    assert update.run() == 0
    printed = capsys.readouterr().out.splitlines()
    assert printed[1] == "synthesize@small would run again: its version is 2 (was 1)"
    assert {line.split("@")[0] for line in printed[1:]} == {"synthesize", "evaluate", "report"}
    assert "versions.synthesize" in status()
    assert paths.manifest(project / "data/small/synthesize").exists()
