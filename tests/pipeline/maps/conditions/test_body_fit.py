import numpy as np
import pytest

from pipeline.maps.conditions.body_fit import add_missing_legs, body_points, find_fit, fit_shots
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


UPRIGHT = {1: (0, 20), 2: (0, 20), 3: (0, 35), 4: (0, 50), 8: (0, 50), 9: (0, 50), 10: (0, 75), 11: (0, 100)}


@pytest.mark.parametrize(
    "changes",
    [
        pytest.param({3: (0, 5), 4: (0, -10)}, id="raised arms"),
        pytest.param({1: (0, 80), 2: (0, 80), 3: (0, 95), 4: (0, 110)}, id="hands below the feet"),
        pytest.param({n: (0, UPRIGHT[n][1] + 22) for n in (1, 2, 3, 4, 8, 9)}, id="sitting, seen from the front"),
        pytest.param({3: (0, 5), 4: (0, -10), 10: (np.nan,) * 2, 11: (np.nan,) * 2}, id="without legs"),
    ],
)
def test_a_pose_changes_neither_the_size_nor_the_ground(changes):
    trained, driver = np.full((2, 1, 25, 2), np.nan)
    trained[0, [*UPRIGHT]] = [*UPRIGHT.values()]
    driver[0, [*UPRIGHT]] = [*(UPRIGHT | changes).values()]
    fit = find_fit(2 * driver + 30, trained)
    assert (fit.scale, fit.down) == (0.5, -15)
