"""The backend openpose, with a fake library that returns real output."""

import json

import numpy as np
import pytest
from PIL import Image

from pipeline import params
from pipeline.io.annotations import keypoint_files
from pipeline.preprocessing import backends
from tests.support.stand_ins import pyopenpose


def test_bodies_faces_and_hands_are_converted(shared_data, tmp_path, monkeypatch):
    folder = shared_data / "frames/openpose_ref"
    rgb = np.asarray(Image.open(folder / "test.png").convert("RGB"))
    bodies = keypoint_files.read_openpose(folder / "test_keypoints.json")
    options = {"folder_weights": str(folder), "net_resolution": "-1x160"}
    p = params.Pose(backend="openpose", options=options, people=1, batch_size=1, carry=0, missing="cut")
    with pyopenpose(tmp_path, monkeypatch) as openpose:
        poses = backends.load(p, clips=tmp_path, device="cpu")
        assert poses.find(rgb[None]) == [[]]
        openpose.PEOPLE = json.loads((folder / "test_keypoints.json").read_text())["people"]
        openpose.FACE = np.full((len(bodies), 70, 3), 2, np.float32)
        openpose.FACE[:, 7] = 5, 5, 0  # not found
        openpose.HANDS = [np.full((len(bodies), 21, 3), hand, np.float32) for hand in (3, 4)]
        (people,) = poses.find(rgb[None])
    wanted = bodies.copy()
    wanted[:, 25:] = np.repeat([2, 3, 4], [70, 21, 21])[:, None]
    wanted[:, 25 + 7] = 0
    np.testing.assert_array_equal(np.stack([person.keypoints for person in people]), wanted)
    np.testing.assert_array_equal(openpose.IMAGES[0], rgb[..., ::-1])
    expected = {
        "model_folder": f"{folder}/",
        "model_pose": "BODY_25",
        "net_resolution": "-1x160",
        "face": True,
        "hand": True,
    }
    assert expected == openpose.OPTIONS


def test_an_error_of_openpose_is_not_taken_for_an_empty_frame(tmp_path, monkeypatch):
    options = {"folder_weights": str(tmp_path)}
    p = params.Pose(backend="openpose", options=options, people=1, batch_size=1, carry=0, missing="cut")
    with pyopenpose(tmp_path, monkeypatch) as openpose:
        poses, frames = backends.load(p, clips=tmp_path, device="cpu"), np.zeros((1, 8, 8, 3), np.uint8)
        assert poses.find(frames) == [[]]
        openpose.ERROR = "out of memory"
        with pytest.raises(RuntimeError, match="out of memory"):
            poses.find(frames)
