"""Decides which frames of a sequence become training clips, and which become test clips."""

from collections.abc import Set
from itertools import groupby, pairwise
from math import ceil
from random import Random

from pipeline import params
from pipeline.errors import BadFootage
from pipeline.preprocessing.clips.repeats import FROZEN_FRAMES
from pipeline.preprocessing.clips.sources import Footage, SourceSequence
from pipeline.preprocessing.clips.sources.sequence_parameters import TestFrames

Planned = list[tuple[str, range]]
"""The split and the frames of each clip."""

FEWEST = 10
"""The frames of the shortest clip that the recipes of `vid2vid new` can train on."""
TEST_CLIP = 49
"""The least length of spread test clips, if a video has several: a reference frame and three windows of FVD.
Video diffusion models generate 4n + 1 frames, too."""
END_SHARE, MAX_END = 0.2, 150
"""Without `source.test_frames`, this share of a sequence is for testing, up to this many frames."""


def clips_of_sequence(sequence: SourceSequence, footage: Footage, p: params.Clips) -> Planned:
    """Returns the split and frames of each clip. A single labelled image is a clip of one frame."""
    if not sequence.is_video:
        return [(sequence.parameters["image_split"], range(1))]
    if footage.planned:
        return footage.planned
    if sequence.max_frames:  # a trial reads only the start
        p = p.model_copy(update={"spread": False})
    if sequence.max_frames and p.fit_to_shots and not footage.shots:  # a trial has chosen the length of each split
        p = p.model_copy(update={"fit_to_shots": False, "skip_short": True})
    labelled = sequence.truth.get("label", {}).keys()
    return plan_clips(footage, sequence.parameters["test_frames"], p, sequence.name, labelled=labelled)


def plan_clips(
    footage: Footage, test_frames: TestFrames, p: params.Clips, name: str, *, labelled: Set[int] = frozenset()
) -> Planned:
    """Returns the split and frames of each clip. A shot is the part between two cuts, and clips never cross a cut.

    Training clips have `clip_length` frames. Each test clip is a whole shot, up to `clips.max_test_frames`.
    If the video has several shots, those shorter than a training clip are not used.
    `labelled`: the frames that have labels, which `clips.spread` prefers.
    """
    may_be_empty = p.skip_short or p.fit_to_shots
    test_frames = test_frames if test_frames == "all" else count_test_frames(footage, test_frames, p)
    if test_frames != "all" and test_frames > footage.num_frames and not may_be_empty:
        most = max(0, footage.num_frames - p.frames)  # leaves room for a training clip
        advice = f": set it to {most} or less" if most else ""
        raise BadFootage(f"{name}: has {footage.num_frames} frames, but source.test_frames is {test_frames}{advice}")
    shots, length = shots_by_split(footage, test_frames, p), clip_length(footage, test_frames, p)
    random = Random(name)  # nothing else, so that an added video moves no clip
    if p.spread and p.stride:
        count = ceil(sum(map(len, shots["train"])) // length * p.frames / p.stride)  # as if there were no cuts
        train = _draw(_tile(shots["train"], length, random), count, footage, labelled, random)
    else:
        train = _training_clips(shots["train"], length, p)
    test = [shot for shot in shots["test"] if len(shot) >= length or not footage.shots]
    for split, clips in {"train": train, "test": test}.items():
        if shots[split] and not clips and not may_be_empty:
            longest = max(map(len, shots[split]))
            if split == "train" and test_frames and test_frames != "all" and not footage.shots:
                advice = "use a longer video, or lower source.test_frames"
                raise BadFootage(f"{why_no_room(name, footage, p.frames, test_frames)}: {advice}")
            problem = f"the longest shot for the split {split} has {longest} frames, but clips.frames is {p.frames}"
            advice = f": set it to {longest} or less" if longest > 1 else ""
            raise BadFootage(f"{name}: {problem}{advice}")
    if p.spread and test_frames == "all":
        test = _spread_test_clips(test, p.max_test_frames, footage, labelled, random)
    else:
        test = limit_total_frames(test, p, length)
    return [*(("train", frames) for frames in train), *(("test", frames) for frames in test)]


def count_test_frames(footage: Footage, test_frames: TestFrames, p: params.Clips) -> int:
    """Returns them as a number. "end" gets at least a clip between two cuts, or else what one training clip leaves."""
    if test_frames != "end":
        return footage.num_frames if test_frames == "all" else test_frames
    wanted = min(ceil(END_SHARE * footage.num_frames), MAX_END)
    in_shots = footage.num_frames - _first_test_frame(footage, wanted, clip_length(footage, wanted, p))
    rest = footage.num_frames - p.frames
    return in_shots or (rest if rest >= FEWEST and not footage.shots else 0)


def why_no_room(name: str, footage: Footage, clip_frames: int, test_frames: int) -> str:
    room = f"{clip_frames} frames"
    if test_frames:
        room = f"a training clip of {clip_frames} frames and {test_frames} test frames"
    if footage.shots:
        room += " between its cuts"
    return f"{name}: has {describe_length(footage)}, and no room for {room}"


def describe_length(footage: Footage) -> str:
    """Returns the number of frames for a message. The file may have more."""
    return f"{footage.num_frames} frames" + (" (empty frames and fades do not count)" if footage.numbers else "")


def clip_length(footage: Footage, test_frames: TestFrames, p: params.Clips) -> int:
    """Returns `clips.frames`, or less if `clips.fit_to_shots` finds the shots too short for it.

    It is then the longest length that gives each split a clip, and keeps half of the frames that FEWEST would keep.
    """
    if not p.fit_to_shots or p.frames <= FEWEST:
        return p.frames
    shots = [len(shot) for shot in _shots_in_range(footage, range(footage.num_frames))]
    needed_clips = 1 if test_frames in (0, "all") else 2
    needed_frames = sum(shot // FEWEST for shot in shots) * FEWEST / 2
    for length in range(p.frames, FEWEST, -1):
        num_clips = sum(shot // length for shot in shots)
        if num_clips >= needed_clips and num_clips * length >= needed_frames:
            return length
    return FEWEST


def _training_clips(shots: list[range], length: int, p: params.Clips) -> list[range]:
    stride = p.stride or p.frames
    step = length if p.fit_to_shots else stride
    clips = [range(t, t + length) for shot in shots for t in range(shot.start, shot.stop - length + 1, step)]
    if p.fit_to_shots:  # apply the stride across cuts, so that short shots do not exceed the budget
        clips = [clip for number, clip in enumerate(clips) if number * p.frames % stride < p.frames]
    if p.keep_rest:
        ends = [shot[-length:] for shot in shots if len(shot) > length]
        clips = sorted({*clips, *ends}, key=lambda clip: clip.start)
    return clips


def _spread_test_clips(
    shots: list[range], limit: int | None, footage: Footage, labelled: Set[int], random: Random
) -> list[range]:
    """Draws up to `limit` frames, in equal clips of about TEST_CLIP frames. Shorter shots make up for missing ones."""
    if not limit or sum(map(len, shots)) <= limit:
        return shots
    num_clips = max(1, limit // TEST_CLIP)
    length = min(limit // num_clips, max(map(len, shots)))
    clips = _draw(_tile(shots, length, random), limit // length, footage, labelled, random)
    short = [shot for shot in shots if len(shot) < length]
    num_missing = (limit - length * len(clips)) // max(map(len, short), default=length)
    clips += _draw(short, num_missing, footage, labelled, random)
    return sorted(clips, key=lambda clip: clip.start)


def _tile(shots: list[range], length: int, random: Random) -> list[range]:
    """Fills the shots with clips. The spare frames of a shot are divided at random between its start and its end."""
    tiles: list[range] = []
    for shot in shots:
        first = shot.start + int(random.random() * (len(shot) % length + 1))
        tiles += (range(t, t + length) for t in range(first, shot.stop - length + 1, length))
    return tiles


def _draw(clips: list[range], count: int, footage: Footage, labelled: Set[int], random: Random) -> list[range]:
    """Returns a stratified sample of the clips. Those with labels are preferred, and then those with nothing frozen."""
    numbers = footage.numbers or range(footage.num_frames)

    def rank(clip: range) -> tuple[bool, bool]:
        frames = numbers[clip.start : clip.stop] if labelled or footage.frozen else ()
        return labelled.isdisjoint(frames), len(footage.frozen.intersection(frames)) >= FROZEN_FRAMES

    drawn: list[range] = []
    for _, of_rank in groupby(sorted(clips, key=rank), rank):
        candidates = list(of_rank)
        strata = min(count - len(drawn), len(candidates))
        for n in range(strata):
            stratum = candidates[n * len(candidates) // strata : (n + 1) * len(candidates) // strata]
            drawn.append(stratum[int(random.random() * len(stratum))])  # `choice` may change between Python versions
    return sorted(drawn, key=lambda clip: clip.start)


def limit_total_frames(shots: list[range], p: params.Clips, shortest: int) -> list[range]:
    """Returns the shots, cut off after `clips.max_test_frames`. Stops when fewer than `shortest` frames remain."""
    if not p.max_test_frames:
        return shots
    count = max(p.max_test_frames, p.frames)
    kept = []
    for shot in shots:
        if count >= shortest:
            kept.append(shot[:count])
        count -= len(shot)
    return kept


def shots_by_split(footage: Footage, test_frames: TestFrames, p: params.Clips) -> dict[str, list[range]]:
    count = count_test_frames(footage, test_frames, p)
    if p.fit_to_shots and test_frames != "all":
        first_test = _first_test_frame(footage, count, clip_length(footage, count, p))
    else:
        first_test = max(0, footage.num_frames - count)
    return {
        "train": _shots_in_range(footage, range(first_test)),
        "test": _shots_in_range(footage, range(first_test, footage.num_frames)),
    }


def _first_test_frame(footage: Footage, test_frames: int, length: int) -> int:
    """Counts the test frames from the end, in shots of at least `length` frames. Half of those stay for training."""
    usable = [shot for shot in _shots_in_range(footage, range(footage.num_frames)) if len(shot) >= length]
    first = footage.num_frames
    if not test_frames or sum(len(shot) // length for shot in usable) < 2:
        return first
    missing = max(length, min(test_frames, sum(map(len, usable)) // 2))
    for shot in reversed(usable):
        earliest = shot.start + length if shot is usable[0] else shot.start  # the first clip is for training
        start = max(earliest, shot.stop - missing)
        if shot.stop - start < length:
            break
        first, missing = start, missing - (shot.stop - start)
    return first


def _shots_in_range(footage: Footage, frames: range) -> list[range]:
    """Returns the shots within a range of frames."""
    starts = [frames.start, *(t for t in footage.shots if frames.start < t < frames.stop), frames.stop]
    return [range(start, stop) for start, stop in pairwise(starts) if start < stop]
