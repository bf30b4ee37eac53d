"""MediaPipe's poses of real people."""

import json
from pathlib import Path

import cv2
import numpy as np
import pytest
from PIL import Image

from pipeline.io import video
from pipeline.io.keypoints import BODY, COCO_BODY, FACE, LEFT_HAND, RIGHT_HAND
from pipeline.preprocessing.backends.pose import Person
from pipeline.preprocessing.backends.pose.mediapipe import build

MIRRORED_BODY = [0, 1, 5, 6, 7, 2, 3, 4, 8, 12, 13, 14, 9, 10, 11, 16, 15, 18, 17, 22, 23, 24, 19, 20, 21]


def find(rgb: np.ndarray) -> list[Person]:
    return build().find(rgb[None])[0]


def photo(path: Path) -> np.ndarray:
    return np.asarray(Image.open(path).convert("RGB"))


def error(found: np.ndarray, truth: np.ndarray) -> float:
    """Returns the mean distance of the points that both have, relative to the size of the person."""
    both = (found[:, 2] > 0) & (truth[:, 2] > 0)
    assert both.sum() > 0.7 * (truth[:, 2] > 0).sum()
    return float(
        np.linalg.norm(found[both, :2] - truth[both, :2], axis=1).mean() / np.ptp(truth[both, :2], axis=0).max()
    )


def test_body_is_where_openpose_finds_it(shared_data):
    folder = shared_data / "frames/openpose_ref"
    truth = [
        np.reshape(one["pose_keypoints_2d"], (25, 3))
        for one in json.loads((folder / "test_keypoints.json").read_text())["people"]
    ]
    (person,) = find(photo(folder / "test.png"))
    assert min(error(person.keypoints[BODY], one) for one in truth if (one[:, 2] > 0).sum() > 20) < 0.02


@pytest.mark.parametrize(
    ("name", "people"),
    [
        ("000000000785", 1),
        pytest.param(
            "000000040083",
            2,
            marks=pytest.mark.xfail(strict=True, reason="the error of a man who sits sideways is 0.075"),
        ),
    ],
)
def test_body_is_close_to_manual_annotations(shared_data, name, people):
    folder = shared_data / "frames/coco"
    marked = json.loads((folder / "test_coco.json").read_text())["annotations"]
    found = [person.keypoints[list(COCO_BODY)] for person in find(photo(folder / f"{name}.jpg"))]
    truth = [
        np.reshape(one["keypoints"], (17, 3))
        for one in marked
        if one["image_id"] == int(name) and one["num_keypoints"] > 9
    ]
    assert len(found) == len(truth) == people
    for one in truth:
        assert min(error(other, one) for other in found) < 0.06


def test_left_and_right_change_places_in_a_mirrored_frame(shared_data):
    """The frame shows only one hand."""
    rgb = next(video.frames(shared_data / "clips/person/juggle_1280x720.mp4"))
    rgb = cv2.resize(rgb, (640, 360), interpolation=cv2.INTER_AREA)
    ((person,), (other,)) = find(rgb), find(np.ascontiguousarray(rgb[:, ::-1]))
    back = other.keypoints * (-1, 1, 1) + (639, 0, 0)
    assert error(back[BODY][MIRRORED_BODY], person.keypoints[BODY]) < 0.02
    assert error(back[RIGHT_HAND], person.keypoints[LEFT_HAND]) < 0.15
    assert not other.keypoints[LEFT_HAND].any() and not person.keypoints[RIGHT_HAND].any()
    assert np.linalg.norm(back[FACE, :2].mean(axis=0) - person.keypoints[FACE, :2].mean(axis=0)) < 1


def test_small_people_are_found_anywhere_in_a_wide_frame(shared_data):
    small = cv2.resize(photo(shared_data / "frames/openpose_ref/test.png"), (120, 120), interpolation=cv2.INTER_AREA)
    frame = np.full((240, 480, 3), 90, np.uint8)
    for left in (0, 180, 360):
        frame[:] = 90
        frame[60:180, left : left + 120] = small
        (person,) = find(frame)
        assert left < person.keypoints[8, 0] < left + 120
