"""Warps a drawn face, whose irises and teeth can be located by their colours."""

import cv2
import numpy as np
import pytest

from pipeline.preprocessing.keypoint_warp import tracks
from pipeline.preprocessing.keypoint_warp.geometry import as_complex, as_xy
from pipeline.preprocessing.keypoint_warp.retargeting import retargeted
from pipeline.vision.boxes import Box
from tests.support.face_landmarks import with_eyes

SKIN, IRIS = (200, 140, 110), (0, 0, 255)
EYE, MOUTH = Box(190, 215, 48, 30), Box(236, 300, 40, 40)


def points_of(opening=1.0, gaze=0.0, jaw=0.0):
    (points,) = as_complex(with_eyes([opening], gaze))
    points[65:68] = points[63:60:-1]  # closed lips
    points[[*range(5, 12), *range(55, 60), *range(65, 68)]] += 1j * jaw
    return points


@pytest.fixture(scope="module")
def warp():
    rgb, points = np.full((512, 512, 3), SKIN, np.uint8), np.rint(as_xy(points_of())).astype(np.int32)
    cv2.fillPoly(rgb, [points[36:42]], (255, 255, 255))
    cv2.circle(rgb, points[68].tolist(), 4, IRIS, -1)
    return tracks.make_warp(rgb, points_of())


def iris_columns(guidance):
    return np.nonzero(guidance[..., 0] < 80)[1]


def test_the_iris_follows_the_gaze_and_keeps_its_size(warp):
    ahead, aside = (iris_columns(warp(points_of(gaze=gaze), EYE)) for gaze in (0, 6))
    assert aside.mean() - ahead.mean() == pytest.approx(6, abs=0.7)
    assert len(aside) == pytest.approx(len(ahead), rel=0.2)


def test_an_eye_closes_although_its_landmarks_stay_apart(warp):
    assert len(iris_columns(warp(points_of(), EYE))) > 30
    assert not len(iris_columns(warp(points_of(opening=0.35), EYE)))


def test_an_opening_mouth_gets_teeth_above_a_dark_cavity(warp):
    assert np.abs(warp(points_of(), MOUTH) - np.array([*SKIN, 255, 128])).max() <= 1
    column = warp(points_of(jaw=24), MOUTH)[:, 16]
    teeth, cavity = column[12], column[26]
    assert teeth[:3].min() > 120 and cavity[:3].max() < 90 and teeth[3:].tolist() == cavity[3:].tolist() == [0, 255]


def test_the_photograph_keeps_its_face_and_gets_the_drivers_expression():
    own = np.stack([points_of(jaw=jaw) for jaw in (12, 0, 0, 6, 24)])
    driver = 0.5 * own + (40 + 300j)
    driver[:, 2:15] += 0.3 * (driver[:, 2:15] - driver[:, [8]]).real  # a wider jaw
    assert np.abs(retargeted(driver, own[1], 512) - own)[:, :68].max() < 0.01
