import pytest

from pipeline.preprocessing.clips.planning import plan_clips
from pipeline.preprocessing.clips.sources import Footage
from pipeline.project.raw_data import held_out_groups
from pipeline.project.raw_data.held_out_groups import GroupChoice
from pipeline.project.scored_footage import ScoredAmount
from tests.support.raw_videos import CLIPS


def planned(amount, lengths, num_groups):
    """Returns the number of scored videos, and the lengths of their clips."""
    count, each = amount.of_held_out(lengths, num_groups)
    p = CLIPS.model_copy(update={"frames": 40, "spread": True, "max_test_frames": each})
    plans = [plan_clips(Footage(iter(()), length, "25/1"), "all", p, "a") for length in lengths[:count]]
    return count, [len(clip) for plan in plans for _, clip in plan]


@pytest.mark.parametrize(
    ("lengths", "num_groups"), [([200] * 282, 100), ([90_000], 1), ([20] * 282, 10), ([30, 9000, 60, 400], 2)]
)
def test_fvd_gets_its_windows_from_all_groups(lengths, num_groups):
    count, clips = planned(ScoredAmount(None), lengths, num_groups)
    assert count >= num_groups and 256 <= sum((length - 1) // 16 for length in clips) <= 300


def test_a_limit_shortens_the_clips_before_it_drops_groups():
    assert planned(ScoredAmount(None, 2100), [200] * 282, 100) == (100, [17] * 100)
    assert planned(ScoredAmount(None, 950), [200] * 282, 100) == (55, [17] * 55)


@pytest.mark.parametrize("frames", [100, 1000, 20_000])
def test_a_number_of_frames_is_met(frames):
    assert sum(planned(ScoredAmount(frames), [5000] * 6, 3)[1]) == pytest.approx(frames, rel=0.03)


def test_a_short_video_does_not_limit_the_ends_of_long_ones():
    assert ScoredAmount(4900).at_unequal_ends([9000, 8000, 300], share=0.5) == (4900 - 150) // 2


def test_only_as_many_ends_are_scored_as_the_test_set_needs_and_allows():
    assert ScoredAmount(None).count_ends([40] * 600) == 141
    assert ScoredAmount(None).count_ends([49] * 100) == 100
    assert ScoredAmount(None, 2100).count_ends([49] * 100) == 42


def test_groups_are_held_out_regardless_of_their_size_but_within_a_fifth():
    sizes = {f"{n}/a.mp4": n for n in range(2000)}
    chosen = held_out_groups.choose(sizes, GroupChoice(), bool).test_groups
    assert len(chosen) == 100 and 40 <= sum(int(group) >= 1000 for group in chosen) <= 60
    sizes[f"{chosen[0]}/a.mp4"] = 10**6
    assert chosen[0] not in held_out_groups.choose(sizes, GroupChoice(), bool).test_groups
