from dataclasses import replace

import numpy as np
import pytest

from pipeline.io.palettes import Class
from pipeline.maps.conditions import objects
from tests.support.mapped_clips import CAR, PALETTE, ROAD


def maps(*boxes: tuple[int, int, int, int]) -> dict[str, np.ndarray]:
    """One frame of 60x40 pixels with a car in each box (top, left, height, width)."""
    label, instance = np.full((1, 40, 60), ROAD, np.uint8), np.zeros((1, 40, 60), np.uint16)
    for number, (top, left, height, width) in enumerate(boxes, 1):
        at = np.s_[0, top : top + height, left : left + width]
        label[at], instance[at] = CAR, number
    return {"label": label, "instance": instance, "edge": np.full((1, 40, 60, 1), 255, np.uint8)}


def test_the_largest_whole_object_of_each_clip_can_be_added():
    cut, row, small, whole, larger = (0, 0, 20, 20), (30, 2, 4, 40), (2, 30, 3, 4), (5, 30, 8, 10), (20, 30, 8, 12)
    holey = maps((2, 25, 30, 30))
    holey["instance"][0, 10:15, 30:35] = 0
    found = objects.choose([maps(cut, row, small), maps(whole, larger, cut), maps(whole), holey], PALETTE)
    assert [[int(np.sum(one > 0)) for one in values] for values in found.values()] == [[96, 80]] * 3
    assert (found["label"][0, 20:28, 30:42] == CAR).all() and found["edge"].shape == (2, 40, 60, 1)


def test_objects_that_another_one_touches_come_last():
    covered, in_front, alone = (2, 10, 12, 12), (6, 22, 12, 14), (25, 10, 12, 12)
    found = objects.choose([maps(covered, in_front, alone)], PALETTE)
    assert (found["label"][0, 25:37, 10:22] == CAR).all()


def test_a_group_of_people_is_not_one_object():
    people = replace(PALETTE, classes=tuple(replace(c, name="person") if c.id == CAR else c for c in PALETTE.classes))
    group = maps((5, 5, 14, 18), (20, 30, 14, 8))
    assert [(one > 0).sum() for one in objects.choose([group], people)["instance"]] == [14 * 8]
    assert [(one > 0).sum() for one in objects.choose([group], PALETTE)["instance"]] == [14 * 18]  # a wide car


def test_without_objects_nothing_can_be_added():
    assert objects.choose([maps(), {"label": np.zeros((1, 4, 4), np.uint8)}], PALETTE) == {}


TABLE, HAND = 5, 6
KITCHEN = replace(
    PALETTE,
    classes=(
        *PALETTE.classes,
        Class(TABLE, "table", (1, 1, 1), thing=True),
        Class(HAND, "person", (2, 2, 2), thing=True),
    ),
)


def kitchen(t: int) -> dict[str, np.ndarray]:
    """Two cups stand on a table. The nearer and larger one is behind a finger, except in the last frame."""
    found = maps((10, 4, 16, 12) if t < 7 else (10, 4, 14, 11), (14, 24, 12, 9))
    label, instance = found["label"][0], found["instance"][0]
    label[instance == 0], instance[instance == 0] = TABLE, 3
    # body, hand, finger
    for number, at in enumerate([np.s_[:20, 40:], np.s_[28:38, 44:50], *[np.s_[15:19, 11:18]] * (t < 7)], start=4):
        label[at], instance[at] = HAND, number
    return {**found, "rgb": np.where(instance == 1, 250, 10).astype(np.uint8)[None, ..., None].repeat(3, axis=-1)}


@pytest.mark.parametrize(("only_whole", "areas"), [(False, [172] * 3 + [60] * 3), (True, [14 * 11, 12 * 9])])
def test_only_whole_objects_are_offered_and_the_largest_first(only_whole, areas):
    found = objects.choose(map(kitchen, range(8)), KITCHEN, only_whole=only_whole)
    assert [(one > 0).sum() for one in found.get("instance", ())] == areas


def test_a_object_that_is_hardly_ever_seen_is_not_offered():
    assert objects.choose([kitchen(7)], KITCHEN, only_whole=True) == {}
