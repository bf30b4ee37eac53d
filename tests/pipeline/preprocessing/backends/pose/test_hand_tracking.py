"""A person's left hand moves with its wrist. Each test says where the body's detection loses it."""

from types import SimpleNamespace

import numpy as np
import pytest

from pipeline.io.keypoints import LEFT_HAND, POINTS, RIGHT_HAND
from pipeline.preprocessing.backends.pose import Person, _hand_tracking
from pipeline.preprocessing.backends.pose._hand_tracking import BRIDGED, track_hands

SHAPE = np.random.default_rng(0).uniform((-10, -40), (10, 0), (21, 2)) * (np.arange(21) > 0)[:, None]


def truth(t):
    keypoints = np.zeros((POINTS, 3), np.float32)
    keypoints[:8] = np.column_stack([np.linspace((100, 50), (300, 400), 8), np.ones(8)])
    keypoints[7, 0] += 10 * np.sin(t)
    keypoints[LEFT_HAND] = np.column_stack([keypoints[7, :2] + SHAPE, np.ones(21)])
    return keypoints


@pytest.fixture
def tracked(monkeypatch):
    def run(detected, visible=(), rate=30, height=480):
        def points(rgb, region):
            t = int(rgb[0, 0, 0])
            hand = truth(t)[LEFT_HAND]
            return hand, 0.9 * (t in visible and np.hypot(*hand[:, :2].mean(axis=0) - (region.x, region.y)) < 15)

        monkeypatch.setattr(_hand_tracking, "network", lambda name: SimpleNamespace(points=points))
        frames = (np.broadcast_to(np.uint8(t), (height, 640, 3)) for t in range(len(detected)))
        found = track_hands(frames, lambda rgb: ([Person(detected[int(x[0, 0, 0])], None, 1.0)] for x in rgb), rate)
        return np.array([person.keypoints for (person,) in found])

    return run


def losing(lost, num_frames=30):
    detected = np.array([*map(truth, range(num_frames))])
    detected[list(lost), LEFT_HAND] = 0
    return detected


def test_a_hand_is_tracked_in_both_directions(tracked):
    found = tracked(losing([*range(10), *range(12, 30)]), visible=range(2, 25))
    assert np.flatnonzero(found[:, LEFT_HAND.start, 2]).tolist() == [*range(2, 25)]


@pytest.mark.parametrize(("length", "rate", "score"), [(6, 29.97, BRIDGED), (7, 30, 0), (4, 15, 0), (24, 120, BRIDGED)])
def test_a_gap_of_a_fifth_of_a_second_follows_the_wrist(tracked, length, rate, score):
    gap = range(3, 3 + length)
    found = tracked(losing(gap), rate=rate)[gap, LEFT_HAND]
    assert found[..., 2] == pytest.approx(score)
    assert not score or found[..., :2] == pytest.approx(losing([])[gap, LEFT_HAND, :2], abs=1e-3)


def test_a_hand_ends_while_its_wrist_is_outside_the_frame(tracked):
    detected = losing([5, 6])
    detected[[5, 6], 7] = 0
    assert not tracked(detected, visible=range(30))[[5, 6], LEFT_HAND].any()


def test_a_hand_that_is_mostly_outside_the_frame_ends(tracked):
    assert not tracked(losing([5, 6]), visible=range(30), height=370)[[5, 6], LEFT_HAND].any()


def test_a_bridged_hand_turns_and_keeps_its_size(tracked):
    detected = losing([1], num_frames=3)
    detected[2, LEFT_HAND, :2] = detected[2, 7, :2] + SHAPE @ [[0, 1], [-1, 0]]
    half_turned = SHAPE @ [[1, 1], [-1, 1]] / np.sqrt(2)
    assert tracked(detected)[1, LEFT_HAND, :2] == pytest.approx(detected[1, 7, :2] + half_turned, abs=1e-3)


def test_one_hand_is_not_found_as_both(tracked):
    detected = losing([])
    detected[:, RIGHT_HAND] = detected[:, LEFT_HAND]
    assert np.array_equal(tracked(detected, visible=range(30)), losing([]))
