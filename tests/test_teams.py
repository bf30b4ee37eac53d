"""A dataset goes through a DVC remote to a colleague, whose cache is linked and cleaned."""

import shutil
from contextlib import chdir
from pathlib import Path

import pytest

import vid2vid
from pipeline.io.store import SIZES
from tests.conftest import IN_PROCESS, change_params
from tests.support.streets import frame, label, write
from tests.support.teams import TINY, sh

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def first(tmp_path_factory):
    """A project with its footage inside, pushed to a remote."""
    folder = tmp_path_factory.mktemp("team") / "first"
    folder.mkdir()
    with chdir(folder):
        for split in ("train", "test"):
            write(f"raw/{split}_B/a/{{}}.png", frame, range(10))
            write(f"raw/{split}_A/a/{{}}.png", label, range(10))
    sh(folder, f"vid2vid new {folder}/raw --like paired --name m")
    change_params(folder / "params.yaml", {"machine": IN_PROCESS, "datasets": {"m": TINY}})
    sh(folder, "dvc add -q raw", "vid2vid run m", "dvc remote add -d lab ../remote", "dvc push -q")
    sh(folder, "git add .", "git -c user.name=a -c user.email=a@localhost commit -qm m")
    return folder


def clone(first: Path, folder: Path, links: str) -> Path:
    sh(folder, f"git clone -q {first} second")
    settings = [
        f"remote modify --local lab url {first.parent}/remote",
        "cache dir --local ../cache",
        f"config --local cache.type {links}",
    ]
    sh(
        folder / "second",
        *(f"dvc {setting}" for setting in settings),
        "dvc pull -q --with-deps report@m",
        "dvc pull -q raw.dvc",
    )
    return folder / "second"


def test_repro_names_the_input_that_it_has_not_pulled(first, tmp_path):
    sh(tmp_path, f"git clone -q {first} second")
    change_params(tmp_path / "second/params.yaml", {"datasets": {"m": {"train": {"steps": 3}}}})
    remote = f"dvc remote modify --local lab url {first.parent}/remote"
    printed = sh(tmp_path / "second", remote, "! dvc repro --pull --allow-missing train@m")
    assert "dvc pull" in printed and "Traceback" not in printed


def test_a_linked_cache_can_be_cleaned(first, tmp_path):
    second = clone(first, tmp_path, "symlink")
    weights = second / "data/m/train/networks/generator.safetensors"
    before = weights.read_bytes()
    assert (second / "reports/m/index.html").as_uri() in sh(second, "vid2vid run m").split()
    assert not any(path.is_symlink() for path in (second / ".store").rglob("*"))

    change_params(second / "params.yaml", {"datasets": {"m": {"train": {"steps": 3}}}})
    sh(second, "vid2vid run m --stage train", "dvc gc -q -w -f", "git checkout -q params.yaml")
    change_params(second / "params.yaml", {"machine": {"threads": 3}})
    assert "train@m: 0 computed, 1 reused" in sh(second, "vid2vid run m --stage train")
    assert weights.read_bytes() == before


def test_a_project_that_an_older_release_has_broken_heals(first, tmp_path):
    """Its store has links to files that are gone, and DVC has recorded the empty output that it made of them."""
    second = clone(first, tmp_path, "hardlink")
    sh(second, "vid2vid scan m")
    for listing in list((second / ".store").rglob(SIZES)):
        listing.unlink()
    for file in list((second / ".store").rglob("optical_flow.zip")):
        file.unlink()
        file.symlink_to("gone")
    for clip in list((second / "data/m/optical_flow").glob("*/")):
        shutil.rmtree(clip)
    sh(second, "dvc commit -q -f optical_flow@m")
    assert "optical_flow@m: 2 computed" in sh(second, "vid2vid run m")
    assert len(list(second.glob("data/m/optical_flow/*/optical_flow.zip"))) == 2
    assert "computed" not in sh(second, "vid2vid run m")


def test_an_experiment_finds_footage_that_its_copy_lacks(first, tmp_path):
    second = clone(first, tmp_path, "copy")
    sh(
        second,
        "git rm -q --cached raw.dvc",
        "rm raw.dvc",
        "git -c user.name=a -c user.email=a@localhost commit -qm untrack",
    )
    sh(second, "git config user.name a", "git config user.email a@localhost")
    assert "clips@m: 2 computed" in sh(second, "dvc exp run --temp -S datasets.m.clips.width=48 clips@m")


def test_another_repository_gets_a_version_by_its_tag(first, tmp_path, monkeypatch):
    """The later commit has no dataset any more, and the repository has no cache."""
    sh(tmp_path, f"git clone -q {first} origin")
    commit = "git -c user.name=a -c user.email=a@localhost commit -qam m"
    sh(tmp_path / "origin", "git tag v1", "git rm -q dvc.lock", commit)
    monkeypatch.chdir(tmp_path)
    assert "has no finished dataset m at HEAD" in sh(tmp_path, "! vid2vid get-dataset origin m")
    sh(tmp_path, f"vid2vid get-dataset file://{tmp_path}/origin m --rev v1 --remote {first.parent}/remote")
    assert vid2vid.open_dataset("m")[1]["label"].equal(vid2vid.open_dataset(first / "data/m")[1]["label"])
    assert not Path("data/m/train").exists()
