"""Sizes the test set of a new dataset: for FVD on GPUs, or as --test-frames says."""

from bisect import bisect_left
from collections.abc import Sequence
from dataclasses import dataclass
from math import ceil, inf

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


def count_windows(num_frames: int, given: int = 1) -> int:
    """Returns FVD's windows in a clip. Test sets are planned for a given frame, so that they suit all methods."""
    return max(0, num_frames - given) // WINDOW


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

    def of_held_out(self, lengths: Sequence[int], num_groups: int) -> tuple[int, int]:
        """Returns how many of the held-out videos are scored, and the most frames of each.

        In `lengths`, the groups take turns. The test set first gains groups, then clips of the full length, then
        videos, and only then several clips of a video. It grows until it suffices, or would exceed its limit.
        """
        step_within_clip, step = (1, 1) if self.frames else (WINDOW, TEST_CLIP)
        sizes = [
            *((count, WINDOW + 1) for count in range(1, num_groups)),
            *((num_groups, each) for each in range(WINDOW + 1, TEST_CLIP, step_within_clip)),
            *((count, TEST_CLIP) for count in range(num_groups, len(lengths) + 1)),
            *((len(lengths), each) for each in range(TEST_CLIP + step, max(lengths) + step, step)),
        ]

        def frames(size: tuple[int, int]) -> int:
            count, each = size
            return sum(min(length, each) for length in lengths[:count])

        def suffices(size: tuple[int, int]) -> bool:
            if self.frames:
                return frames(size) >= self.frames
            count, each = size
            of_clips = max(1, each // TEST_CLIP) * count_windows(min(each, TEST_CLIP))
            return sum(min(count_windows(length), of_clips) for length in lengths[:count]) >= PLANNED_WINDOWS

        largest = bisect_left(sizes, True, key=lambda size: frames(size) > self.max_frames) - 1
        return sizes[min(bisect_left(sizes, True, key=suffices), max(0, largest))]
