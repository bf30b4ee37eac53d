"""An own loss, `vid2vid compare`, and the record of a model, in the project that release 0.8.0 has stored."""

import json
import shutil
from pathlib import Path

import pandas as pd
import pytest
from tensorboard.backend.event_processing.event_accumulator import EventAccumulator

from flows.experiments import open_revision
from pipeline import paths
from pipeline.__main__ import main
from pipeline.evaluation.report.score_table import TableRow, as_lines
from pipeline.params.file import load
from pipeline.project import create
from tests.conftest import IN_PROCESS, change_params
from tests.support.experiments import (
    LOSS,
    base,  # noqa: F401
    change,
    printed,
)
from tests.support.stored_projects import BASE, as_released, open_copy  # noqa: F401
from tests.support.teams import sh

pytestmark = pytest.mark.slow


def test_a_loss_counts_only_where_it_is_named_and_has_a_weight(capsys):
    assert "Next: vid2vid run other" in printed(capsys, "new --like base --name other")
    assert load(paths.PARAMS).entry("other").source == load(paths.PARAMS).entry("base").source
    change(losses={"gradients": LOSS["gradients"] | {"weight": 0.0}})
    change("other", losses=LOSS)
    assert "train@base up to date" in printed(capsys, "run base --dry")
    assert "train@other trained from step 1" in printed(capsys, "run other --dry")


@pytest.mark.parametrize(
    ("settings", "error"),
    [
        ({"file": "none.py"}, "none.py"),
        ({"options": {"powr": 2}}, r"gradients.py: build\(power: float = 1.0\) does not fit .* 'powr'"),
    ],
)
def test_a_wrong_loss_is_refused_by_a_dry_run(settings, error):
    change(losses={"gradients": LOSS["gradients"] | settings})
    with pytest.raises(SystemExit, match=error):
        main(["run", "base", "--dry"])


def test_an_older_model_keeps_its_scores_and_has_an_unknown_record(capsys):
    Path("data/base/train/networks/made_by.json").unlink()  # as before 0.9
    psnr = json.loads(Path("data/base/evaluate/metrics.json").read_text())["vid2vid"]["psnr"]
    assert "warning" not in printed(capsys, "export base shared")
    card = Path("shared/README.md").read_text()
    assert f"| PSNR | {psnr:.1f}." in card and "| versions | unknown |" in card
    change(seed=1)
    for command in ("export base old", "export base old --onnx"):
        with pytest.raises(SystemExit, match="because train.seed is 1 .* export the folder data/base/train/networks"):
            main(command.split())
    assert "old is ready" in printed(capsys, "export data/base/train/networks old")


def test_a_generator_of_another_release_is_not_called_damaged():
    file = Path("exported/generator.json")
    file.write_text(file.read_text().replace('"unet"', '"newer"'))
    with pytest.raises(SystemExit, match="has no generator newer: install the release"):
        main(["export", "exported", "copy"])


def test_a_project_in_a_subfolder_is_opened_at_a_revision():
    sh(Path(".."), "git init -q")
    sh(Path(), "dvc init -q --subdir", "git add .dvc params.yaml", "git -c user.name=a -c user.email=a@b commit -qm a")
    assert open_revision("HEAD").read_text("params.yaml") == paths.PARAMS.read_text()


def test_many_long_names_fit_the_terminal():
    rows = [TableRow("train.earlier_phases.0.learning_rate" * 2, ["x" * 40] * 9), TableRow("PSNR", ["1"] * 9, [8])]
    lines = as_lines([f"{'experiment-' * 4}{number}" for number in range(9)], rows)
    assert max(map(len, lines)) <= 100 and "".join(lines).count("1*") == 1


def test_a_loss_is_tried_compared_exported_and_trained_again(capsys, monkeypatch, tmp_path):
    paths.PARAMS.rename("stored.yaml")
    create.create_if_missing()
    Path("stored.yaml").replace(paths.PARAMS)
    change(log_every=1)
    commit = "git add .", "git -c user.name=a -c user.email=a@localhost commit -qm results"
    main(["run", "base", "--recompute", "optical_flow"])  # the stored flow is that of another OpenCV
    sh(Path(), *commit, "git tag plain")

    change(losses=LOSS)
    main(["run", "base", "--stage", "train"])
    assert pd.read_csv("data/base/train/losses.csv")["gradients_loss"].gt(0).all()
    assert "the card has no scores" in printed(capsys, "export base early")
    assert "PSNR" not in Path("early/README.md").read_text()
    with pytest.raises(SystemExit, match="base has no scores of its model"):
        main(["compare", "base", "plain"])
    sh(Path(), *commit, "git tag unscored")
    with pytest.raises(SystemExit, match="unscored:base has no scores of its model"):
        main(["compare", "unscored:base", "plain"])

    main(["run", "base"])
    lock = Path("dvc.lock").read_text()
    assert "differ," not in printed(capsys, "compare base plain") and Path("dvc.lock").read_text() == lock
    table = pd.read_csv("reports/base.compare/comparison.csv", index_col=0)
    assert [*table.index[:2]] == ["train.losses.gradients.file", "train.losses.gradients.weight"]
    assert table.index[2] == "hash of gradients.py"
    scores = json.loads(Path("data/base/evaluate/metrics.json").read_text())["vid2vid"]
    assert float(table["base"]["PSNR ↑"]) == pytest.approx(scores["psnr"], abs=0.01)
    assert [*pd.read_csv("reports/base.compare/clip_scores.csv")["method"]] == ["base", "base", "plain", "plain"]
    settings = paths.PARAMS.read_text()
    change_params(paths.PARAMS, {"datasets": {"base": {"synthesize": {"crf": 33}}}})
    assert "crf" not in printed(capsys, "compare base plain")  # the videos still have the old setting
    paths.PARAMS.write_text(settings)

    sh(Path(), *commit)
    main(["export", "base", "../model"])
    text = (tmp_path / "model/made_by.json").read_text()
    record = json.loads(text)
    assert (record["steps"], record["dataset"]["frames"]) == (4, 50) and str(tmp_path) not in text
    assert record["commit"] == sh(Path(), "git rev-parse HEAD").strip()
    assert record["own_files"]["gradients.py"][:12] in Path("reports/base/index.html").read_text()

    shutil.copytree(tmp_path / "model/own_files", tmp_path / "second")
    shutil.copytree("backends", tmp_path / "second/backends")
    monkeypatch.chdir(tmp_path / "second")
    assert "differs" not in printed(capsys, "new ../first/footage/film --like ../model --name again")
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    main(["run", "again", "--stage", "train"])
    weights = "train/networks/generator.safetensors"
    assert Path(f"data/again/{weights}").read_bytes() == Path(f"../first/data/base/{weights}").read_bytes()

    change("again", steps=3)  # it reuses the first phase, whose losses the new curves must have, too
    main(["run", "again", "--stage", "train"])
    folder = Path(max(Path("runs").glob("*.log")).read_text().split("curves are in ")[-1].split()[0])
    curves = EventAccumulator(str(paths.curves(folder))).Reload()
    assert [point.step for point in curves.Scalars("training/gradients_loss")] == [1, 2, 3, 4, 5]
