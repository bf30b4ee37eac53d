"""Sizes the test set of a new dataset: for FVD on GPUs, or as --test-frames says."""

from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import accumulate
from math import ceil, inf
from typing import NamedTuple

from pipeline.params.metrics import BY_KEY
from pipeline.preprocessing.clips.planning import TEST_CLIP

WINDOW: int = BY_KEY["fvd"].recorded["window"]
NEEDED_WINDOWS = BY_KEY["fvd"].enough
PLANNED_WINDOWS = ceil(1.1 * NEEDED_WINDOWS)
"""Cuts and filters drop some clips later."""
FRAMES_FOR_FVD = 100 * TEST_CLIP
"""A value of --test-frames that gives enough windows."""
MAX_BYTES = 10e9
MAX_SHARE = 0.2
"""The limits of a test set for FVD: its disk space with the generated videos, and its share of the footage."""
SPARE_ENDS = 1.25
"""All videos are tested if they exceed the needed number by at most this factor."""


def count_windows(num_frames: int, given: int = 1) -> int:
    """Returns FVD's windows in a clip. Test sets are planned for a given frame, so that they suit all methods."""
    return max(0, num_frames - given) // WINDOW


class _Size(NamedTuple):
    """A test set of the first held-out videos."""

    videos: int
    frames_each: int

    def total_frames(self, lengths: Sequence[int]) -> int:
        return sum(min(length, self.frames_each) for length in lengths[: self.videos])


@dataclass(frozen=True)
class ScoredAmount:
    frames: int | None
    """The value of --test-frames. None = as many as FVD needs."""
    max_frames: float = inf

    def at_ends(self, num_videos: int) -> int:
        """Returns the test frames of all videos together, if the end of each is for testing."""
        for_fvd = num_videos * (ceil(PLANNED_WINDOWS / num_videos) * WINDOW + 1)
        return int(min(self.frames or for_fvd, self.max_frames))

    def at_unequal_ends(self, lengths: Sequence[int], share: float) -> int:
        """Returns `source.test_frames` for `clips.fit_to_shots`, with which a short video gives at most half."""
        total = min(self.at_ends(len(lengths)), share * sum(lengths))
        choices = range(1, max(lengths) // 2 + 1)
        return bisect_left(choices, True, key=lambda each: sum(min(each, length // 2) for length in lengths) > total)

    def count_ends(self, lengths: Sequence[int]) -> int:
        """Returns how many videos are tested, if test frames come from their ends. `lengths`: those of the ends."""
        frames, windows = [*accumulate(lengths)], [*accumulate(map(count_windows, lengths))]
        needed = 1 + (bisect_left(frames, self.frames) if self.frames else bisect_left(windows, PLANNED_WINDOWS))
        if len(lengths) <= SPARE_ENDS * needed:
            needed = len(lengths)
        return max(1, min(needed, bisect_right(frames, self.max_frames)))

    def of_held_out(self, lengths: Sequence[int], num_groups: int) -> tuple[int, int]:
        """Returns how many of the held-out videos are scored, and the most frames of each.

        In `lengths`, the groups take turns. The test set grows until it suffices, or would exceed its limit.
        """
        sizes = [*self._growing_sizes(lengths, num_groups)]
        first_enough = bisect_left(sizes, True, key=lambda size: self._suffices(size, lengths))
        last_allowed = bisect_right(sizes, self.max_frames, key=lambda size: size.total_frames(lengths)) - 1
        return sizes[min(first_enough, max(0, last_allowed))]

    def _growing_sizes(self, lengths: Sequence[int], num_groups: int) -> Iterator[_Size]:
        """Adds groups, then frames up to a full clip, then videos, and only then further clips of each video."""
        step_within_clip, step = (1, 1) if self.frames else (WINDOW, TEST_CLIP)
        for videos in range(1, num_groups):
            yield _Size(videos, WINDOW + 1)
        for frames in range(WINDOW + 1, TEST_CLIP, step_within_clip):
            yield _Size(num_groups, frames)
        for videos in range(num_groups, len(lengths) + 1):
            yield _Size(videos, TEST_CLIP)
        for frames in range(TEST_CLIP + step, max(lengths) + step, step):
            yield _Size(len(lengths), frames)

    def _suffices(self, size: _Size, lengths: Sequence[int]) -> bool:
        if self.frames:
            return size.total_frames(lengths) >= self.frames
        num_clips = max(1, size.frames_each // TEST_CLIP)
        most_windows = num_clips * count_windows(min(size.frames_each, TEST_CLIP))
        return sum(min(count_windows(length), most_windows) for length in lengths[: size.videos]) >= PLANNED_WINDOWS
