"""What `vid2vid new` writes: no defaults, a comment on each derived value, and numbers that are true."""

import re
from pathlib import Path

import pytest

from pipeline import paths
from pipeline.__main__ import main
from pipeline.io import video
from pipeline.params import yaml_file
from pipeline.params.file import load
from pipeline.project import create
from tests.conftest import change_params
from tests.support.new_project import empty_project, new  # noqa: F401
from tests.support.pairs import colour


@pytest.fixture(autouse=True)
def new_project(empty_project):  # noqa: F811
    paths.PARAMS.write_text(create.new_params())


def save(name, rate="25/1"):
    Path("raw").mkdir(exist_ok=True)
    video.write_mp4(Path("raw", f"{name}.mp4"), colour(ord(name), 30), rate, 10)


def written(name="x"):
    return yaml_file.read(paths.PARAMS)["datasets"][name]


def comment_of(setting):
    """The newest entry stands first."""
    return re.search(rf"(?m)^ +{setting}: [^#\n]*(.*)", paths.PARAMS.read_text())[1]


def repeated_defaults(own, defaults):
    for name, value in own.items():
        if isinstance(value, dict) and isinstance(defaults.get(name), dict):
            yield from repeated_defaults(value, defaults[name])
        elif name in defaults and defaults[name] == value:
            yield name


@pytest.mark.parametrize(
    "options", ["--task edges --quick", "--task edit", "--like edges", "--task edges --for diffusion --clip-frames 5"]
)
def test_new_repeats_no_default(options):
    save("a")
    entry = new(options)
    size = ["width", "height"] if options == "--like edges" else []  # without it, the first run would choose one
    assert [*repeated_defaults(written(), yaml_file.read(paths.PARAMS))] == size
    assert written()["segmentation"]["weights_from"] == "x" and written()["evaluate"] == {}
    assert (entry.clips.max_repeated is None) == bool(entry.application)


@pytest.mark.parametrize("like", ["street-2k", "tables"])
def test_a_copy_has_the_settings_of_its_entry_and_its_comments(like):
    main(["new", "--like", like, "--name", like])
    all_params = load(paths.PARAMS)
    unsaved = {"train": {"checkpoints"}}
    assert all_params.entry(like).model_dump(exclude=unsaved) == all_params.example(like).model_dump(exclude=unsaved)
    assert comment_of("steps").endswith(f"{all_params.entry(like).train.total_steps:,} steps in all phases")
    assert ("stays almost as it is" in comment_of("steps")) == (like == "street-2k")
    assert "footage" not in paths.PARAMS.read_text().partition("\nmachine:")[0]  # nothing was derived from any


def test_a_value_is_written_if_the_project_has_another_default():
    change_params(paths.PARAMS, {"train": {"generator": {"flow_from_maps": False}, "weights": {"temporal_warp": 5.0}}})
    main(["new", "--like", "street", "--name", "x"])
    assert "generator" not in written()["train"] and written()["train"]["weights"]["temporal_warp"] == 30


def test_derived_values_are_explained_and_true():
    for name, rate in {"a": "25/1", "b": "30000/1001"}.items():
        save(name, rate)
    entry = new("--task edges --quick")
    assert entry.source.frames_per_second == 25
    assert all(map(comment_of, ["frames_per_second", "test_frames", "width", "height", "frames", "max_left_out"]))
    assert comment_of("steps").endswith("1,000 steps in all phases")


def test_max_test_frames_is_not_below_the_frames_that_are_scored(monkeypatch):
    monkeypatch.setattr("pipeline.project.clip_settings._limit_of_pixels", lambda *_: 10)  # as for large frames
    Path("raw").mkdir()
    frames = [rgb for seed in range(10) for rgb in colour(0, 30)[:: -1 if seed % 2 else 1]]
    video.write_mp4(Path("raw/a.mp4"), frames, "25/1", 10)
    entry = new("--task edges --quick")
    assert 10 < entry.clips.frames == entry.clips.max_test_frames < entry.source.test_frames
