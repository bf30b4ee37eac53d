import difflib
import shutil
from pathlib import Path

import pytest
from dvc.utils.hydra import apply_overrides

from flows import driver
from pipeline import params, paths
from pipeline.__main__ import main
from pipeline.errors import InputError
from pipeline.io import video
from pipeline.params import yaml_file
from pipeline.params.file import load
from pipeline.preprocessing.clips import raw_files
from pipeline.project import new_dataset
from tests.conftest import REPOSITORY, change_params
from tests.support.streets import frame

pytestmark = pytest.mark.slow


@pytest.fixture
def raw(project):
    shutil.copy(REPOSITORY / "params.yaml", paths.PARAMS)
    (project / "raw").mkdir()
    return project / "raw"


def test_entry_is_copied_with_its_comments(raw):
    before = paths.PARAMS.read_text().splitlines()
    new_dataset.run("mine", raw, like="camvid")
    changes = [line for line in difflib.ndiff(before, paths.PARAMS.read_text().splitlines()) if line[0] in "+-"]
    assert changes[0] == "+   mine:" and all(line.startswith("+ ") for line in changes)
    assert "+       weights: {temporal_warp: 10.0}   # 30 blurs the frames after such a short training" in changes
    mine = load(paths.PARAMS).entry("mine")
    assert (mine.source.path, mine.clips.frames, mine.segmentation.weights_from) == ("raw", 80, "mine")


def test_own_entry_comes_before_the_example_of_the_same_name(raw):
    new_dataset.run("edges", raw, like="edges")
    change_params(paths.PARAMS, {"datasets": {"edges": {"source": {"scene_threshold": 7.0}}}})
    new_dataset.run("mine", raw, like="edges")
    assert (
        load(paths.PARAMS).entry("mine").source.scene_threshold
        == load(paths.PARAMS).entry("edges").source.scene_threshold
        == 7.0
    )
    driver.add_missing("mine", Path("raw/../raw"))  # the same folder


def test_only_a_path_without_footage_is_replaced(raw):
    for folder in ("right", "other"):
        Path(folder).mkdir()
        Path(folder, "drive.mp4").touch()
    driver.add_missing("edges", raw)
    driver.add_missing("edges", Path("right"))
    assert load(paths.PARAMS).entry("edges").source.path == "right"
    with pytest.raises(InputError, match="change it there"):
        driver.add_missing("edges", Path("other"))


def test_weights_from(raw):
    new_dataset.run("highway", raw, like="videos", weights_from="smoke")
    assert load(paths.PARAMS).entry("highway").segmentation.weights_from == "smoke"


def test_dvc_experiments_can_change_every_section_of_a_new_entry(raw):
    new_dataset.run("mine", raw, like="edges")
    apply_overrides(paths.PARAMS, [f"++datasets.mine.{section}.new=5" for section in params.SHARED_SECTIONS])
    mine = yaml_file.read(paths.PARAMS)["datasets"]["mine"]
    assert all(mine[section]["new"] == 5 for section in params.SHARED_SECTIONS)


def test_dvc_experiments_do_not_ignore_settings_of_sections_that_are_aliases(project):
    """DVC reports an unexpected error, and does not start."""
    _, _, unchanged = (REPOSITORY / "params.yaml").read_text().partition("\nunchanged: ")
    paths.PARAMS.write_text(
        f"unchanged: {unchanged.partition('datasets:')[0]}datasets: {{mine: {{<<: *unchanged, source: 1}}}}"
    )
    for section in params.SHARED_SECTIONS:
        with pytest.raises(KeyError):
            apply_overrides(paths.PARAMS, [f"++datasets.mine.{section}.new=5"])


@pytest.mark.parametrize(
    ("name", "like", "folder", "sentence"),
    [
        ("smoke", "videos", "raw", "already has a dataset smoke"),
        ("mine", "nothing", "raw", "there is no dataset nothing to copy"),
        ("mine", "smoke", "raw", "smoke is built in and has no files"),
        ("a b", "videos", "raw", "a name has up to 60 letters"),
        ("mine", "videos", "nowhere", "no such folder"),
    ],
)
def test_file_does_not_change_after_an_error(raw, name, like, folder, sentence):
    before = paths.PARAMS.read_text()
    with pytest.raises(InputError, match=sentence):
        new_dataset.run(name, raw.with_name(folder), like=like)
    assert paths.PARAMS.read_text() == before


def test_paths_are_relative_inside_the_project_and_links_keep_their_names(tmp_path, monkeypatch):
    for folder in ("project", "disk"):
        (tmp_path / folder).mkdir()
    monkeypatch.chdir(tmp_path / "project")
    (tmp_path / "disk/3f9a").touch()
    Path("raw").symlink_to(tmp_path / "disk")
    Path("shot.mp4").symlink_to(tmp_path / "disk/3f9a")
    Path("../other.mp4").symlink_to(tmp_path / "disk/3f9a")
    given = [tmp_path / "project/raw", "shot.mp4", "../project/shot.mp4", "../other.mp4", "../disk"]
    expected = ["raw", "shot.mp4", "shot.mp4", tmp_path / "other.mp4", tmp_path / "disk"]
    assert [paths.as_setting(Path(path)) for path in given] == [*map(Path, expected)]


@pytest.mark.parametrize("task", ["edit", "edges"])
def test_a_video_may_be_a_link_into_a_cache(raw, task):
    video.write_mp4(Path("shot.mp4"), map(frame, range(20)), "25", crf=18)
    Path("shot.mp4").replace(raw / "3f9a")
    (raw / "3f9a").chmod(0o444)
    Path("shot.mp4").symlink_to(raw / "3f9a")
    main(["new", "shot.mp4", "--task", task, "--name", "x", "--quick"])
    assert "shot.mp4" in raw_files.read(paths.files_table("x"))


def test_other_footage_does_not_get_the_frame_range_of_the_copied_entry(raw):
    new_dataset.run("first", raw, like="edges")
    change_params(paths.PARAMS, {"datasets": {"first": {"source": {"frame_range": [5, 50]}}}})
    new_dataset.run("second", raw, like="first")
    assert load(paths.PARAMS).entry("second").source.frame_range is None
