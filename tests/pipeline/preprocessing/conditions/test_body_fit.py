import numpy as np

from pipeline.preprocessing.conditions.body_fit import add_missing_legs, body_points, fit_shots
from tests.support.poses import standing

TRAINED = body_points(standing(28, feet=80, height=60)[:, 0])


def fitted(keypoints: np.ndarray, cuts: list[int], width: int) -> np.ndarray:
    fits = fit_shots(body_points(keypoints[:, 0]), cuts, TRAINED, width)
    return body_points(np.stack([fit.apply(one[0]) for fit, one in zip(fits, keypoints, strict=True)]))


def test_somebody_who_crosses_the_picture_stays_in_it():
    x = fitted(standing(0, feet=40, height=30, num_frames=100), [], 60)[:, 1, 0]
    assert 0 <= x.min() < 5 and 55 < x.max() < 60 and (np.diff(x) > 0).all()


def test_a_cut_to_a_closer_view_keeps_the_size():
    points = fitted(np.concatenate([standing(10, feet=40, height=30), standing(90, feet=200, height=150)]), [5], 128)
    np.testing.assert_allclose(points[:, [0, 14], 1], [[20, 80]] * 10)


def test_frames_of_the_training_without_anybody_do_not_count():
    (fit, *_) = fit_shots(
        body_points(standing(10, feet=40, height=30)[:, 0]), [], np.concatenate([TRAINED, np.nan * TRAINED]), 128
    )
    assert fit.scale == 2


def test_missing_legs_stand_as_in_the_training():
    trained = TRAINED.copy()
    trained[:, [9, 10]] = trained[:, [8]] + [(-3, 0), (-4, 15)]
    half = standing(50, feet=100, height=60)[:, 0]
    half[:, [11, 14]] = 0
    np.testing.assert_allclose(
        add_missing_legs(half, trained)[0, [9, 10, 11, 13]], [(47, 70, 1), (46, 85, 1), (50, 100, 1), (0, 0, 0)]
    )
