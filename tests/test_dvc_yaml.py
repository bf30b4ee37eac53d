"""dvc.yaml and tables/dvc.yaml are those that the table of stages gives, and their plot suits a training."""

import subprocess
from typing import get_args

import pandas as pd
import pytest
from ruamel.yaml import YAML

from pipeline import params, paths
from pipeline.engine.checks import preflight
from pipeline.engine.stages import STAGES
from pipeline.project import create, stage_files
from tests.conftest import REPOSITORY
from tests.support.stored_projects import DRIVE
from tests.support.tiny_trainings import Folder

MAIN, TABLES = (
    YAML(typ="safe", pure=True).load((REPOSITORY / file).read_text())["stages"]
    for file in ("dvc.yaml", "tables/dvc.yaml")
)
KEY = "${key}"


@pytest.mark.parametrize("file", [paths.DVC_YAML, paths.TABLES_DVC_YAML], ids=str)
def test_the_files_in_git_are_current(file):
    is_current = (REPOSITORY / file).read_text() == stage_files.text(file, in_checkout=True)
    assert is_current, f"{file} is out of date: run `make dvc-yaml`"


def test_a_new_project_has_the_stages_that_the_last_release_wrote():
    """With other inputs or outputs, DVC would run them again."""
    texts = (DRIVE.folder / paths.DVC_YAML).read_text(), stage_files.text(paths.DVC_YAML, in_checkout=False)
    old, new = (YAML(typ="safe").load(text)["stages"] for text in texts)
    del new["extra_maps"], new["captions"], new["scan"]  # `vid2vid update` adds them, and the hashes of the scan
    for name in ("quality", "quality_page"):  # their versions have risen, and no other stage reads them
        del old[name], new[name]
    for stage in (*old.values(), *new.values()):
        stage["do"]["deps"] = sorted(
            file for file in stage["do"]["deps"] if "extra_maps" not in file and "captions" not in file
        )
        stage["do"]["params"] = sorted(name for name in stage["do"]["params"] if isinstance(name, str))
    assert new == old


def test_the_checkout_has_the_inputs_of_a_project_and_watches_code_and_versions():
    in_project = YAML(typ="safe").load(stage_files.text(paths.DVC_YAML, in_checkout=False))["stages"]
    for name in MAIN.keys() - {"scan"}:
        assert MAIN[name]["do"]["deps"] == in_project[name]["do"]["deps"]
        assert {f"data/{KEY}.hashes.yaml": [name, "edited_code", f"versions.{name}"]} in MAIN[name]["do"]["params"]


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
def test_the_plot_has_a_point_for_each_row_of_the_losses(tmp_path, see):
    """For a column that is missing, `dvc plots show` writes an empty page. The first phase has no discriminators."""
    first = {"steps": 1, "window_frames": 1, "sequence_frames": 1, "discriminators": False}
    out = Folder(tmp_path).train(
        "plotted", discriminators_see=see, earlier_phases=[first], steps=1, sequence_frames=2, log_every=1
    )
    (plots,) = MAIN["train"]["do"]["plots"]
    plot = plots[paths.losses(paths.stage(KEY, "train")).as_posix()]
    assert len(pd.read_csv(paths.losses(out))[[plot["x"], plot["y"]]].dropna()) == 2


def test_git_ignores_the_page_of_plots_in_a_new_project(project):
    create.create_if_missing()
    assert subprocess.run(["git", "check-ignore", "--quiet", "dvc_plots/index.html"]).returncode == 0
