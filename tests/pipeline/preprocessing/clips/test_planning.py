"""Clips with `clips.fit_to_shots`."""

from itertools import accumulate, pairwise

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pipeline.preprocessing.clips.planning import FEWEST, plan_clips
from pipeline.preprocessing.clips.sources import Footage
from tests.support.raw_videos import CLIPS


def plan(shots, test_frames, stride=None):
    *cuts, num_frames = accumulate(shots)
    p = CLIPS.model_copy(update={"frames": 30, "stride": stride, "fit_to_shots": True})
    planned = plan_clips(Footage(iter(()), num_frames, "", shots=tuple(cuts)), test_frames, p, "a")
    return [[(clip[0], clip.stop) for of_split, clip in planned if of_split == split] for split in ("train", "test")]


@pytest.mark.parametrize(
    ("shots", "test_frames", "train", "test"),
    [
        ([100, 20, 20], 40, [(0, 30), (30, 60)], [(60, 100)]),
        ([90, 40, 5, 35], 75, [(0, 30), (30, 60), (60, 90)], [(90, 130), (135, 170)]),
        ([70], 300, [(0, 30)], [(35, 70)]),
        ([15, 15, 15], 30, [(0, 15), (15, 30)], [(30, 45)]),
        ([20] * 7 + [60], 20, [(t, t + 20) for t in range(0, 180, 20)], [(180, 200)]),
        ([12, 5], 30, [(0, 10)], []),
        ([65], 0, [(0, 30), (30, 60)], []),
        ([40, 5], "all", [], [(0, 40)]),
    ],
)
def test_test_frames_come_from_the_last_shots_that_fill_a_clip(shots, test_frames, train, test):
    assert plan(shots, test_frames) == [train, test]


def test_the_stride_counts_across_cuts():
    assert plan([30] * 7, 0, stride=90)[0] == [(0, 30), (90, 120), (180, 210)]


@settings(derandomize=True, max_examples=200, deadline=None)
@given(st.lists(st.integers(1, 90), min_size=1, max_size=6), st.integers(1, 400))
def test_any_shots_with_room_for_two_clips_give_both_splits(shots, test_frames):
    train, test = plan(shots, test_frames)
    assert bool(train and test) == (sum(shot // FEWEST for shot in shots) >= 2)
    assert all(before[1] <= after[0] for before, after in pairwise(train + test))
    assert not any(start < cut < stop for start, stop in train + test for cut in accumulate(shots))
