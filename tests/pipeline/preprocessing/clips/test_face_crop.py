import numpy as np
import pytest

from pipeline.preprocessing.clips.sources.faceforensics import crop_boxes
from pipeline.vision.boxes import Box
from tests.support.face_boxes import face


@pytest.mark.parametrize(
    ("faces", "box"),
    [
        ([face(90, 40, 20)], Box(75, 25, 50, 50)),
        ([face(90, 40, 20), face(110, 40, 20)], Box(85, 25, 50, 50)),
        ([face(10, 40, 20), face(130, 40, 20)], Box(10, 0, 140, 140)),  # holds the face in all frames
        ([face(0, 180, 20)], Box(0, 150, 50, 50)),  # stays inside the picture
        ([face(50, 30, 100)], Box(0, 0, 200, 200)),  # is not larger than the picture
    ],
)
def test_fixed_crop(faces, box):
    assert crop_boxes(dict(enumerate(faces)), range(3), None, 2.5, height=200, width=300) == [box] * 3


def test_moving_crop_follows_the_face():
    person = {t: face(50 + 2 * t, 60, 20) for t in range(100, 150, 5)}
    boxes = crop_boxes(person, range(100, 150), 2.0, 2.5, height=200, width=600)
    assert boxes[10:40] == [Box(50 + 2 * t - 15, 45, 50, 50) for t in range(110, 140)]


def test_moving_crop_is_smoothed():
    random = np.random.default_rng(0)
    person = {t: face(100 + random.normal(0, 5), 60, 20) for t in range(60)}
    shakes = [
        np.std([box.left for box in crop_boxes(person, range(60), follow, 2.5, 200, 300)]) for follow in (0.3, 10.0)
    ]
    assert shakes[0] > 3 * shakes[1]
