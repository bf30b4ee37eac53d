from itertools import islice

import cv2
import numpy as np
import pytest

from pipeline.errors import InputError
from pipeline.extraction import backends, face_sketch, pose_map
from pipeline.extraction.backends.edges import face_sketch as landmarks
from pipeline.extraction.backends.pose import Person, Poses
from pipeline.io import video
from pipeline.io.keypoints import BODY, POINTS
from pipeline.play import camera
from pipeline.web.play.model import MEDIAPIPE


def test_a_face_gets_the_sketch_of_the_stage(shared_data):
    (rgb,) = islice(video.frames(shared_data / "clips" / "face" / "face_talk_512x480.mp4"), 1)
    found = camera.face_camera(enlarge=10.0, width=240, height=240)(rgb)["edge"]  # `enlarge`: the whole picture
    small = cv2.resize(rgb, (240, 240), interpolation=cv2.INTER_AREA)
    expected = face_sketch.draw(small, landmarks.build().locate([small])[0])
    for channel in range(1, face_sketch.CHANNELS):
        assert np.abs(found[..., channel].astype(int) - expected[..., channel]).mean() < 1  # thirds of a pixel
    with pytest.raises(InputError, match="no face"):
        camera.face_camera(enlarge=2.0, width=64, height=64)(np.zeros((100, 100, 3), np.uint8))


def test_a_person_is_moved_to_where_the_one_in_the_training_stood(monkeypatch):
    points = np.ones((POINTS, 3), np.float32)
    points[:, :2] = np.random.default_rng(0).integers(10, 50, (POINTS, 2))
    poses = Poses(lambda rgb: [[Person(points, None, 1.0)]], keypoints=True, surface=False)
    monkeypatch.setattr(backends, "load", lambda section, device: poses)
    moved = points * (2, 2, 1) + (5, 7, 0)
    maps = camera.person_camera(MEDIAPIPE, moved[None, BODY, :2].astype(np.float64), 128, 128)(np.zeros((128, 128, 3), np.uint8))
    np.testing.assert_array_equal(maps["pose"][..., :3], pose_map.draw_keypoints(moved[None].astype(np.float32), 128, 128))
    assert maps["pose"].shape[-1] == pose_map.channels(surface=False, keypoints=True)
