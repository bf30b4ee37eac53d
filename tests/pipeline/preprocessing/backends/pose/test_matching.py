import numpy as np

from pipeline.preprocessing.backends.pose import Person
from pipeline.preprocessing.backends.pose._matching import match


def skeleton(x: float, y: float) -> Person:
    keypoints = np.zeros((137, 3), np.float32)
    keypoints[:5] = [(x + dx, y, 0.5) for dx in range(5)]
    return Person(keypoints, None, 0.5)


def surface(left: int, top: int, score: float) -> Person:
    iuv = np.zeros((99, 99, 3), np.uint8)
    iuv[top : top + 8, left : left + 8] = 3
    return Person(None, iuv, score)


def test_keypoints_and_surfaces_at_the_same_position_become_one_person():
    people = match(
        [skeleton(40, 4), skeleton(2, 4), skeleton(90, 90)],
        [surface(0, 0, 0.7), surface(39, 0, 0.9), surface(60, 60, 0.8)],
    )
    keypoints = [None if person.keypoints is None else person.keypoints[0, 0] for person in people]
    lefts = [None if person.surface is None else person.surface.any(axis=(0, 2)).argmax() for person in people]
    assert (keypoints, lefts) == ([40, 2, 90, None], [39, 0, None, 60])
    assert [person.score for person in people] == [0.9, 0.7, 0.5, 0.8]
    assert match([], []) == []
    assert match([skeleton(1, 1)], [])[0].surface is None
