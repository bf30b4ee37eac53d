"""Compares the dependencies in dvc.yaml with the signatures and imports of the stages' functions, and its plot with a
training.
"""

import subprocess
from pathlib import Path
from typing import get_args

import pandas as pd
import pytest
from ruamel.yaml import YAML

from pipeline import applications, fingerprint, params, paths
from pipeline.clips.sources import module_name
from pipeline.engine import preflight
from pipeline.engine.plan import code_of
from pipeline.engine.stages import STAGES, Stage
from pipeline.extraction import backends
from pipeline.fingerprint import data_files, module_file, reached_modules
from pipeline.project import create
from tests.conftest import REPOSITORY
from tests.pipeline.params.settings import SOURCE_KINDS
from tests.pipeline.training.tiny_trainings import Folder

MAIN, TABLES = (
    YAML(typ="safe", pure=True).load((REPOSITORY / file).read_text())["stages"]
    for file in ("dvc.yaml", "tables/dvc.yaml")
)
DVC_YAML = {**MAIN, **TABLES}
KEY = "${key}"
MODEL_FOLDER = "data/${item.segmentation.weights_from}/segmentation_model"
OUTPUTS = ("data/", "reports/")


def modules(stage: Stage) -> list[str]:
    """The modules that the stage imports, for all applications, sources and back-ends that params.yaml can name."""
    roots = [module for application in applications.TABLE for module in code_of(stage, application)]
    if stage.name == "clips":
        roots += [module_name(kind) for kind in SOURCE_KINDS]
    for section in stage.sections().values():
        if issubclass(section, params.Backend) and "pipeline.extraction.backends" in reached_modules(stage.module):
            folder = backends.FOLDER / params.section_name(section)
            roots += [f"pipeline.extraction.backends.{folder.name}.{file.stem}" for file in folder.glob("[!_]*.py")]
    return reached_modules(*roots)


for_each_stage = pytest.mark.parametrize("stage", STAGES.values(), ids=lambda stage: stage.name)


def test_a_plain_dvc_repro_does_not_train_other_methods():
    assert set(DVC_YAML) == set(STAGES)
    assert set(TABLES) == preflight.upstream(STAGES["tables"]) - preflight.upstream(STAGES["report"]) | {"tables"}
    for name, stage in DVC_YAML.items():
        assert stage["foreach"] == "${datasets}"
        assert stage["do"]["cmd"] == f"python -m flows.stage {name} --dataset {KEY}"


@for_each_stage
def test_deps_are_the_manifests_of_the_stages_that_are_read(stage):
    """A manifest has the keys of all clips, which change with their content."""
    deps = {
        dep for dep in DVC_YAML[stage.name]["do"]["deps"] if dep.startswith(OUTPUTS) and not dep.endswith(".files.csv")
    }
    folders = {
        MODEL_FOLDER if name == "segmentation_model" else paths.stage(KEY, name).as_posix() for name in stage.reads()
    }
    assert deps == {f"{folder}/manifest.csv" for folder in folders}


@for_each_stage
def test_deps_are_the_code_that_is_imported(stage):
    deps = {Path(dep) for dep in DVC_YAML[stage.name]["do"]["deps"] if not dep.startswith(OUTPUTS)}
    files = {
        path.relative_to(REPOSITORY) for module in modules(stage) for path in (module_file(module), *data_files(module))
    }
    files = {file for file in files if file.parent != Path("pipeline")}  # names of files, errors and progress bars
    assert {file for file in files if not any(file.is_relative_to(dep) for dep in deps)} == set()
    assert {dep for dep in deps if not any(file.is_relative_to(dep) for file in files)} == set()


@pytest.mark.slow
@for_each_stage
def test_params_are_the_sections_that_are_read(stage):
    names = {params.section_name(cls) for cls in stage.sections().values()}
    names |= {"segmentation"} if stage.name == "segmentation_model" else set()
    expected = {f"{prefix}{name}" for name in names for prefix in ("", f"datasets.{KEY}.")}
    expected |= {f"datasets.{KEY}.source"} if stage.name == "clips" else set()
    expected |= {"tables", f"datasets.{KEY}.tables"} if stage.per == "method" else set()
    if "torch" in fingerprint.library_versions(modules(stage)):
        expected |= {"machine.device", "machine.threads"} if stage.per == "dataset" else {"machine.device"}
    assert set(DVC_YAML[stage.name]["do"].get("params", [])) == expected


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
