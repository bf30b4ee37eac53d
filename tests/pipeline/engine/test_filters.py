"""`clips.filters`, from `new` to the dataset."""

import shutil
from pathlib import Path

import numpy as np
import pytest

import vid2vid
from flows.driver import dry_run
from pipeline import paths
from pipeline.engine import raw_scan, runner
from pipeline.engine.targets import Target
from pipeline.errors import InputError
from pipeline.io import manifest
from pipeline.params.file import load
from pipeline.project import new_from_footage
from pipeline.project.choices import Choices
from tests.conftest import IN_PROCESS, PARAMS_TEXT, change_params
from tests.support.raw_videos import write
from tests.support.video_frames import pan

pytestmark = pytest.mark.slow

STAGES = "clips", "edges"
MOVING, STOPS = ["a_000000", "a_000010", "a_000040"], ["a_000020", "a_000030"]


@pytest.fixture(autouse=True)
def settings(project):
    paths.PARAMS.write_text(PARAMS_TEXT)
    change_params(paths.PARAMS, {"machine": IN_PROCESS})


def drive(*is_moving, seed=0):
    """Each value stands for ten frames. Sensor noise keeps a stop from being a frozen frame."""
    frames = pan(10 * len(is_moving), seed)[np.cumsum(np.repeat(is_moving, 10)).clip(1) - 1]
    return (frames + np.random.default_rng(seed).normal(0, 3, frames.shape)).clip(0, 255).astype(np.uint8)


def add(task="edges"):
    new_from_footage.run("mine", Path("raw"), task, quick=True, choices=Choices(resolution="low", clip_frames=10))


def change(**sections):
    change_params(paths.PARAMS, {"datasets": {"mine": sections}})


def limit(value):
    change(clips={"filters": {"motion": {"min": value}}})


def run():
    """Returns how many jobs each stage has computed."""
    raw_scan.scan("mine")
    return [runner.run(stage, "mine").computed for stage in STAGES]


def forecast():
    return dry_run([Target(stage, "mine") for stage in STAGES])


def listed():
    return [row["clip"] for row in manifest.read_table(paths.clip_list("mine"))]


def test_a_changed_limit_extracts_only_the_maps_of_the_clips_that_it_lets_in():
    write("a", drive(1, 1, 0, 0, 1))
    add()
    limit(0.1)
    assert run() == [1, 3] and listed() == MOVING
    reasons = {row["clip"]: row["reason"] for row in manifest.read_left_out(paths.stage("mine", "clips"))}
    assert [*reasons] == STOPS and reasons[STOPS[0]].endswith("below clips.filters.motion.min")
    assert not any(step.is_outdated for step in forecast())

    change(dataset={"exclude": STOPS[:1]})  # it was marked before the filter dropped it
    for stage in ("segmentation", "instances", "pose", "optical_flow", "dataset"):
        runner.run(stage, "mine")
    clips = vid2vid.open_dataset("mine").clips
    assert [*clips["motion"]] == pytest.approx([100 * 16 / 96] * 2, rel=0.15) and (clips["upscaling"] == 1).all()

    shutil.rmtree(paths.store())  # as after `dvc pull` in a clone
    limit(None)
    clips_step, edges_step = forecast()
    assert (clips_step.is_outdated, clips_step.missing, sorted(edges_step.missing)) == (True, {}, STOPS)
    assert run() == [0, 2] and listed() == sorted(MOVING + STOPS)
    assert not manifest.read_left_out(paths.stage("mine", "clips"))

    limit(0.1)
    assert forecast()[0].causes == ["clips.filters.motion.min is 0.1 (was null)"]
    assert run() == [0, 0] and listed() == MOVING


def test_a_stop_in_the_test_clip_is_refused_with_a_remedy_that_works():
    write("a", drive(1, 1, 1, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0))
    add()
    with pytest.raises(InputError, match="the test clips of a stand still.* to {a: 89}"):
        run()
    limit(0.1)
    assert "clips.filters drops every test clip (motion must be at least 0.1, and is 0" in forecast()[0].problem
    with pytest.raises(InputError, match="drops every test clip"):
        run()
    change(source={"last_frames": {"a": 89}})
    run()
    assert listed() == ["a_000000", "a_000010", "a_000020", "a_000060"]


def test_a_filter_that_drops_most_clips_gets_a_warning(capsys):
    write("a", drive(1, 0, 0, 0, 1))
    add()
    limit(0.1)
    run()
    assert "warning: clips.filters drops 3 of 5 clips" in capsys.readouterr().err


def test_clips_without_statistics_mix_with_others_but_cannot_be_filtered(monkeypatch):
    write("a", drive(1, 1, 1, 1, 1))
    add()
    with monkeypatch.context() as older:
        older.setattr("pipeline.preprocessing.clips.clip_statistics.ClipMeter.statistics", lambda self: {})
        run()
    write("0", drive(1, 1, 1, seed=1))
    assert run()[0] == 1
    rows = manifest.read(paths.stage("mine", "clips"))
    assert {row["sequence"] for row in rows} == {"0", "a"} and not any("motion" in row for row in rows)
    limit(0.1)
    assert "`vid2vid run mine --recompute clips`" in forecast()[0].problem
    with pytest.raises(InputError, match=r"needs statistics.* `vid2vid run mine --recompute clips`"):
        run()


@pytest.mark.parametrize(
    ("is_moving", "expected"), [((1, 1, 0, 1, 1), 0.1), ((1, 0, 0, 0, 1), None), ((1, 1, 1, 1, 0), None)]
)
def test_a_street_gets_a_limit_if_the_camera_mostly_moves_and_a_test_clip_remains(is_moving, expected):
    write("a", drive(*is_moving))
    add("street")
    assert load(paths.PARAMS).entry("mine").clips.filters.motion.min == expected
