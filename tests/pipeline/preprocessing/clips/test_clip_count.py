from collections import Counter
from contextlib import suppress

from hypothesis import given, settings
from hypothesis import strategies as st

from pipeline import params
from pipeline.errors import BadFootage
from pipeline.preprocessing.clips.clip_count import max_clips_per_split
from pipeline.preprocessing.clips.planning import plan_clips
from pipeline.preprocessing.clips.sources import Footage


def clips(**values):
    return params.Clips(**{"width": 16, "height": 16, "crop": None, "stride": None, **values})


@settings(derandomize=True, max_examples=100, deadline=None)
@given(
    train=st.integers(0, 60),
    test=st.integers(0, 30),
    cuts=st.sets(st.integers(1, 89), max_size=8),
    p=st.builds(clips, frames=st.integers(2, 9), stride=st.none() | st.integers(9, 12), keep_rest=st.booleans()),
)
def test_no_cuts_give_more_clips_than_the_limit(train, test, cuts, p):
    with suppress(BadFootage):
        planned = plan_clips(Footage(iter(()), train + test, "1/1", shots=tuple(sorted(cuts))), test, p, "a")
        assert Counter(split for split, _ in planned) <= Counter(
            max_clips_per_split(train, test, p, may_have_cuts=True)
        )


def test_the_limit_is_exact_for_a_snippet_of_cityscapes():
    assert max_clips_per_split(30, 0, clips(frames=30), may_have_cuts=True) == {"train": 1, "test": 0}
    assert max_clips_per_split(0, 30, clips(frames=30), may_have_cuts=True) == {"train": 0, "test": 1}
