"""`python -m pipeline synthesize --video`, with untrained networks."""

import sys
from pathlib import Path

import cv2
import numpy as np
import pytest

from pipeline import __main__, params, paths
from pipeline.conditions.maps import MapKind
from pipeline.extraction import backends
from pipeline.extraction.backends.pose import Person, Poses
from pipeline.io import arrays, manifest, video
from pipeline.io.keypoints import POINTS
from pipeline.params.file import load
from pipeline.project import new_dataset
from pipeline.synthesis.body_fit import body_points, find_fit, fit_to_training
from pipeline.trained import video_maps
from tests.conftest import PARAMS_TEXT
from tests.pipeline.synthesis.untrained import save_untrained

FRAMES = np.random.default_rng(0).integers(0, 255, (4, 64, 96, 3)).astype(np.uint8)


@pytest.fixture
def new_video(project) -> Path:
    Path("params.yaml").write_text(PARAMS_TEXT)
    video.write_mp4(Path("new.mp4"), FRAMES, "12/1", 18)
    return Path("new.mp4")


def test_a_video_is_generated_from_the_edges_of_another_one(new_video, monkeypatch):
    maps = {"segmentation": {"backend": None, "weights_from": "small"}, "instances": {"backend": None}, "edges": {"backend": "canny"}}
    source = load(paths.PARAMS).entry("videos").source.model_dump()
    new_dataset.add("small", {"source": source, "clips": {"width": 48, "height": 32}, **maps})
    save_untrained(paths.stage("small", "train"), MapKind(None, instances=False, edges=1, pose=0))
    monkeypatch.setattr(sys, "argv", ["pipeline", "synthesize", "--model", "small", "--video", "new.mp4", "--out", "out.mp4"])
    __main__.main()
    assert video.properties(Path("out.mp4")) == video.VideoProperties(num_frames=4, height=32, width=48, frames_per_second="12/1")

    entry = load(paths.PARAMS).entry("small")
    clip = video_maps.cut(new_video, entry, Path())
    found = video_maps.find_maps(clip, entry, clip, "cpu")
    rgb, edge = arrays.reading(clip / "frames.zip")["rgb"][2], arrays.reading(found.edges / "edges.zip")["edge"][2]
    np.testing.assert_array_equal(edge[..., 0], cv2.Canny(cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY), 100, 200))


def test_given_maps_are_found_with_valid_options(project):
    Path("params.yaml").write_text(PARAMS_TEXT)
    entry = load(paths.PARAMS).entry("sample-street")
    for name in video_maps.REPLACEMENTS:
        backends.check_options(video_maps.for_new_video(getattr(entry, name).model_copy(update={"backend": "given"})))


def standing(x: float, feet: float, height: float, num_frames: int = 5) -> np.ndarray:
    """A person with nose, neck, hips and ankles, who walks to the right by a pixel a frame."""
    points = np.zeros((num_frames, 1, POINTS, 3), np.float32)
    for number, up in {0: 1.0, 1: 0.8, 8: 0.5, 11: 0.0, 14: 0.0}.items():
        for t in range(num_frames):
            points[t, 0, number] = (x + t, feet - up * height, 1)
    return points


def write_pose(folder: Path, keypoints: np.ndarray) -> None:
    folder.mkdir(parents=True)
    with arrays.writing(folder / "pose.zip", {"height": 90, "width": 60, "missing": [1]}) as writer:
        for people in keypoints:
            writer.append("keypoints", people)


def test_a_person_gets_the_height_and_position_of_the_one_in_the_training(project):
    rows = [{"clip": clip, "split": split, "key": clip} for clip, split in (("a", "train"), ("b", "train"), ("c", "test"))]
    manifest.write(paths.stage("dance", "clips"), rows)
    for clip, x in (("a", 28), ("b", 28), ("c", 500)):
        write_pose(paths.stage("dance", "pose") / clip, standing(x, feet=80, height=60))
    write_pose(project / "new", standing(10, feet=40, height=30))
    (project / "moved").mkdir()
    fit = fit_to_training(project / "new", "dance", project / "moved")
    assert (fit.scale, fit.right, fit.down) == pytest.approx((2, 30 - 2 * 12, 0))
    moved = body_points([project / "moved"])
    np.testing.assert_allclose(moved[2, [0, 8, 14]], [[30, 20], [30, 50], [30, 80]])
    assert np.isnan(moved[:, 2]).all()  # points that were not found stay so
    assert arrays.reading(project / "moved" / "pose.zip").attributes["missing"] == [1]
    assert find_fit(np.full((4, 25, 2), np.nan), moved) is None


def test_an_upright_video_keeps_head_and_feet(new_video):
    """Poses are moved to the frame of the training, so the video need not have its shape."""
    video.write_mp4(Path("upright.mp4"), FRAMES.swapaxes(1, 2), "12/1", 18)
    entry = load(paths.PARAMS).entry("dance")
    clip = video_maps.cut(Path("upright.mp4"), entry, Path())
    assert arrays.reading(clip / "frames.zip")["rgb"].shape[1:3] == (entry.clips.height, round(entry.clips.height * 64 / 96))


def test_given_maps_are_found_in_a_new_video(new_video, monkeypatch):
    person = Person(standing(40, 60, 50)[0, 0], None, 1.0)
    monkeypatch.setattr(backends, "load", lambda section, **_: Poses(lambda rgb: [[person]] * len(rgb), True, False))
    entry = load(paths.PARAMS).entry("paired_poses")
    entry = entry.model_copy(update={"clips": entry.clips.model_copy(update={"width": 96, "height": 64})})
    assert isinstance(entry.source, params.Paired)
    clip = video_maps.cut(new_video, entry, Path())
    found = video_maps.find_maps(clip, entry, clip, "cpu")
    np.testing.assert_array_equal(arrays.reading(found.pose / "pose.zip")["keypoints"][3][0], person.keypoints)
