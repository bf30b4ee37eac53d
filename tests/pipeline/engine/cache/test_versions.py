"""Projects whose data is not what dvc.lock or params.yaml says."""

import hashlib
import shutil
from pathlib import Path

import pytest
from ruamel.yaml import YAML

from pipeline import paths
from pipeline.commands import export_dataset
from pipeline.engine import raw_scan, runner
from pipeline.engine.cache import stage_outputs, store_admin
from pipeline.engine.dry_run import DryRun
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target, with_upstream
from pipeline.errors import InputError
from pipeline.io import page_links
from pipeline.params import yaml_file
from pipeline.params.file import load
from pipeline.preprocessing.dataset.finished import FinishedDataset
from pipeline.runtime.progress import notice
from tests.conftest import IN_PROCESS, change_params
from tests.support.dry_runs import change
from tests.support.stored_projects import DRIVE, as_released, open_copy  # noqa: F401

pytestmark = pytest.mark.slow

LOCK = Path("dvc.lock")
WARNING = "warning: data/drive is not the version in dvc.lock: `dvc checkout --with-deps dataset@drive`"


@pytest.fixture(autouse=True)
def drive(project):
    open_copy(DRIVE)
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    notice.cache_clear()


def step_of(stage):
    all_params, files = load(paths.PARAMS), {"drive": raw_scan.list_raw_files("drive", dry=True)}
    return DryRun(all_params, files).steps(with_upstream([Target(stage, "drive")], all_params))[-1]


def other_edges():
    """Runs stages without DVC, so dvc.lock stays as it is."""
    change(edges={"smooth": 2.0})
    for stage in ("edges", "dataset"):
        runner.run(stage, "drive")


@pytest.fixture
def pulled_map():
    """A map that is in dvc.lock, but whose backend and store are not here."""
    Path("heat.py").write_text("def build(gain=1):\n    return lambda rgb: rgb[..., :1] * gain\n")
    paths.DVC_YAML.unlink()  # it is older than the stage
    change(extra_maps={"heat": {"backend": "heat.py"}})
    raw_scan.scan("drive")
    runner.run("extra_maps", "drive")
    read = (paths.files_table("drive"), paths.manifest(paths.stage("drive", "clips")))
    lock = yaml_file.read(LOCK)
    lock["stages"]["extra_maps@drive"] = {
        "deps": [{"path": str(file), "md5": hashlib.md5(file.read_bytes()).hexdigest()} for file in read],
        "params": {
            "params.yaml": {
                "machine.device": "cuda",
                "datasets.drive": yaml_file.read(paths.PARAMS)["datasets"]["drive"],
            }
        },
    }
    YAML(typ="safe").dump(lock, LOCK)
    Path("heat.py").unlink()
    shutil.rmtree(paths.store())


def test_a_map_that_cannot_be_checked_stays_until_its_own_settings_change(pulled_map):
    change(train={"steps": 400})
    step = step_of("extra_maps")
    assert "heat.py" in step.problem and not step.is_outdated
    change(extra_maps={"heat": {"options": {"gain": 2}}})
    assert step_of("extra_maps").is_outdated


def test_a_map_that_cannot_be_checked_is_outdated_after_other_raw_files(pulled_map):
    Path("footage/first_heat.txt").write_text("new")
    assert step_of("extra_maps").is_outdated
    raw_scan.scan("drive")
    assert step_of("extra_maps").is_outdated


def test_a_map_that_cannot_be_checked_is_outdated_after_its_back_end_was_edited_elsewhere(pulled_map):
    lock, hashes = yaml_file.read(LOCK), paths.file_hashes("drive")
    lock["stages"]["extra_maps@drive"]["params"][str(hashes)] = {"extra_maps": {"heat.py": "old"}}
    YAML(typ="safe").dump(lock, LOCK)
    for sha256, is_outdated in (("old", False), ("new", True)):
        hashes.write_text(f"extra_maps: {{heat.py: {sha256}}}")
        assert step_of("extra_maps").is_outdated == is_outdated


def test_a_model_that_cannot_be_checked_is_outdated_if_an_earlier_run_has_changed_its_inputs():
    change(train={"vgg_weights": "gone.pth"})
    LOCK.write_text(LOCK.read_text().replace("vgg_weights:\n", "vgg_weights: gone.pth\n"))
    assert not step_of("train").is_outdated
    other_edges()
    lock = yaml_file.read(LOCK)
    for stage in ("edges", "dataset"):  # DVC would have their new sizes
        del lock["stages"][f"{stage}@drive"]
    YAML(typ="safe").dump(lock, LOCK)
    assert not step_of("dataset").is_outdated and step_of("train").is_outdated


def test_another_version_is_opened_with_a_warning_and_is_not_exported(capsys):
    FinishedDataset.open("drive")
    settings = paths.PARAMS.read_text()
    other_edges()
    assert "dvc.lock" not in capsys.readouterr().err
    paths.PARAMS.write_text(settings)  # as `git checkout` does
    FinishedDataset.open(Path("data/drive").absolute())
    assert WARNING in capsys.readouterr().err
    notice.cache_clear()
    with pytest.raises(InputError, match="data/drive/dataset is out of date, .* `dvc checkout`"):
        export_dataset.run("drive", Path("out"))
    LOCK.unlink()
    FinishedDataset.open("drive")
    assert not capsys.readouterr().err


def test_prune_names_the_folders_of_removed_data_sets(capsys):
    for name in ("big", "fetched"):
        shutil.copytree("data/drive", f"data/{name}")
    Path("data/fetched", paths.ORIGIN).write_text("{}")
    page_links.renew("big", "report")
    shutil.copytree("footage", "data/footage")
    shutil.rmtree("data/big/pose")
    shutil.copytree("footage", "data/big/pose")
    store_admin.prune()
    folders = " ".join(sorted(str(folder) for folder in Path("data/big").glob("*/") if folder.name != "pose"))
    links = " ".join(sorted(str(link) for link in Path("reports/big").rglob("*") if link.is_symlink()))
    assert capsys.readouterr().out.endswith(f"\n  rm -r {folders} {links} && vid2vid store prune\n")
    assert Path("data/big/clips/manifest.csv").is_file()


def test_a_merge_conflict_in_the_lock_is_named():
    LOCK.write_text("schema: '2.0'\nstages:\n<<<<<<< HEAD\n  a: 1\n=======\n  a: 2\n>>>>>>> other\n")
    with pytest.raises(InputError, match="dvc.lock has a merge conflict in line 3: delete the file and run again"):
        stage_outputs.lock_entry(STAGES["clips"], "drive")
