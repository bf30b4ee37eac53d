import numpy as np
import pytest

from pipeline.runtime.frame_lists import consecutive_ranges, format_frames
from pipeline.vision.frame_gaps import fill_gaps, has_all_points, smooth_over_time


def moving(frames: int, *missing: int) -> np.ndarray:
    """Returns two points that move in straight lines."""
    t = np.arange(frames, dtype=np.float32)
    points = np.stack([np.stack([3 * t, 10 - t], axis=-1), np.stack([5 + 0 * t, 2 * t], axis=-1)], axis=1)
    points[list(missing)] = np.nan
    return points


def test_consecutive_frames_are_grouped():
    assert consecutive_ranges([0, 1, 2, 5, 7, 8]) == [range(0, 3), range(5, 6), range(7, 9)]
    assert format_frames([0, 1, 2, 5, 7, 8]) == "0-2, 5, 7-8"
    assert format_frames([0, 1, 2, 5, 7, 8], most=2) == "0-2, 5 ..."


def test_short_gaps_are_interpolated():
    np.testing.assert_allclose(fill_gaps(moving(9, 3, 4, 7), 2), moving(9), rtol=1e-6)
    at_the_ends = fill_gaps(moving(6, 0, 4, 5), 2)
    np.testing.assert_array_equal(at_the_ends, moving(6)[[1, 1, 2, 3, 3, 3]])
    assert has_all_points(fill_gaps(moving(9, 1, 3, 4, 5), 2)).tolist() == [
        True,
        True,
        True,
        False,
        False,
        False,
        True,
        True,
        True,
    ]
    assert not has_all_points(fill_gaps(moving(2, 0, 1), 5)).any()


def test_smoothing_does_not_cross_gaps():
    """A Gaussian of deviation d reduces the deviation of white noise by the factor sqrt(2 d sqrt(pi))."""
    noise = np.random.default_rng(0).normal(50, 1, (4000, 1, 2)).astype(np.float32)
    assert smooth_over_time(noise, 2.0).std() == pytest.approx(1 / np.sqrt(4 * np.sqrt(np.pi)), rel=0.05)
    steps = np.concatenate([np.zeros((5, 1, 2)), np.full((1, 1, 2), np.nan), np.full((5, 1, 2), 100)]).astype(
        np.float32
    )
    np.testing.assert_array_equal(smooth_over_time(steps, 3.0), steps)
