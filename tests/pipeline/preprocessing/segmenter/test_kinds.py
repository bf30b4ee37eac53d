"""One thing has one class. Each object here has features of its own."""

import numpy as np
import pytest
import torch

from pipeline.io.palettes import VOID
from pipeline.preprocessing.segmenter import kinds
from pipeline.preprocessing.segmenter.outlines import Outlines, Segment
from pipeline.preprocessing.segmenter.scene_regions import SceneLabels
from pipeline.weights.networks import dinov2

OBJECTS = np.array([[0, 0, 1, 1], [2, 2, 3, 3]]).repeat(2, axis=0)
"""A wall, a table, a cup and a person."""
FEATURES = torch.eye(dinov2.WIDTH)[torch.from_numpy(OBJECTS)].movedim(-1, 0).repeat(6, 1, 1, 1)


@pytest.mark.parametrize(("bottles", "name"), [(0, "cup"), (1, "cup"), (2, "cup or bottle"), (5, "bottle")])
def test_names_of_one_thing_are_joined(bottles, name):
    names = ["bottle"] * bottles + ["cup"] * (6 - bottles)
    outlines = [Outlines([Segment(one, 0.9, OBJECTS == 2), Segment("person", 0.9, OBJECTS == 3)], []) for one in names]
    assert [[thing.name for thing in one.objects] for one in kinds.join_similar_kinds(outlines, FEATURES)] == [
        [name, "person"]
    ] * 6


def test_a_thing_that_was_missed_is_no_part_of_its_own():
    label = np.stack([np.array([0, 2, 1 if t < 2 else 3, 4], np.uint8)[OBJECTS] for t in range(6)])
    label[:, 0, 0] = VOID
    found = kinds.relabel_missed_objects(
        SceneLabels(label, ["part 1", "part 2", "part 3", "cup", "person"], [False] * 3 + [True] * 2), FEATURES
    )
    assert (found.names, found.are_objects) == (["part 1", "part 2", "cup", "person"], [False, False, True, True])
    assert (found.label == np.where(label == VOID, VOID, OBJECTS)).all()
