"""The tracks between a detector's keyframes. A person is a white bar, and so is a thing: only the boxes differ."""

from types import SimpleNamespace

import numpy as np
import pytest

from pipeline.io.keypoints import POINTS
from pipeline.preprocessing.backends.pose import _box_tracking
from pipeline.preprocessing.backends.pose._box_tracking import follow_people
from pipeline.vision.body_tracking import CIRCLE, HIPS

TOP, BOTTOM = 20, 80


@pytest.fixture(autouse=True)
def regions(monkeypatch):
    """Replaces MediaPipe. It spreads the joints over a bar that is near the middle of the region, head first."""
    searched = []

    def points(rgb, region, values):
        searched.append(region)
        found = np.full((39, values), 9, np.float32)
        columns = np.flatnonzero(rgb[50, :, 0])
        near = columns[abs(columns - region.x) < 15]
        x = near.mean() if len(near) else region.x
        found[:HIPS, :2] = np.linspace((x - 5, TOP), (x + 5, BOTTOM), HIPS)
        found[[HIPS, CIRCLE], :2] = (x, 50), (x, TOP)
        return found, float(len(near) > 0)

    def keypoints(rgb, points, outside):
        return np.resize(points[:HIPS, [0, 1, 4]], (POINTS, 3))

    monkeypatch.setattr(_box_tracking, "network", lambda name: SimpleNamespace(points=points))
    monkeypatch.setattr(_box_tracking, "DETECTOR", SimpleNamespace(detect=lambda rgb: []))
    monkeypatch.setattr(_box_tracking, "all_keypoints", keypoints)
    return searched


def frame(t, *columns):
    """The first pixel has the number of the frame."""
    rgb = np.zeros((200, 300, 3), np.uint8)
    rgb[TOP:BOTTOM, list(columns)] = 255
    rgb[0, 0] = t
    return rgb


def box(x, score=1.0, bottom=BOTTOM):
    return [x - 6, TOP, x + 6, bottom, score]


def followed(frames, boxes_at, stride=0):
    return follow_people(frames, lambda rgb: np.float32(boxes_at(int(rgb[0, 0, 0]))).reshape(-1, 5), stride)


def places(frames, boxes_at, stride=0):
    found = followed(frames, boxes_at, stride)
    return [[round(person.keypoints[:HIPS, 0].mean()) for person in people] for people in found]


@pytest.mark.parametrize(("boxes", "expected"), [(box(50), [0, 30, 60, 69]), ([], [*range(0, 69, 8), 69])])
def test_the_detector_looks_less_often_while_it_only_confirms(boxes, expected):
    looks = []
    places([frame(t, 50) for t in range(70)], lambda t: looks.append(t) or boxes, stride=30)
    assert looks == expected


@pytest.mark.parametrize("first", [1, 7, 8, 16, 29, 30, 31, 45])
def test_a_person_who_stays_for_a_second_is_found_in_all_their_frames(first):
    columns = [[50, 200] if first <= t < first + 30 else [50] for t in range(75)]
    frames = [frame(t, *own) for t, own in enumerate(columns)]
    assert places(frames, lambda t: [box(x) for x in columns[t]], stride=30) == columns


def test_a_thing_that_has_taken_over_a_track_ends_at_one_of_the_usual_keyframes():
    assert places([frame(t, 50) for t in range(31)], lambda t: box(50) if t < 5 else [], 30) == [[50]] * 9 + [[]] * 22


def test_only_what_has_a_box_is_followed_and_the_last_frame_is_a_keyframe():
    looks = []
    found = places([frame(t, 50 + 4 * t, 250) for t in range(20)], lambda t: looks.append(t) or box(50 + 4 * t))
    assert found == [[50 + 4 * t] for t in range(20)]
    assert looks == [0, 8, 16, 19]


def test_a_person_is_followed_back_to_their_arrival():
    frames = [frame(t, 50) if t >= 3 else frame(t) for t in range(9)]
    assert places(frames, lambda t: box(50) if t else []) == [[]] * 3 + [[50]] * 6


@pytest.mark.parametrize(
    ("scores", "seen"), [((0.95, 0.6, 0.6, 0.6), 25), ((0.6,) * 4, 0), ((0.95, 0.1, 0.1, 0.1), 9), ((1, 0, 1, 1), 25)]
)
def test_a_sure_box_starts_a_track_and_an_unsure_one_keeps_it(scores, seen):
    found = places([frame(t, 50) for t in range(25)], lambda t: box(50, scores[t // 8]))
    assert found == [[50]] * seen + [[]] * (25 - seen)


def test_a_box_does_not_move_the_region_of_a_known_person(regions):
    people = followed([frame(t, 50) for t in range(17)], lambda t: box(50 + t // 4))
    next(people)
    regions.clear()
    assert len(list(people)) == len(regions) == 16
    assert len(set(regions)) == 1


def test_two_boxes_of_one_person_give_one_pose():
    assert places([frame(t, 50) for t in range(9)], lambda t: [box(50), box(52)]) == [[50]] * 9


def test_points_far_outside_the_box_are_dropped():
    for (person,) in followed([frame(t, 50) for t in range(9)], lambda t: box(50, bottom=60)):
        np.testing.assert_array_equal(person.keypoints[:, 2] > 0, person.keypoints[:, 1] <= 64)


def test_frames_are_read_only_up_to_the_next_keyframe():
    frames = (frame(t, 50) for t in range(100))
    people = followed(frames, lambda t: box(50))
    next(people), next(people)
    assert next(frames)[0, 0, 0] == 9
