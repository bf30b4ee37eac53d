import subprocess
from pathlib import Path

import pytest
from dvc.repo import Repo
from ruamel.yaml import YAML

from pipeline import params, paths
from pipeline.__main__ import main
from pipeline.engine.stages import STAGES
from pipeline.errors import InputError
from pipeline.io import video
from pipeline.params import yaml_file
from pipeline.params.file import CATALOG, load
from pipeline.project import create
from tests.conftest import REPOSITORY
from tests.support.square import FILMED


def test_a_project_has_the_released_defaults_and_all_stages(project):
    create.create_if_missing()
    mine, released = yaml_file.read(paths.PARAMS), yaml_file.read(REPOSITORY / "params.yaml")
    assert {name: mine[name] for name in params.SHARED_SECTIONS} == {
        name: released[name] for name in params.SHARED_SECTIONS
    }
    assert set(load(paths.PARAMS).catalog()) == {*released["datasets"], *yaml_file.read(CATALOG)["catalog"]}

    stages = YAML(typ="safe").load(paths.DVC_YAML)["stages"]
    assert stages.pop("scan")["do"]["always_changed"]
    assert set(stages) | {"methods", "tables"} == set(STAGES)
    for name, stage in stages.items():
        assert stage["do"]["cmd"] == f"vid2vid stage {name} --dataset ${{key}}"
        assert f"versions.{name}" in stage["do"]["params"]
        assert all(dependency.startswith("data/") for dependency in stage["do"]["deps"])


def test_a_new_repository_has_a_commit_although_the_user_signs_commits(project, monkeypatch):
    for name, value in (("COUNT", "1"), ("KEY_0", "commit.gpgsign"), ("VALUE_0", "true")):
        monkeypatch.setenv(f"GIT_CONFIG_{name}", value)
    create.create_if_missing()
    assert subprocess.run(["git", "status", "--porcelain"], capture_output=True, check=True).stdout == b""
    assert subprocess.run(["git", "log"], capture_output=True).returncode == 0


@pytest.mark.parametrize("has_repository", [False, True])
def test_a_folder_of_another_user_becomes_a_project_and_git_says_how_to_allow_it(
    project, monkeypatch, capsys, has_repository
):
    if has_repository:
        subprocess.run(["git", "init", "-q"], check=True)
        (project / "below").mkdir()
        monkeypatch.chdir(project / "below")
    monkeypatch.setenv("GIT_TEST_ASSUME_DIFFERENT_OWNER", "1")  # a switch of git's own tests
    create.create_if_missing()
    assert paths.PARAMS.is_file()
    assert f"git config --global --add safe.directory {project}" in capsys.readouterr().err
    assert not (project / "below" / ".git").exists()


def test_git_ignores_the_file_with_the_password_of_prefect(project):
    create.create_if_missing()
    subprocess.run(["git", "check-ignore", "-q", ".env"], check=True)
    assert ".env" in (REPOSITORY / ".gitignore").read_text().split()


def test_files_of_the_user_stay(project):
    subprocess.run(["git", "init", "-q"], check=True)
    (project / "models").mkdir()
    (project / ".gitignore").write_text("*.mov\n")
    create.create_if_missing()
    assert (project / ".gitignore").read_text().startswith("*.mov\n/.prefect/\n")
    assert subprocess.run(["git", "log"], capture_output=True).returncode != 0, "no commit in a repository of the user"
    written = paths.PARAMS.read_text()
    create.create_if_missing()
    assert paths.PARAMS.read_text() == written


def test_a_folder_with_another_dvc_project_is_refused(project):
    paths.DVC_YAML.write_text("stages: {}\n")
    with pytest.raises(InputError, match=r"dvc\.yaml belongs to another project"):
        create.create_if_missing()
    assert paths.DVC_YAML.read_text() == "stages: {}\n" and not paths.PARAMS.exists()


def staged_by_git_add() -> list[str]:
    subprocess.run(["git", "add", "."], check=True)
    return subprocess.check_output(["git", "ls-files", "-z"], text=True).split("\0")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("given", "added"),
    [
        ("my [raw]", "my [raw]"),
        ("raw", "raw/a.mp4"),
        ("a.mp4", "a.mp4"),
        ("data/x", "data/x/a.mp4"),
        ("data", "data/a.mp4"),
    ],
)
def test_git_ignores_the_footage_of_new_and_dvc_can_add_it(project, given, added):
    file = Path(given) if given.endswith(".mp4") else Path(given, "a.mp4")
    file.parent.mkdir(parents=True, exist_ok=True)
    video.write_mp4(file, FILMED, "25/1", 18)
    main(["new", given, "--task", "edit", "--name", "x", "--quick"])
    assert str(file) not in staged_by_git_add() and str(paths.files_table("x")) in staged_by_git_add()
    if Path(given).is_dir():
        file.with_name("later.MOV").write_bytes(b"a video")
        assert not any(name.endswith(".MOV") for name in staged_by_git_add())
    drawn = paths.things("x") / "face/frame_0001.png"
    drawn.parent.mkdir(parents=True)
    drawn.write_bytes(b"a mask")
    assert str(drawn) in staged_by_git_add()
    with Repo() as repository:
        repository.add(added)
    assert f"{added}.dvc" in staged_by_git_add() and str(file) not in staged_by_git_add()


@pytest.mark.slow
def test_footage_that_git_tracks_is_not_ignored(project):
    create.create_if_missing()
    video.write_mp4(Path("a.mp4"), FILMED, "25/1", 18)
    staged_by_git_add()
    main(["new", "a.mp4", "--task", "edit", "--name", "x", "--quick"])
    assert "a.mp4" not in Path(".gitignore").read_text()
