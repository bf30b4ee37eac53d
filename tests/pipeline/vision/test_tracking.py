from dataclasses import dataclass

import numpy as np
import pytest

from pipeline.vision.tracking import track


@dataclass
class Person:
    points: np.ndarray
    number: int


def person(
    x: float, y: float, size: float = 40.0, *, number: int = 0, noise: int = 0, keypoints: bool = True
) -> Person:
    """25 keypoints in a box of size/2 x size around (x, y)."""
    points = np.random.default_rng(7).uniform(-0.5, 0.5, (25, 2)) * (size / 2, size) + (x, y)
    points += np.random.default_rng(noise).normal(0, 0.5, (25, 2))
    corners = [(x - size / 4, y - size / 2), (x + size / 4, y + size / 2)]
    return Person(np.concatenate([corners, points if keypoints else np.full((25, 2), np.nan)]), number)


@pytest.mark.parametrize("keypoints", [True, False])
@pytest.mark.parametrize("hidden", [range(0), range(17, 23)])
def test_two_people_who_pass_each_other_are_not_confused(keypoints, hidden):
    frames = {}
    for t in range(40):
        people = [person(20 + 4 * t, 50, noise=t, keypoints=keypoints)]
        if t not in hidden:
            people.append(person(176 - 4 * t, 60, number=1, noise=100 + t, keypoints=keypoints))
        frames[t] = sorted(people, key=lambda one: one.points[0, 0])
    assert [{one.number for one in found.values()} for found in track(frames)] == [{0}, {1}]


def test_a_person_far_from_all_others_is_a_new_one():
    frames = {0: [person(50, 50)], 1: [person(150, 50)], 2: [person(150, 50), person(52, 50)]}
    assert [{t: one.points[0, 0] + 10 for t, one in found.items()} for found in track(frames)] == [
        {0: 50, 2: 52},
        {1: 150, 2: 150},
    ]


def test_an_old_false_detection_does_not_take_over():
    """With time, a lost track fits any detection. The person is missing in one frame."""
    frames = {t: [person(100 + t % 3, 50, noise=t)] if t != 100 else [] for t in range(200)}
    frames[5].append(person(150, 50, number=1))
    assert [len(found) for found in track(frames)] == [199, 1]


def test_the_track_with_the_largest_total_area_comes_first():
    frames = {t: [*([person(30, 50, 80)] if t == 3 else []), person(100, 50, 40)] for t in range(8)}
    assert [len(found) for found in track(frames)] == [8, 1]
