"""`get-dataset` from a project in a subfolder of its repository. tests/test_teams.py has one at the top."""

import errno
import hashlib
import os
import shutil
from contextlib import chdir
from pathlib import Path
from unittest.mock import Mock

import pytest

import vid2vid
from pipeline import paths
from pipeline.__main__ import main
from pipeline.io.store import walk_files
from pipeline.project import create
from tests.conftest import IN_PROCESS, change_params
from tests.support.stored_projects import BEGUN, as_released, open_copy  # noqa: F401
from tests.support.streets import frame, write
from tests.support.teams import sh

pytestmark = pytest.mark.slow

FRAMES = Path("data/m/clips/a_000000/frames.mp4")
COMMIT = "git add . && git -c user.name=a -c user.email=a@localhost commit -qm m"


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    lab = tmp_path_factory.mktemp("lab")
    with chdir(lab):
        write("raw/a/{}.png", frame, range(10))
        write("raw/depth/a/{}.png", lambda t: frame(t)[..., 0], range(10))
    new = "vid2vid new ../../raw --task edges --name m --for diffusion --size 96x48 --clip-frames 9"
    sh(lab, "git init -q repo", "mkdir repo/sub", "cd repo/sub", new)
    change_params(
        lab / "repo/sub/params.yaml", {"machine": IN_PROCESS, "datasets": {"m": {"captions": {"backend": "say.py"}}}}
    )
    (lab / "repo/sub/say.py").write_text("def build():\n    return lambda rgb: 'A street.'")
    sh(lab / "repo/sub", "vid2vid run m --stage dataset", f"dvc remote add -d lab {lab}/remote")
    sh(lab / "repo/sub", "dvc push --with-deps dataset@m", COMMIT, "git clone -q --bare .. ../../bare.git")
    return lab


@pytest.mark.parametrize("other_drive", [False, True])
@pytest.mark.parametrize("address", ["{}/repo", "{}/repo/sub", "{}/bare.git", "file://{}/repo"])
def test_the_files_are_copies(lab, project, monkeypatch, address, other_drive):
    if other_drive:
        monkeypatch.setattr(os, "link", Mock(side_effect=OSError(errno.EXDEV, "another drive")))
    main(["get-dataset", address.format(lab), "m"])
    assert FRAMES.read_bytes() == (lab / "repo/sub" / FRAMES).read_bytes()
    assert {(file.is_symlink(), file.stat().st_nlink) for file in walk_files(Path("data"))} == {(False, 1)}
    fetched, pushed = (vid2vid.open_dataset(folder)[0] for folder in ("m", lab / "repo/sub/data/m"))
    assert fetched["rgb"].equal(pushed["rgb"]) and fetched["depth"].equal(pushed["depth"])
    assert set(vid2vid.open_dataset("m").clips["caption"]) == {"A street."}


def test_half_a_file_is_named_and_the_earlier_version_stays(lab, project):
    command = ["get-dataset", f"{lab}/bare.git", "m", "--remote", str(shutil.copytree(lab / "remote", project / "r"))]
    main(command)
    whole = FRAMES.read_bytes()
    (pushed,) = Path("r").rglob(hashlib.md5(whole).hexdigest()[2:])
    pushed.unlink()
    pushed.write_bytes(whole[: len(whole) // 2])
    with pytest.raises(SystemExit, match=f"{FRAMES} is not what was pushed"):
        main(command)
    assert FRAMES.read_bytes() == whole and [*Path("data").iterdir()] == [Path("data/m")]


def test_an_excluded_clip_is_not_fetched(project):
    create.create_if_missing()
    open_copy(BEGUN)
    exclusion = {"dataset": {"exclude": ["first_000000"]}}
    change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"begun": exclusion}})
    main(["scan", "begun"])
    main(["stage", "dataset", "--dataset", "begun"])
    sh(project, "dvc commit -q -f --with-deps dataset@begun", COMMIT)
    main(["get-dataset", ".", "begun", "--out", "got"])
    assert [*Path("got").rglob("first_000000")] == [] and len([*Path("got").rglob("second_000000")]) == 3
    assert vid2vid.open_dataset("got")[0]["rgb"].equal(vid2vid.open_dataset("begun")[0]["rgb"])


def test_of_two_projects_one_must_be_named(lab, project):
    sh(project, f"git clone -q {lab}/bare.git two", "cd two", "cp -r sub other", COMMIT)
    with pytest.raises(SystemExit, match="choose one with --subfolder"):
        main(["get-dataset", "two", "m"])
    main(["get-dataset", "two", "m", "--subfolder", "other"])
    assert '"subfolder": "other"' in Path("data/m/origin.json").read_text()


def test_the_remote_may_have_a_relative_path(lab, project):
    shutil.copytree(lab / "remote", "near")
    sh(project, f"git clone -q {lab}/bare.git clone", "cd clone/sub", "dvc remote add -fd lab ../../near", COMMIT)
    main(["get-dataset", "clone", "m"])
    assert FRAMES.read_bytes() == (lab / "repo/sub" / FRAMES).read_bytes()
