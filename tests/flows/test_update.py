"""Updates the projects of earlier releases that test_releases.py describes."""

import re
import shutil
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

import vid2vid
from flows import driver, environment, recomputing, run, update
from pipeline import params, paths
from pipeline.__main__ import main
from pipeline.engine import raw_scan
from pipeline.engine.cache import older_clips
from pipeline.engine.plan import plan
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target
from pipeline.errors import InputError
from pipeline.io import manifest
from pipeline.io.store import Store
from pipeline.params import yaml_file
from pipeline.params.file import load
from pipeline.project import create, edit_params, stage_files
from tests.conftest import IN_PROCESS, change_params
from tests.support.stored_projects import BASE, BEGUN, DRIVE, EDIT, STORED, STREETS, TYPED, as_released, open_copy  # noqa: F401
from tests.support.teams import sh

pytestmark = pytest.mark.slow


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    create.create_if_missing()
    return Path(shutil.copytree(STREETS.folder, tmp_path, dirs_exist_ok=True))


def status() -> str:
    command = [sys.executable, "-m", "dvc", "status", "--with-deps", "synthesize@small"]
    return subprocess.run(command, env=environment.variables(), capture_output=True, text=True, check=True).stdout


def test_an_update_keeps_results_and_says_what_would_run_again(project, monkeypatch, capsys):
    for name in ("quality", "synthesize"):  # as in the release that made the project
        monkeypatch.setitem(STAGES, name, replace(STAGES[name], version=STREETS.version(name)))
    (project / "data/small/segmentation_model/network.safetensors").touch()
    (project / "data/small/train/previews").mkdir(exist_ok=True)  # git does not keep empty folders
    for page in ("report", "quality_page"):  # only their manifests are stored
        (paths.stage("small", page) / "index.html").touch()
    assert update.run() == 0
    count, *outdated = capsys.readouterr().out.splitlines()
    assert [line.split("@")[0] for line in outdated] == ["quality_page", "evaluate", "report"]
    assert count == f"{len(STREETS.stages()) + 2 - len(outdated)} results are up to date"  # with the optional ones
    assert status().split() == ["scan@small:", "always", "changed"]

    monkeypatch.setitem(STAGES, "synthesize", replace(STAGES["synthesize"], version=2, only_for=()))
    assert update.run() == 0
    printed = capsys.readouterr().out.splitlines()
    assert printed[2] == "synthesize@small would run again: its version is 2 (was 1)"
    assert [line.split("@")[0] for line in printed[3:]] == ["evaluate", "report"]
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
    with pytest.raises(InputError, match="run `vid2vid update`"):
        run.run("drive", stage="dataset")
    assert update.run() == 0 and run.run("drive", stage="dataset") == 0
    window = vid2vid.open_dataset("drive", frames=1)[0]
    assert window["red"].equal(window["rgb"][..., :1])
    run.run("drive", stage="train", dry=True)
    assert "train@drive up to date" in " ".join(capsys.readouterr().out.split())


def forecasts(dataset, stage="train"):
    return {step.target.stage: step for step in driver.dry_run([Target(stage, dataset)])}


@pytest.mark.parametrize("stored", [stored for stored in STORED if stored != EDIT], ids=str)
def test_trainings_are_up_to_date_and_faults_are_those_of_the_release(tmp_path, monkeypatch, stored):
    monkeypatch.chdir(tmp_path)
    open_copy(stored)
    steps = forecasts(stored.name, "train" if "train" in stored.stages() else "dataset")
    assert [name for name, step in steps.items() if step.is_used and (step.is_outdated or step.problem)] == []
    older = older_clips.results(stored.name, Store(paths.store()))
    assert older and bool(older_clips.faults_of([*older.values()])) != stored.has_todays_clips


@pytest.mark.parametrize(
    ("name", "patched", "value"),
    [
        ("cityscapes", "cityscapes.label_coding", lambda *_: {"training_ids": True}),
        ("cityscapes", "cityscapes.TRAIN", "leftImg8bit_sequence/val"),  # exchanges the splits
        ("face", "faceforensics.FAKE", re.compile("face")),
    ],
)
def test_a_corrected_reader_replaces_no_model(tmp_path, monkeypatch, name, patched, value):
    monkeypatch.chdir(tmp_path)
    open_copy([stored for stored in STORED if stored.name == name][-1])
    raw_scan.scan(name)
    monkeypatch.setattr(f"pipeline.preprocessing.clips.sources.{patched}", value)
    with pytest.raises(InputError, match="other labels, splits or videos.*--recompute clips"):
        plan(STAGES["clips"], name, load(paths.PARAMS), Store(paths.store()))


def in_project(folder, monkeypatch, stored=TYPED):
    monkeypatch.chdir(folder)
    monkeypatch.setenv(environment.API_URL, "")
    create.create_if_missing()
    open_copy(stored, updated=False)
    with edit_params.editing() as content:
        content["machine"].update(IN_PROCESS)


def test_an_update_names_faults_and_a_second_one_changes_nothing(tmp_path, monkeypatch, capsys):
    in_project(tmp_path, monkeypatch)
    before = load(paths.PARAMS).entry("typed")
    assert update.run() == 0
    printed = capsys.readouterr().out
    assert "typed keeps its clips, which have frames that are too dark" in printed and "begun keeps" not in printed
    assert "train@" not in printed and "reading" not in (text := paths.PARAMS.read_text())
    after = load(paths.PARAMS)
    assert after.entry("typed").train == before.train and not after.entry("typed").source.cut_at_gaps
    released = load(paths.release("params.yaml"))
    for section in (params.Clips, params.SegmentationModel, params.Train, params.Tables):
        assert after.default_section(section).key_fields() == released.default_section(section).key_fields()
    assert update.run() == 0 and paths.PARAMS.read_text() == text
    assert "train@typed" not in sh(tmp_path, "dvc status train@typed --with-deps")


def test_an_update_warns_of_older_blurs_and_imports(tmp_path, monkeypatch, capsys):
    in_project(tmp_path, monkeypatch, next(stored for stored in STORED if stored.name == "layers"))
    Path("loss.py").write_text("from pipeline.clips import fit\nfrom pipeline.io import video\n")
    change_params(
        paths.PARAMS, {"datasets": {"layers": {"train": {"losses": {"own": {"file": "loss.py", "weight": 1.0}}}}}}
    )
    update.run()
    printed = capsys.readouterr().out
    assert "can show what is blurred" in printed and "loss.py imports pipeline.clips," in printed
    assert "pipeline.io" not in printed


def test_faulty_clips_get_new_test_videos_but_no_new_training_videos(tmp_path, monkeypatch):
    in_project(tmp_path, monkeypatch)
    main(["export", "typed", "before_update"])
    update.run()
    model = manifest.read(paths.stage("typed", "train"))
    shutil.copy(BASE.folder / next(BASE.folder.glob("footage/film/*.mp4")), "footage/streets/third.mp4")
    Path("footage/streets/broken.mp4").write_text("no video")
    with pytest.raises(InputError, match="the clips of broken, third would change.*--recompute clips"):
        run.run("typed", stage="train")
    main(["export", "typed", "after_stop"])
    Path("footage/streets/broken.mp4").unlink()
    with edit_params.editing() as content:
        content["datasets"]["typed"]["source"]["test_videos"].append("third.mp4")
    shutil.rmtree(paths.store())
    sh(tmp_path, "dvc repro -q train@typed")
    assert {row["sequence"] for row in manifest.clips(paths.stage("typed", "clips"), "test")} == {"second", "third"}
    assert manifest.read(paths.stage("typed", "train")) == model

    assert run.run("typed", stage="clips", recompute="clips") == 0
    assert not older_clips.results("typed", Store(paths.store()))
    entry = load(paths.PARAMS).entry("typed")
    assert entry.source.cut_at_gaps and entry.train.augmentation.whole_things and not entry.clips.keep_older
    assert load(paths.PARAMS).entry("begun").clips.keep_older


def test_clips_without_a_fault_get_new_training_videos(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    open_copy(BEGUN)
    shutil.copy(next(BASE.folder.glob("footage/film/*.mp4")), "footage/streets/third.mp4")
    assert [*forecasts("begun", "clips")["clips"].missing] == ["third"]


@pytest.mark.parametrize("cause", ["dark edit", "not pulled", "copy", "other clips"])
def test_a_result_that_cannot_be_kept_stops_the_run(tmp_path, monkeypatch, cause):
    monkeypatch.chdir(tmp_path)
    open_copy(stored := EDIT if cause == "dark edit" else TYPED)
    if cause == "not pulled":
        shutil.rmtree(paths.stage("typed", "clips"))
    if cause == "other clips":
        change_params(paths.PARAMS, {"datasets": {"typed": {"clips": {"width": 48}}}})
    if cause == "copy":  # it is trained on, and a test video as well
        shutil.copy("footage/streets/first.mp4", "footage/streets/again.mp4")
        change_params(paths.PARAMS, {"datasets": {"typed": {"source": {"test_videos": ["again.mp4"]}}}})
    with pytest.raises(InputError, match=f"vid2vid run {stored.name} --recompute clips"):
        run.run(stored.name, stage="train", dry=True)
    assert run.run(stored.name, stage="train", dry=True, recompute="clips") == 0


def test_recomputing_the_clips_of_an_heir_keeps_those_of_its_original(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    before = open_copy(TYPED).entry("typed")
    text = paths.PARAMS.read_text().replace("  typed:\n", "  typed: &typed\n")
    paths.PARAMS.write_text(text.replace("\nmachine:", "\n  heir: {<<: *typed}\nmachine:"))
    recomputing.save_request("clips", [Target("clips", "heir")])
    heir = load(paths.PARAMS).entry("heir")
    assert load(paths.PARAMS).entry("typed") == before and heir.source.cut_at_gaps and not heir.clips.keep_older


def test_an_update_without_the_footage_keeps_the_results(tmp_path, monkeypatch):
    in_project(tmp_path, monkeypatch)
    Path("footage").rename("away")
    update.run()
    assert not forecasts("typed")["train"].is_outdated
    Path("away").rename("footage")
    assert not any(step.is_outdated for step in forecasts("typed").values())


def test_a_clone_gets_the_old_defaults_after_git_has_changed_them(tmp_path, monkeypatch):
    in_project(tmp_path, monkeypatch)
    monkeypatch.setattr(paths, "CHECKOUT", tmp_path)
    with edit_params.editing() as content:
        released = yaml_file.read(paths.release("params.yaml"))
        content.update({name: released[name] for name in params.SHARED_SECTIONS})
        del content["versions"]
    stage_files.write(in_checkout=True)
    with pytest.raises(InputError, match="run `vid2vid update`"):
        forecasts("typed")
    update.run()
    assert not any(step.is_outdated for step in forecasts("typed").values())
