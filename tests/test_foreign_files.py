"""No command deletes or replaces a file that vid2vid has not written, or a result that somebody still needs."""

import shutil
import subprocess
from contextlib import chdir
from pathlib import Path

import pytest
from hypothesis import HealthCheck, Phase, given, settings
from hypothesis import strategies as st

from pipeline import paths
from pipeline.cli.main import main
from pipeline.engine.cache import stage_outputs
from pipeline.engine.stages import STAGES
from pipeline.io.store import Store
from pipeline.params import yaml_file
from pipeline.project import create
from tests.conftest import IN_PROCESS, change_params
from tests.support.stored_projects import BASE, TYPED, as_released, open_copy  # noqa: F401
from tests.support.teams import sh
from tests.support.training_runs import call_in_step, files

pytestmark = pytest.mark.slow

VIDEO = TYPED.folder / "footage/streets/first.mp4"
MODEL = Path("data/typed/train/networks/generator.safetensors")


def vid2vid(command: str) -> str:
    """Runs a command. Returns its error message, or an empty string."""
    try:
        main(command.split())
    except SystemExit as stop:
        return str(stop.code or "").removeprefix("error: ")
    return ""


def put(name: str | Path) -> Path:
    file = Path(name)
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(f"the only copy of {name}")
    return file


def change(**sections) -> None:
    change_params(paths.PARAMS, {"datasets": {"typed": sections}})


@pytest.fixture(scope="module")
def pulled(tmp_path_factory):
    """The stored project as after `dvc pull`: DVC's cache has the outputs, and there is no store."""
    with chdir(tmp_path_factory.mktemp("project")):
        create.create_if_missing()
        open_copy(TYPED)
        change_params(paths.PARAMS, {"machine": IN_PROCESS})
        sh(Path(), "dvc commit -q -f --with-deps synthesize@typed dataset@begun")
        return Path.cwd()


@pytest.fixture
def in_project(pulled, tmp_path, monkeypatch):
    monkeypatch.setenv("PREFECT_API_URL", "")
    monkeypatch.chdir(shutil.copytree(pulled, tmp_path / "project"))


OUTPUTS = [paths.stage(name, stage) for name in ("typed", "fresh") for stage in STAGES]
OTHER_FOLDERS = [".", "data", "data/typed", "reports", "metrics", "runs", "exported", "tables", ".dvc/plots"]
OTHER_FOLDERS += [f".store/{name}" for name in ("", "tmp", "work", "work/job", "phases", "planned", "ab/cd", "scans")]
FOLDERS = st.sampled_from([*OUTPUTS, *map(Path, OTHER_FOLDERS), *map(Path, ["data/typed/train/networks"] * 3)])
NAMES = st.sampled_from(["take.mp4", "manifest.csv", "metrics.json", "index.html", ".notes", "old/frames.zip"])
SINGLE_FILES = [file("fresh") for file in (paths.files_table, paths.clip_list, paths.file_hashes, paths.main_scores)]
PLACES = st.builds(Path, FOLDERS, NAMES) | st.sampled_from([*SINGLE_FILES, Path("grid.gif"), Path("out.mp4")])
WRITING_COMMANDS = [
    "export typed exported",
    "scan typed",
    "run typed --stage dataset",
    "new footage/streets --like typed --name fresh",
    "run fresh --stage clips",
    "update",
    f"synthesize --model exported --video {VIDEO} --out out.mp4",
    "grid out.mp4 --columns 1 --out grid.gif",
    "store prune --unfinished",
]


@settings(
    max_examples=3, derandomize=True, deadline=None, phases=[Phase.generate], suppress_health_check=list(HealthCheck)
)
@given(places=st.lists(PLACES, min_size=12, max_size=30, unique=True))
def test_foreign_files_anywhere_survive_all_commands(pulled, tmp_path_factory, monkeypatch, places):
    """A command that refuses must name a foreign file, and must work once the named files are moved away."""
    monkeypatch.setenv("PREFECT_API_URL", "")
    with chdir(shutil.copytree(pulled, tmp_path_factory.mktemp("example") / "project")):
        foreign = {put(place): place.read_bytes() for place in places if not place.exists()}
        for command in WRITING_COMMANDS:
            if command == "scan typed":  # from here on, the model is out of date
                change(clips={"width": 48}, edges={"backend": "canny"})
            while True:
                refusal = vid2vid(command)
                assert {file: file.read_bytes() for file in foreign} == foreign, command
                if not refusal:
                    break
                named = [file for file in foreign if f" {file} would be " in f" {refusal}"]
                assert len(named) == 1, f"{command}: {refusal}"
                named[0].unlink()
                del foreign[named[0]]


@pytest.mark.parametrize("folder", ["data/mine/train", "data/typed/pose/videos", "data/typed/report"])
def test_new_refuses_footage_in_the_output_of_any_dataset(in_project, folder):
    Path(folder).mkdir(parents=True)
    video, before = shutil.copy(VIDEO, folder), paths.PARAMS.read_bytes()
    assert vid2vid(f"new {folder} --task edges --name mine --quick").startswith(f"{video} would be deleted")
    assert paths.PARAMS.read_bytes() == before


def test_dvc_repro_stops_before_it_deletes_an_output(in_project):
    video = Path(shutil.copy(VIDEO, "data/typed/clips"))
    with pytest.raises(AssertionError, match=f"{video} would be deleted"):
        sh(Path(), "dvc repro clips@typed")
    assert video.read_bytes() == VIDEO.read_bytes()


def test_a_file_that_arrives_during_a_stage_survives_and_so_does_the_result(in_project, monkeypatch, capsys):
    assert not vid2vid("scan typed")
    change(train={"steps": 2})
    notes = Path("data/typed/train/notes.txt")
    call_in_step(2, lambda: put(notes), monkeypatch)
    assert vid2vid("stage train --dataset typed") and f"{notes} would be deleted" in capsys.readouterr().err
    notes.unlink()
    assert not vid2vid("stage train --dataset typed") and "0 computed, 1 reused" in capsys.readouterr().out


def test_an_edited_result_and_a_link_are_foreign_but_litter_is_not(in_project):
    change(edges={"smooth": 2.0})
    for name in (".DS_Store", "._manifest.csv", "first_000000/Thumbs.db"):
        put(Path("data/typed/edges", name))
    assert vid2vid("scan typed") == vid2vid("stage edges --dataset typed") == ""
    edited = Path("data/typed/edges/first_000000/edges.zip")
    edited.unlink()
    put(edited)
    assert vid2vid("run typed --stage edges").startswith(f"{edited} would be deleted")
    edited.unlink()
    (link := Path("data/typed/edges/drive")).symlink_to(VIDEO.parent)
    assert vid2vid("scan typed").startswith(f"{link} would be deleted")


def test_the_store_tells_an_unrecorded_model_of_an_older_release_from_foreign_files(in_project):
    change(train={"steps": 6, "preview_every": 2})
    assert vid2vid("scan typed") == vid2vid("stage train --dataset typed") == ""
    shutil.rmtree(Store(paths.store()).project)
    paths.DVC_LOCK.unlink()
    for name in ("train/networks/take.mp4", "edges/remarks.txt"):
        foreign = put(f"data/typed/{name}")
        assert vid2vid("scan typed").startswith(f"{foreign} would be deleted")
        foreign.unlink()
    assert not vid2vid("scan typed")


def test_pulled_outputs_are_not_foreign_after_git_has_changed_the_lock(in_project):
    paths.DVC_LOCK.write_text(paths.DVC_LOCK.read_text().replace("size: ", "size: 1"))
    assert not vid2vid("scan typed")
    notes = put("data/typed/synthesize/notes.txt")
    assert vid2vid("scan typed").startswith(f"{notes} would be deleted")


@pytest.mark.parametrize(
    "command", [f"synthesize --model typed --video {VIDEO} --out {{}}/result.mp4", "export typed {}/model"]
)
def test_no_command_writes_into_the_output_of_a_stage(in_project, command):
    before = files(Path("data"))
    assert "is in the output folder of a stage" in vid2vid(command.format("data/typed/synthesize"))
    assert files(Path("data")) == before


@pytest.mark.parametrize(
    ("command", "out"),
    [
        (f"synthesize --model exported --video {VIDEO}", "holiday.mp4"),
        (f"synthesize --model exported --video {VIDEO}", "holiday.mov"),
        *((f"grid {VIDEO} --columns 1", f"holiday.{ending}") for ending in ("mp4", "gif", "webp")),
    ],
)
def test_a_video_is_replaced_only_if_vid2vid_has_written_it(project, command, out):
    shutil.copytree(TYPED.folder / "exported", "exported")
    assert vid2vid(f"{command} --out {out}") == vid2vid(f"{command} --out {out}") == ""
    source = VIDEO if out.endswith(("gif", "webp")) else shutil.copy(out, f"copy_{out}")
    subprocess.run(["ffmpeg", "-v", "error", "-y", "-i", source, "-frames:v", "3", out], check=True)
    before = Path(out).read_bytes()
    assert vid2vid(f"{command} --out {out}").startswith(f"--out: {out} would be replaced")
    assert Path(out).read_bytes() == before


def test_update_makes_git_ignore_the_footage(in_project):
    assert not vid2vid("update")
    assert sh(Path(), "git check-ignore footage/streets/first.mp4") == "footage/streets/first.mp4\n"


def test_a_frozen_stage_keeps_its_model_and_update_keeps_what_was_added(in_project, capsys):
    command = "      cmd: vid2vid stage train --dataset ${key}\n"
    paths.DVC_YAML.write_text(paths.DVC_YAML.read_text().replace(command, f"{command}      frozen: true\n"))
    sh(Path(), "dvc stage add -q -n upload -d exported 'echo done'")
    paths.DVC_YAML.write_text(paths.DVC_YAML.read_text() + "plots:\n- mine.csv  # by hand\n")
    stages, model = yaml_file.read(paths.DVC_YAML), MODEL.read_bytes()
    locked = yaml_file.read(paths.DVC_LOCK)["stages"]["train@typed"]
    change(train={"learning_rate": 0.0001})
    assert vid2vid("update") == vid2vid("run typed --stage synthesize") == vid2vid("stage train --dataset typed") == ""
    assert "train@typed is frozen" in capsys.readouterr().out and MODEL.read_bytes() == model
    updated = yaml_file.read(paths.DVC_YAML)
    assert updated["stages"]["upload"] == stages["stages"]["upload"] and updated["stages"]["train"]["do"]["frozen"]
    assert "- mine.csv  # by hand\n" in paths.DVC_YAML.read_text()
    assert yaml_file.read(paths.DVC_LOCK)["stages"]["train@typed"] == locked


def test_prune_keeps_what_other_projects_use_and_what_it_cannot_attribute(in_project, pulled, monkeypatch, capsys):
    store = Store(Path("../store").resolve())
    monkeypatch.setenv("V2V_STORE", str(store.root))
    shutil.copytree(BASE.folder / "unfinished", store.root)  # of a project that has not run with this release
    older = files(store.root)
    with chdir(shutil.copytree(pulled, "../other")):
        assert not vid2vid("scan typed")
    (shared,) = stage_outputs.keys_in(paths.stage("typed", "train"))
    models = []
    assert not vid2vid("scan typed")
    for rate in (0.0001, 0.0002):
        change(train={"learning_rate": rate})
        assert not vid2vid("stage train --dataset typed")
        models += stage_outputs.keys_in(paths.stage("typed", "train"))

    assert not vid2vid("store prune --unfinished")
    assert "dvc gc --all-commits --all-experiments\n" in capsys.readouterr().out
    assert [store.has(key) for key in (shared, *models)] == [True, False, True]
    assert older.items() <= files(store.root).items()
    marks = {mark for mark in store.phases.rglob("*.uses") if str(mark.relative_to(store.root)) not in map(str, older)}
    assert [mark.stem for mark in marks] == models[1:]
    change(train={"steps": 6})
    assert not vid2vid("stage train --dataset typed")
    assert "resumes from an earlier training" in capsys.readouterr().err

    with chdir("../other"):
        shutil.rmtree("data/typed/train")
        assert not vid2vid("store prune")
    assert not store.has(shared) and all(map(store.has, stage_outputs.keys_in(paths.stage("typed", "clips"))))


def test_a_project_that_is_copied_with_its_store_still_prunes_it(in_project, monkeypatch):
    assert not vid2vid("scan typed")
    (model,) = stage_outputs.keys_in(paths.stage("typed", "train"))
    shutil.rmtree("data/typed/train")
    monkeypatch.chdir(shutil.copytree(Path.cwd(), "../copy"))
    assert not vid2vid("store prune") and not Store(paths.store()).has(model)
