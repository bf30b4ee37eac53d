"""The videos of the demos."""

import shutil
from unittest.mock import Mock

import numpy as np
import pytest

from pipeline import paths, weights
from pipeline.__main__ import main
from pipeline.io import video
from pipeline.params.file import load
from pipeline.project import demos
from tests.conftest import REPOSITORY


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name, demo in demos.DEMOS.items() if demo.frames])
def test_the_videos_have_the_chosen_parts(name):
    demo = demos.DEMOS[name]
    found = video.properties(weights.path_of(demo.video))
    assert (
        found.num_frames >= demo.frames.stop
        and found.height >= (demo.rows.stop or 0)
        and found.width >= (demo.columns.stop or 0)
    )


def test_the_data_set_is_added_once_with_the_chosen_part_of_the_video(project, monkeypatch):
    shutil.copy(REPOSITORY / "params.yaml", paths.PARAMS)
    paths.DATA.mkdir()
    frames = [np.full((64, 96, 3), 4 * t, np.uint8) for t in range(60)]
    video.write_mp4(project / "packaged.mp4", frames, "25/1", crf=1)
    monkeypatch.setattr(weights, "path_of", lambda name: project / "packaged.mp4")
    monkeypatch.setitem(demos.DEMOS, "demo", demos.Demo("edges", "demo", range(10, 50), slice(0, 48), slice(16, 80)))
    demos.add_missing("demo")
    demos.add_missing("demo")
    entry = load(paths.PARAMS).entry("demo")
    part = np.stack(list(video.frames(paths.DATA / "demo.mp4")))
    assert (entry.clips.width, entry.clips.height, part.shape) == (64, 48, (40, 48, 64, 3))
    assert part.mean(axis=(1, 2, 3)) == pytest.approx(4 * np.arange(10, 50), abs=3)


def test_the_street_takes_a_copy_that_the_user_gives(project, shared_data, monkeypatch):
    monkeypatch.setenv("V2V_WEIGHTS", str(project / "weights"))
    shutil.copy(REPOSITORY / "params.yaml", paths.PARAMS)
    monkeypatch.setattr("vid2vid_apps.place.new.run", lambda *arguments, **options: None)
    weights.add("demo-street", copy := shared_data / "clips/street/highway_960x540.mp4")
    demos.add_missing("demo-street")
    assert (paths.DATA / "demo-street.mp4").read_bytes() == copy.read_bytes()


def test_the_command_demo_runs_the_rendered_streets(monkeypatch):
    monkeypatch.setattr("flows.run.run", run := Mock(return_value=0))
    main(["demo"])
    run.assert_called_once_with(dataset="sample-street", device=None)
