"""Searches only the surroundings of the clips for cuts and fades, where little of a video is used.

The clips are planned as if the video were one shot. A clip that meets a cut, a fade or a frozen part is then moved,
at most halfway to its neighbours. So the clips are independent, and workers can share a video.
"""

import json
from bisect import bisect, bisect_left
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from itertools import chain, pairwise
from pathlib import Path

import numpy as np

from pipeline import params
from pipeline.context import InParts
from pipeline.preprocessing.clips import trimming
from pipeline.preprocessing.clips.parts import PART_FRAMES
from pipeline.preprocessing.clips.planning import Planned, count_test_frames, limit_total_frames, plan_clips
from pipeline.preprocessing.clips.shots import ShotSearch
from pipeline.preprocessing.clips.sources import Footage, SourceSequence
from pipeline.preprocessing.clips.transitions import CONTEXT
from pipeline.runtime.frame_lists import consecutive_ranges
from pipeline.runtime.progress import track

MAX_SEARCHED = 0.6
"""If the clips and their surroundings exceed this share of a video, it is searched whole. Seeks and moved clips would
cost the rest."""
MIN_PLACED = 0.5
"""If a smaller share of the clips finds a place, the video is searched whole. Its shots may need shorter clips."""
NEAR_ATTEMPTS = 3
"""After this many moves of a clip, their distance doubles each time, so that long credits cost few searches."""
CLIPS_PER_PART = 6
FILE = "clips.json"


def frames_to_search(planned: Planned, num_frames: int, p: params.Clips) -> int:
    """Returns about how many frames of a video are searched, if it allows exact seeking."""
    surroundings = sum(len(clip) + 2 * CONTEXT for _, clip in planned)
    is_sampled = p.spread and p.fit_to_shots and 0 < surroundings <= MAX_SEARCHED * num_frames
    return surroundings if is_sampled else num_frames


def find_clips(
    footage: Footage, sequence: SourceSequence, search: ShotSearch, *, p: params.Clips, in_parts: InParts | None
) -> Footage | None:
    """Returns footage that has only the frames of its `planned` clips, or None if it must be searched whole."""
    test_frames, numbers = sequence.parameters["test_frames"], footage.numbers or range(footage.num_frames)
    split = "test" if test_frames == "all" else "train"
    test, before_test = list[range](), footage
    if test_frames != "all" and test_frames:
        count = count_test_frames(footage, test_frames, p)
        second_half = _VideoPart(search, numbers[len(numbers) // 2 :], p)
        test = _run_parts("placing test clips", [partial(second_half.last_shots, count)], in_parts)
        if not test:
            return None
        before_test = replace(footage, num_frames=bisect_left(numbers, test[0].start))
        test = limit_total_frames(test, p, p.frames)
    wanted = [clip for _, clip in plan_clips(before_test, "all" if split == "test" else 0, p, sequence.name)]
    requests = [*_requests(wanted, numbers[: before_test.num_frames], search, p)]
    calls = [partial(_place_all, requests[n : n + CLIPS_PER_PART]) for n in range(0, len(requests), CLIPS_PER_PART)]
    results = _run_parts("placing clips", calls, in_parts)
    placed = [clip for clip in results if clip]
    if not placed or len(placed) < MIN_PLACED * len(wanted):
        return None
    unplaced = [(split, clip) for (_, clip), result in zip(requests, results, strict=True) if not result]
    clips = [*((split, clip) for clip in placed), *(("test", clip) for clip in test)]
    return replace(_keep_only(footage, clips), unplaced=unplaced)


def _requests(
    wanted: list[range], numbers: Sequence[int], search: ShotSearch, p: params.Clips
) -> Iterator[tuple[_VideoPart, range]]:
    """Yields each clip with the part in which it may move. `numbers` converts frames to those of the file."""
    borders = [0, *((one.stop + other.start) // 2 for one, other in pairwise(wanted)), len(numbers)]
    for clip, (start, stop) in zip(wanted, pairwise(borders), strict=False):
        first = numbers[clip.start]
        yield _VideoPart(search, numbers[start:stop], p), range(first, first + len(clip))


def _keep_only(footage: Footage, clips: Planned) -> Footage:
    """Drops all frames but those of the clips. `clips` counts the frames of the file, and `planned` those that stay."""
    used = [t for _, clip in clips for t in clip]
    planned = [(split, range(bisect_left(used, clip.start), bisect(used, clip[-1]))) for split, clip in clips]
    sampled = trimming.keep_frames(footage, np.isin(footage.numbers or range(footage.num_frames), used))
    return replace(sampled, planned=planned, pictures=partial(sampled.pictures_at, range(len(used))))


class _VideoPart:
    """A part of a video, and its shots as far as they are known. Frames have their numbers in the whole video."""

    def __init__(self, search: ShotSearch, numbers: Sequence[int], p: params.Clips) -> None:
        self._search, self._p = search, p
        self._shots = consecutive_ranges(numbers)

    def place(self, start: int, length: int) -> range | None:
        """Returns a clip within one shot, as near to `start` as possible, or None if none is found."""
        attempts = 0
        min_distance = 0
        while starts := [*self._possible_starts(start, length, min_distance)]:
            first = min(starts, key=lambda t: abs(t - start))
            clip = range(first, first + length)
            self._search_around(clip)
            if any(clip[0] in shot and clip[-1] in shot for shot in self._shots):
                return clip
            attempts += 1
            if attempts > NEAR_ATTEMPTS:
                min_distance = 2 * abs(first - start)
        return None

    def last_shots(self, count: int) -> list[range]:
        """Returns about the last `count` frames of the shots that fill a clip."""
        start, end = self._shots[0].start, self._shots[-1].stop
        searched_from = end
        while (last := self._last_frames(count)) and last[0].start < searched_from:
            step = min(end - searched_from, PART_FRAMES)  # in long credits, short steps would mostly decode context
            first = max(start, min(last[0].start, searched_from - step))
            self._search_around(range(first, searched_from))
            searched_from = first
        return last

    def _last_frames(self, count: int) -> list[range]:
        last: list[range] = []
        missing = max(count, self._p.frames)
        for shot in reversed(self._shots):
            if min(len(shot), missing) >= self._p.frames:
                last.insert(0, shot[-missing:])
                missing -= len(last[0])
        return last

    def _possible_starts(self, wanted: int, length: int, min_distance: int) -> Iterator[int]:
        for shot in (shot for shot in self._shots if len(shot) >= length):
            for t in (wanted - min_distance, wanted + min_distance):
                start = min(max(t, shot.start), shot.stop - length)
                if abs(start - wanted) >= min_distance:
                    yield start

    def _search_around(self, frames: range) -> None:
        for gap in self._search.gaps_around(frames, max_repeated=self._p.max_repeated):
            before = (range(shot.start, min(shot.stop, gap.start)) for shot in self._shots)
            after = (range(max(shot.start, gap.stop), shot.stop) for shot in self._shots)
            self._shots = [shot for shot in chain(before, after) if shot]


def _place_all(requests: list[tuple[_VideoPart, range]]) -> list[range]:
    """Returns the frames of each clip. They are empty if it has found no place."""
    return [part.place(clip.start, len(clip)) or range(0) for part, clip in requests]


def _run_parts(title: str, calls: Sequence[Callable[[], list[range]]], in_parts: InParts | None) -> list[range]:
    if not in_parts:
        return [clip for call in track(calls, title, len(calls)) for clip in call()]
    folders = in_parts(title, [partial(_save, call) for call in calls])
    return [range(*ends) for folder in folders for ends in json.loads((folder / FILE).read_text())]


def _save(call: Callable[[], list[range]], out: Path) -> None:
    (out / FILE).write_text(json.dumps([(clip.start, clip.stop) for clip in call()]))
