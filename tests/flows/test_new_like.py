"""`vid2vid new --like` with an entry of the project, and with an exported model."""

import json
import math
import shutil
from pathlib import Path

import pytest

from pipeline import paths
from pipeline.__main__ import main
from pipeline.engine import runner
from pipeline.engine.targets import Target, with_upstream
from pipeline.io import manifest
from pipeline.params.file import load
from tests.conftest import IN_PROCESS, change_params
from tests.support.experiments import LOSS, base, change, printed  # noqa: F401
from tests.support.stored_projects import BASE, DRIVE, LABELLED, as_released, open_copy, open_recomputed  # noqa: F401

pytestmark = pytest.mark.slow


def test_a_model_passes_on_its_options_and_warns_of_other_inputs(capsys):
    loss = Path("gradients.py")
    loss.write_text(loss.read_text().replace("def build(", "def build(limit, note, tables, "))
    options = {"limit": math.inf, "note": "~ sharp/clean", "tables": ["/home/me/a.csv", "~/b.csv"]}
    change(losses={"gradients": LOSS["gradients"] | {"options": options}}, stop_at=1)
    main(["scan", "base"])
    runner.run("train", "base")
    main(["export", "base", "model"])
    assert json.loads(Path("model/made_by.json").read_text(), parse_constant=pytest.fail)["machine"]["devices"] == 1

    shutil.copytree("footage/film", "moved")
    assert "differs" not in printed(capsys, "new moved --like model --name same")
    assert load(paths.PARAMS).entry("same").train.losses["gradients"].options == options | {
        "tables": ["a.csv", "b.csv"]
    }

    for file in (loss, min(Path("moved").rglob("*.*"))):
        file.write_bytes(file.read_bytes() + b"\n")
    change_params(paths.PARAMS, {"machine": {"devices": 2}})
    output = printed(capsys, "new moved --like model --name changed")
    assert "warning: moved differs from the footage of model" in output
    assert "warning: gradients.py differs" in output and "set machine.devices to 1" in output


def test_a_copy_gets_todays_reader_for_videos_that_an_earlier_release_has_cut(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    open_copy(BASE)
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    main(["scan", "base"])
    main(["new", "--like", "base", "--name", "other"])
    main(["scan", "other"])
    assert [runner.run("clips", name).computed for name in ("other", "base")] == [2, 0]


@pytest.mark.parametrize(
    ("stored", "open_project"), [(BASE, open_recomputed), (LABELLED, open_copy), (DRIVE, open_recomputed)]
)
def test_a_copy_with_the_same_footage_shares_its_training(stored, open_project, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    open_project(stored)
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    main(["scan", stored.name])
    main(["new", "--like", stored.name, "--name", "other"])
    for target in with_upstream([Target("train", "other")], load(paths.PARAMS)):
        assert not runner.run(*target).computed or target.stage == "dataset", target
    assert manifest.read(paths.stage("other", "train")) == manifest.read(paths.stage(stored.name, "train"))
