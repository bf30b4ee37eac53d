"""Updates the project of the first release that test_releases.py describes."""

import shutil
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

import vid2vid
from flows import environment, run, update
from pipeline import paths
from pipeline.engine.stages import STAGES
from pipeline.errors import InputError
from pipeline.project import create
from tests.conftest import IN_PROCESS, change_params
from tests.support.stored_projects import DRIVE, STREETS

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
    assert capsys.readouterr().out == f"{len(STREETS.stages()) + 2} results are up to date\n"  # and the optional ones
    assert status().split() == ["scan@small:", "always", "changed"]

    monkeypatch.setitem(STAGES, "synthesize", replace(STAGES["synthesize"], version=2, only_for=()))
    assert update.run() == 0
    printed = capsys.readouterr().out.splitlines()
    assert printed[1] == "synthesize@small would run again: its version is 2 (was 1)"
    assert {line.split("@")[0] for line in printed[1:]} == {"synthesize", "evaluate", "report"}
    assert "versions.synthesize" in status()
    assert paths.manifest(project / "data/small/synthesize").exists()


def test_an_older_project_gets_a_further_map_without_a_new_training(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv(environment.API_URL, "")
    create.create_if_missing()
    shutil.copytree(DRIVE.folder, tmp_path, dirs_exist_ok=True)
    Path("red.py").write_text("def build():\n    return lambda rgb: rgb[..., :1]")
    maps = {"red": {"backend": "red.py", "input": False}}
    change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"drive": {"extra_maps": maps}}})
    with pytest.raises(InputError, match="`vid2vid update` adds it"):
        run.run("drive", stage="dataset")
    assert update.run() == 0 and run.run("drive", stage="dataset") == 0
    window = vid2vid.open_dataset("drive", frames=1)[0]
    assert window["red"].equal(window["rgb"][..., :1])
    run.run("drive", stage="train", dry=True)
    assert "train@drive up to date" in " ".join(capsys.readouterr().out.split())
