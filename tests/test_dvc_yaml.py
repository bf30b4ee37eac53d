"""dvc.yaml and tables/dvc.yaml are those that the table of stages gives, and their plot suits a training."""

import json
import shutil
import subprocess
import sys
from typing import get_args

import pandas as pd
import pytest
from ruamel.yaml import YAML

from flows import stage as stage_command
from pipeline import params, paths
from pipeline.engine import main_scores
from pipeline.engine.checks import preflight
from pipeline.engine.stages import STAGES
from pipeline.params import yaml_file
from pipeline.params.metrics import METRICS
from pipeline.project import create, new_dataset, stage_files
from pipeline.training.diagnostics import TEST_LOSS
from tests.conftest import REPOSITORY
from tests.support.stored_projects import RANKS, VIDEO
from tests.support.tiny_trainings import Folder

MAIN, TABLES = (
    YAML(typ="safe", pure=True).load((REPOSITORY / file).read_text())["stages"]
    for file in ("dvc.yaml", "tables/dvc.yaml")
)
KEY = "${key}"


@pytest.mark.parametrize("file", [paths.DVC_YAML, paths.TABLES_DVC_YAML], ids=str)
def test_the_files_in_git_are_current(file):
    stages = (REPOSITORY / file).read_text().partition("artifacts:\n")[0]
    is_current = stages == stage_files.text(file, in_checkout=True)
    assert is_current, f"{file} is out of date: run `make dvc-yaml`"


def watched(stage):
    """Returns the files and the parameters that DVC watches."""
    fields = stage["do"]
    files, names = set(fields.get("deps", [])), set()
    for entry in fields.get("params", []):
        ((file, tracked),) = entry.items() if isinstance(entry, dict) else [("", [entry])]
        names |= {f"{file}:{name}".lstrip(":") for name in tracked}
    return files, names


def outputs(stage):
    listed = (one for field in ("outs", "metrics", "plots") for one in stage["do"].get(field, []))
    return {one if isinstance(one, str) else next(iter(one)) for one in listed}


@pytest.mark.parametrize("file", [paths.DVC_YAML, paths.TABLES_DVC_YAML], ids=str)
def test_dvc_watches_all_that_it_did_in_an_earlier_release_except_the_machine(file, project):
    create.create_if_missing()
    texts = (RANKS.folder / file).read_text(), stage_files.text(file, in_checkout=False)
    old, new = (YAML(typ="safe").load(text)["stages"] for text in texts)
    assert old.keys() == new.keys()
    for name in old.keys() - {"scan"}:
        files, names = watched(old[name])
        added = {"versions.cache_keys", *({"train", f"datasets.{KEY}.train"} if name == "tables" else ())}
        assert watched(new[name]) == (files, names - {"machine.device", "machine.threads"} | added)
        moved = {str(paths.page(KEY, name)): str(paths.stage(KEY, name))} if name in paths.PAGES else {}
        assert outputs(new[name]) == {moved.get(path, path) for path in outputs(old[name])}


def test_the_checkout_has_the_inputs_of_a_project_and_watches_code_and_versions():
    in_project = YAML(typ="safe").load(stage_files.text(paths.DVC_YAML, in_checkout=False))["stages"]
    for name in MAIN.keys() - {"scan"}:
        files, names = watched(MAIN[name])
        assert files == watched(in_project[name])[0]
        assert {f"data/{KEY}.hashes.yaml:{section}" for section in (name, "edited_code", f"versions.{name}")} <= names


def test_an_older_project_gets_the_stages_and_metrics_of_a_new_one(project):
    shutil.copy(VIDEO.folder / paths.DVC_YAML, project)
    stage_files.write()
    assert paths.DVC_YAML.read_text() == stage_files.text(paths.DVC_YAML, in_checkout=False)


def test_a_new_dataset_gets_an_artifact_and_an_old_preview_goes_and_the_entries_of_the_user_stay(project):
    create.create_if_missing()
    own = "artifacts:\n  other: {path: other.pt}\nplots:\n- own.csv\n# mine\n- other.csv:\n    y: loss\n"
    own += "- reports/mine/media/preview.last.png\n"
    paths.DVC_YAML.write_text(paths.DVC_YAML.read_text() + own)
    stage_files.write()
    new_dataset.add(
        "mine",
        yaml_file.read(REPOSITORY / paths.PARAMS)["datasets"]["smoke"] | {"segmentation": {"weights_from": "mine"}},
    )
    written = yaml_file.read(paths.DVC_YAML)
    model = {"path": "data/mine/train/networks", "type": "model"}
    assert written["artifacts"] == {"mine": model, "other": {"path": "other.pt"}}
    assert written["plots"] == ["own.csv", {"other.csv": {"y": "loss"}}]
    assert MAIN["report"]["do"]["plots"] == [f"reports/{KEY}.preview.png"]


def test_the_scores_of_a_renamed_dataset_are_removed_and_a_file_of_the_user_stays(project):
    shutil.copy(REPOSITORY / paths.PARAMS, project)
    paths.main_scores("old").parent.mkdir()
    paths.main_scores("old").write_text('{"psnr": 20, "miou": 0.5}')
    paths.DATA.mkdir(exist_ok=True)
    paths.files_table("old").touch()
    paths.main_scores("own").write_text('{"psnr": 20}')
    assert stage_command.run_command("scan", "smoke") == 0
    assert [*paths.main_scores("own").parent.iterdir()] == [paths.main_scores("own")]


def test_the_main_scores_of_cityscapes_fit_a_terminal(project):
    create.create_if_missing()
    paths.main_scores("cityscapes").parent.mkdir()
    paths.main_scores("cityscapes").write_text("<<<<<<< HEAD\n")  # a merge conflict
    model = dict.fromkeys((metric.key for metric in METRICS), 12.34567) | {"dino_frechet": None}  # not asked for
    for stage, scores in {"evaluate": {"vid2vid": model}, "segmentation_scores": {"miou": 0.81235, "iou": {}}}.items():
        for dataset, content in {"cityscapes": scores, "unscored": {}}.items():
            paths.stage(dataset, stage).mkdir(parents=True)
            (paths.stage(dataset, stage) / "metrics.json").write_text(json.dumps(content))
            main_scores.update(dataset, stage)
            shutil.rmtree(paths.stage(dataset, stage))  # as in a clone that has not pulled it
    header, row = subprocess.check_output([sys.executable, "-m", "dvc", "metrics", "show"], text=True).splitlines()
    assert {"psnr", "video_fid", "segIoU"} < set(header.split()) and len(header) <= 120
    assert "dino_frechet" in main_scores.MAIN_METRICS  # where it is asked for, the report judges by it
    assert row.startswith("metrics/cityscapes.json") and "0.81235" in row


def test_the_table_has_each_stage_after_those_that_it_reads():
    for number, stage in enumerate(STAGES.values()):
        assert set(stage.reads()) <= set([*STAGES][:number])


def test_a_plain_dvc_repro_does_not_train_other_methods():
    assert set(MAIN | TABLES) == {"scan", *STAGES}
    assert set(TABLES) == preflight.upstream_stages(STAGES["tables"]) - preflight.upstream_stages(STAGES["report"]) | {
        "tables"
    }
    for name, stage in (MAIN | TABLES).items():
        assert stage["foreach"] == "${datasets}"
        assert stage["do"]["cmd"] == f"python -m flows.stage {name} --dataset {KEY}"


@pytest.mark.parametrize("see", get_args(params.Train.model_fields["discriminators_see"].annotation))
def test_each_curve_of_the_plot_is_a_column_of_the_losses(tmp_path, see):
    """For a column that is missing, `dvc plots show` draws nothing. The first phase has no discriminators."""
    first = {"steps": 1, "window_frames": 1, "sequence_frames": 1, "discriminators": False}
    out = Folder(tmp_path).train(
        "plotted", discriminators_see=see, earlier_phases=[first], steps=1, sequence_frames=2, log_every=1
    )
    template = (REPOSITORY / stage_files.PLOT_TEMPLATE).read_text()
    assert template == (REPOSITORY / "pipeline/project/loss_plot.json").read_text()
    curves, losses = json.loads(template)["transform"][0]["fold"], pd.read_csv(paths.losses(out))
    assert set(curves) - set(losses) == {TEST_LOSS}  # it is not due yet
    assert losses["generator_total"].count() == 2


def test_git_ignores_the_page_of_plots_in_a_new_project(project):
    create.create_if_missing()
    assert subprocess.run(["git", "check-ignore", "--quiet", "dvc_plots/index.html"]).returncode == 0
