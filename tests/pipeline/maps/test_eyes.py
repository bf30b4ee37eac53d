from itertools import islice

import numpy as np
import pytest

from pipeline.io import video
from pipeline.maps.conditions.face import transfer_movements
from pipeline.maps.keypoints import eyes, face_sketch
from pipeline.params.preprocessing import IRIS_WEIGHTS
from pipeline.preprocessing.backends.edges import face_sketch as backend
from pipeline.vision.frame_gaps import smooth_over_time
from tests.support.face_landmarks import with_eyes

BLACK = np.zeros((460, 512, 3), np.uint8)


def gaps(points):
    return (points[:, eyes.LOWER_LIDS, 1] - points[:, eyes.UPPER_LIDS, 1]).mean(axis=-1)


def test_an_iris_is_drawn_only_between_the_lids():
    looking, closed = with_eyes([1, 0], gaze=4)
    sketch, plain = face_sketch.draw(BLACK, looking), face_sketch.draw(BLACK, looking[:68])
    x, y = looking[68].round().astype(int)
    assert sketch[y, x, 0] == 255 and sketch[y, x - 12, 0] == face_sketch.SCLERA
    np.testing.assert_array_equal(sketch[..., 1:], plain[..., 1:])
    np.testing.assert_array_equal(face_sketch.draw(BLACK, closed), face_sketch.draw(BLACK, closed[:68]))


def test_smoothing_keeps_a_blink_of_two_frames_and_removes_jitter():
    points = with_eyes([1, 1, 1, 0, 0, 1, 1, 1, *[0.97, 1.03] * 5])
    opening = gaps(eyes.smooth_face(points, 1.0))[:, 0] / 12
    assert opening[3:5].max() < 0.1 and opening[[2, 5]].min() > 0.9 and np.ptp(opening[10:-2]) < 0.01
    np.testing.assert_array_equal(eyes.smooth_face(points[:, :68], 1.0), smooth_over_time(points[:, :68], 1.0))


@pytest.mark.parametrize("eye_height", [0.7, 1.5])
def test_blinks_winks_and_gaze_transfer_between_eyes_of_different_sizes(eye_height):
    opening = np.array([(1, 1), (0, 0), (0, 1), (1, 1), (0, 0), (0, 0), (1, 1), (1, 1), (0, 0), (0, 0)])
    driver, trained = 2 * with_eyes(eye_height * opening), with_eyes([1, 1, 0, 0, 0])
    driver[3, 68:, 0] += 10
    driver[-1] = np.nan
    moved = transfer_movements(driver, trained)
    np.testing.assert_allclose(gaps(moved[:-1]), 12 * opening[:-1], atol=1e-3)
    np.testing.assert_allclose(moved[3, 68:], trained[0, 68:] + (5, 0), atol=1e-3)
    assert np.isnan(moved[-1]).all()


def test_eyes_that_never_open_stay_closed():
    assert gaps(transfer_movements(with_eyes([0.05] * 3), with_eyes([1]))).max() < 1.5


def test_a_real_blink_closes_the_lids(shared_data):
    frames = list(islice(video.frames(shared_data / "clips/face/face_talk_512x480.mp4"), 2, 14, 10))
    points, mesh = backend.build(IRIS_WEIGHTS).locate(frames), backend.build().locate(frames)
    (before, during), (mesh_before, mesh_during) = gaps(points).mean(axis=1), gaps(mesh).mean(axis=1)
    assert during / before < 0.35 and mesh_during / mesh_before > 0.5
    for x, y in points[0, 68:].round().astype(int):  # the pupils are dark
        assert frames[0][y, x].mean() < 0.7 * frames[0][y + 20, x].mean()
