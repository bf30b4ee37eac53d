"""Models that animate a photograph, from `new` to an exported model."""

import json
import re
from pathlib import Path

import cv2
import numpy as np
import pytest
from skimage import data

import vid2vid
from flows.run import run
from pipeline import paths
from pipeline.__main__ import main
from pipeline.errors import InputError
from pipeline.inference import segments
from pipeline.inference.photograph import lacks_headroom, pose_problem
from pipeline.inference.references import GUIDANCE
from pipeline.io import arrays, video
from pipeline.io.split_table import read_index
from pipeline.maps.conditions.maps import Maps
from pipeline.params.file import load
from pipeline.preprocessing.keypoint_warp.keypoints import completed
from pipeline.training.keypoint_windows import KeypointWindows, aligned_target
from pipeline.vision import visualize
from tests.conftest import IN_PROCESS, change_params
from tests.support import puppet
from tests.support.textured_pan import textured_pan

PERSON = cv2.resize(data.astronaut()[:400, :440], (264, 240), interpolation=cv2.INTER_AREA)


def swaying(num_frames):
    return np.stack([np.roll(PERSON, 2 * t, axis=1) for t in range(num_frames)])


def add_dataset(task, name, *options):
    for split in ("train", "test"):
        Path("raw", split).mkdir(parents=True, exist_ok=True)
        video.write_mp4(Path("raw", split, "a.mp4"), swaying(10)[:: 1 if split == "train" else -1], "15/1", 0)
    assert not main(["new", "raw", "--task", task, "--quick", "--name", name, *options])


def synthesize(name, *options):
    assert not main(["synthesize", "--model", "shared", "--out", f"{name}.mp4", "--lossless", name, *options])
    return np.array([*vid2vid.read_video(name)])


def test_a_target_is_aligned_to_the_guidance():
    real, warped = textured_pan(2, speed=3)
    guidance = np.dstack([warped, np.full((*warped.shape[:2], 2), (255, 128), np.uint8)])
    errors = [np.abs(rgb.astype(int) - warped)[8:-8, 8:-8].mean() for rgb in (aligned_target(real, guidance), real)]
    assert errors[0] < errors[1] / 10


def test_a_pose_that_cannot_be_animated_well_is_named():
    def problem(person, width=1.0, height=240):
        return pose_problem(completed((puppet.keypoints(person) * np.float32([width, 1, 1]))[None])[0], height)

    assert problem(puppet.pose()) is None
    assert "from the side" in problem(puppet.pose(), width=0.4)
    assert "a hand covers the body" in problem(puppet.pose(arm=-0.6))
    assert problem(puppet.pose(arm=-0.6), height=102) is None  # the wrist is at the border, and the hand beyond it


@pytest.mark.parametrize(
    ("photograph", "moved", "driver", "expected"),
    [(0, -10, 50, False), (0, -25, 50, True), (0, -25, -25, False), (-25, -25, 50, False)],
    ids=["inside", "outside", "like the driver", "like the photograph"],
)
def test_a_head_that_leaves_the_frame_is_noticed(photograph, moved, driver, expected):
    (points,) = completed(puppet.keypoints(puppet.pose())[None])  # the head begins at y = 15
    assert lacks_headroom(*(points + 1j * y for y in (photograph, moved, driver))) == expected


@pytest.mark.parametrize(
    ("changes", "remedy"),
    [
        ({"pose": {"backend": "densepose"}}, "detr_mediapipe or openpose"),
        ({"pose": {"people": 2}}, "set pose.people to 1"),
        ({"edges": {"backend": "canny"}}, "remove the other maps"),
        ({"pose": {"backend": None}, "edges": {"backend": "face_sketch"}}, "set edges.face_only to true"),
        ({"train": {"generator": {"reference": False}}, "edges": {"face_only": True}}, "face_only is for face"),
    ],
)
def test_maps_that_cannot_be_fitted_to_a_photograph_are_refused(project, changes, remedy):
    add_dataset("person", "mine", "--reference")
    change_params(paths.PARAMS, {"datasets": {"mine": changes}})
    with pytest.raises(InputError, match=remedy):
        load(paths.PARAMS).entry("mine")


def assert_windows_depend_only_on_the_step(stage):
    p = load(paths.PARAMS).entry("mine").train.model_copy(update={"step_share": 1.0})
    clips, dataset = paths.stage("mine", "clips"), paths.stage("mine", "dataset")
    maps, index = Maps(**{stage: paths.stage("mine", stage)}), read_index(dataset, "train")
    first, second = (KeypointWindows(clips, None, maps, index, p, past_frames=0) for _ in range(2))
    window = [first[number] for number in (1, 2)][-1]
    assert all(values.equal(second[2][name]) for name, values in window.items())
    assert window["real"].shape == (4, 1, 96, 96, 3)
    assert (window[GUIDANCE][..., :3].float() - window["real"]).abs().mean() < 25


@pytest.mark.slow
@pytest.mark.parametrize(("task", "stage"), [("person", "pose"), ("face", "edges")])
def test_from_new_to_an_exported_model(project, monkeypatch, capsys, task, stage):
    add_dataset(task, "plain", "--resolution", "low")
    assert "add --reference" in capsys.readouterr().out
    add_dataset(task, "mine", "--reference")
    changes = {"train": {"step_share": 0.001, "generator": {"width": 8}}, "evaluate": {"pairs": 1}}
    changes |= {"pose": {"backend": "mediapipe"}} if task == "person" else {}
    change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"mine": changes}})
    assert run("mine", "evaluate") == 0
    assert_windows_depend_only_on_the_step(stage)
    scores = json.loads((paths.stage("mine", "evaluate") / "metrics.json").read_text())
    assert scores["warped_reference"]["psnr"] > scores["copy_first_frame"]["psnr"]
    (clip,) = read_index(paths.stage("mine", "dataset"), "test")["clip"]
    real, made = (arrays.reading(paths.stage("mine", name) / clip / "frames.zip") for name in ("clips", "synthesize"))
    assert np.array_equal(made["warped_reference"][0], real["rgb"][0])  # the frozen baseline

    # An export holds no image of a person.
    assert not main(["export", "mine", "shared"])
    assert "--reference photo.png" in Path("shared/README.md").read_text()
    assert not [*Path("shared").glob("*.jpg"), *Path("shared").glob("usual.npz")]
    assert "still" not in np.load("shared/example.npz")

    # The photograph has another size, shape and colour than the driver, who has a cut.
    photograph = cv2.resize(PERSON[:, 30:230, ::-1], None, fx=2, fy=2)
    visualize.save(Path("photo.png"), photograph)
    video.write_mp4(Path("driver.mp4"), np.concatenate([swaying(5), swaying(4)[:, :, ::-1] // 2]), "15/1", 0)
    monkeypatch.setattr(segments, "SEGMENT_FRAMES", 4)
    model = vid2vid.load("shared")
    frames = np.array([*model.with_reference(photograph).translate("driver.mp4")])
    height, width = frames.shape[1:3]
    assert len(frames) == 9 and width / height == pytest.approx(1 if task == "face" else 400 / 480, abs=0.01)
    red, _, blue = frames[:, height // 5 : height // 2, width // 3 : -width // 3].mean(axis=(1, 2)).T
    assert (blue > red + 10).all() and np.abs(frames[4].astype(int) - frames[0]).mean() > 3

    options, save = ("--video", "driver.mp4", "--reference", "photo.png"), segments.WorkFolder.save
    with monkeypatch.context() as patch, pytest.raises(ZeroDivisionError):
        patch.setattr(segments.WorkFolder, "save", lambda *a: save(*a) or 1 / (getattr(a[2], "num_frames", 0) - 4))
        synthesize(task, *options)
    assert np.array_equal(synthesize(task, *options), frames)
    assert "resuming after frame 4" in capsys.readouterr().err
    if task == "face":
        Path("drivers").mkdir()
        video.write_mp4(Path("drivers/one.mp4"), swaying(3), "15/1", 0)
        assert not main(["synthesize", "--model", "shared", "--video", "drivers", "--out", "results", *options[2:]])
        assert np.shape([*vid2vid.read_video("results/one.mp4")]) == (3, height, width, 3)

    for wrong, message in (
        (textured_pan(1)[0], f"no {task} was found"),
        (np.hstack([PERSON, PERSON]), "2 (people|faces) were found: crop"),
        ({0: photograph, 5: photograph}, "takes one photograph, not 2"),
    ):
        with pytest.raises(InputError, match=message):
            model.with_reference(wrong)
    with pytest.raises(SystemExit, match="needs a photograph of the person"):
        synthesize("nobody", "--video", "driver.mp4")
    with pytest.raises(SystemExit, match=re.escape("the methods of the tables have none")):
        main(["run", "mine", "--stage", "tables"])
