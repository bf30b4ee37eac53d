"""Chooses the length of the training clips and the number of test frames for new footage."""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from itertools import chain
from math import ceil
from statistics import median_high

from pipeline import params
from pipeline.errors import BadFootage, InputError, format_names
from pipeline.preprocessing.clips import scene_cuts
from pipeline.preprocessing.clips.planning import FEWEST, describe_length, plan_clips
from pipeline.preprocessing.clips.sources import Footage
from pipeline.project.recipes import Budget

CLIP_FRAMES = (range(40, 19, -1), range(19, FEWEST - 1, -1))
"""Possible lengths of training clips. The shorter ones are for footage without room for a longer one."""

FEWEST_OF_SNIPPETS = 6
"""The frames of the shortest clip if all sequences are shorter than FEWEST, as in Vimeo-90K.
A training step needs two past frames and four others."""
TOLERATED_EXCESS = 1.25
"""The training frames may be this many times their limit, because clips are whole."""
AMPLE = 4
"""With this many times the frames of the budget, it does not matter how many a clip length leaves unused."""
STILL_FRAMES = 8
"""The length of the clip that a still becomes."""
SHORT = 5 * CLIP_FRAMES[0][-1]
"""Of footage with fewer frames, a fifth is for testing, even if test clips are then shorter than training clips."""


def choose_clips_and_test_frames(
    footage: Mapping[str, Footage], budget: Budget, shared: params.Clips, length: int | None = None
) -> tuple[params.Clips, int]:
    """Returns the length of clips and the number of test frames that leave most frames for training.

    Every sequence of a usual length has room for both, between its cuts.
    Much shorter ones may have none, and are then left out. `length`: that of the clips, if the user has chosen it.
    """
    best_alone = {
        name: fit
        for name, sequence in footage.items()
        if (fit := _best_length_and_test_frames({name: sequence}, [name], budget, shared, length))
    }
    if not best_alone and length:
        raise InputError(f"--clip-frames {length}: no sequence has room for such a clip and a test clip: choose fewer")
    if not best_alone:
        raise InputError("\n".join(_why_no_room(name, sequence) for name, sequence in footage.items()))
    median = median_high(footage[name].num_frames for name in best_alone)
    shortest_usual = SHORT if median >= SHORT else 0.75 * median
    usual = [name for name in best_alone if footage[name].num_frames >= shortest_usual]
    with_long_clips = [name for name in usual if best_alone[name][0].frames in CLIP_FRAMES[0]]
    if median >= SHORT and len(with_long_clips) > len(usual) / 2:  # the others have many cuts
        usual = with_long_clips
    longest = max(usual, key=lambda name: footage[name].num_frames)
    return _best_length_and_test_frames(footage, usual, budget, shared, length) or best_alone[longest]


def _why_no_room(name: str, footage: Footage) -> str:
    if footage.num_frames == 1 and not footage.numbers:
        return f"{name} is a single image: vid2vid learns from a video, or from its frames"
    return (
        f"{name}: has {describe_length(footage)}, "
        f"and no room for a training clip and a test clip of {FEWEST} frames, each without a cut"
    )


def _best_length_and_test_frames(
    footage: Mapping[str, Footage], usual: list[str], budget: Budget, shared: params.Clips, length: int | None
) -> tuple[params.Clips, int] | None:
    """Returns the settings of the clips and the test frames that leave most frames for training.

    Returns None if no choice suits all of the `usual` sequences.
    """
    num_frames = min(footage[name].num_frames for name in usual)
    is_short = num_frames < SHORT
    most = int(num_frames * budget.test_share)
    # Short footage chooses among all lengths at once. Other footage tries the longer ones first.
    rounds: Sequence[Iterable[int]] = [chain(*CLIP_FRAMES)] if is_short else CLIP_FRAMES
    for lengths in [[length]] if length else rounds:
        options: list[tuple[int, params.Clips, int]] = []  # the first is the number of training frames
        for frames in lengths:
            clips = shared.model_copy(update={"frames": frames, "stride": None})
            test_frames = max(FEWEST if is_short else frames, min(most, budget.test_frames // len(usual)))
            missing = max(0, *(_frames_to_last_whole_clip(footage[name], frames) - test_frames for name in usual))
            test_frames += missing if is_short else ceil(missing / frames) * frames
            if test_frames <= num_frames // 2:
                counts = [count_training_frames({name: footage[name]}, test_frames, clips) for name in usual]
                if all(counts):
                    options.append((_useful_frames(sum(counts), len(usual), budget, clips), clips, test_frames))
        if options:
            _, clips, test_frames = max(options, key=lambda option: option[0])
            return with_stride_for_limit(clips, footage, test_frames, budget.train_frames), test_frames
    return None


def choose_training_clips(
    footage: Mapping[str, Footage], budget: Budget, shared: params.Clips, length: int | None = None
) -> params.Clips:
    """Returns the settings of the clips for sequences that are all for training.

    Their length leaves out fewest sequences, and then fewest frames, unless it is given.
    """
    longest = [
        max(map(len, scene_cuts.shot_ranges(sequence.shots, sequence.num_frames))) for sequence in footage.values()
    ]
    are_snippets = all(sequence.num_frames < FEWEST for sequence in footage.values())
    fewest = FEWEST_OF_SNIPPETS if are_snippets else FEWEST
    if max(longest) < fewest:
        raise InputError(
            f"{format_names([*footage])}: no {fewest} frames follow each other without a cut, as a training clip needs"
        )
    lengths = CLIP_FRAMES[0] if median_high(longest) >= CLIP_FRAMES[0][-1] else CLIP_FRAMES[1]
    if are_snippets:
        lengths = range(max(longest), fewest - 1, -1)
    options = [
        shared.model_copy(update={"frames": frames, "stride": None}) for frames in ([length] if length else lengths)
    ]

    def merit(p: params.Clips) -> tuple[int, int]:
        num_sequences = sum(shot >= p.frames for shot in longest)
        return num_sequences, _useful_frames(count_training_frames(footage, 0, p), len(footage), budget, p)

    clips = max(options, key=merit)
    if are_snippets:  # each is one clip, so a stride would skip nothing
        return clips
    return with_stride_for_limit(clips, footage, 0, budget.train_frames)


def _useful_frames(count: int, num_sequences: int, budget: Budget, clips: params.Clips) -> int:
    """Ignores frames far beyond the budget, so that the longest clips win a tie. Each clip costs a search for cuts."""
    needed = max(budget.train_frames, num_sequences * CLIP_FRAMES[0][0])
    return min(count, AMPLE * needed) if clips.spread else count


def with_stride_for_limit(
    clips: params.Clips, footage: Mapping[str, Footage], test_frames: int, limit: int
) -> params.Clips:
    """Sets a stride that skips frames, if there are more than the limit. Each sequence still has a clip."""
    longest = max(sequence.num_frames for sequence in footage.values())
    allowed: float = limit
    while (count := count_training_frames(footage, test_frames, clips)) > allowed and (clips.stride or 0) < longest:
        clips = clips.model_copy(update={"stride": ceil((clips.stride or clips.frames) * count / limit)})
        allowed = TOLERATED_EXCESS * limit
    return clips


def count_training_frames(footage: Mapping[str, Footage], test_frames: int, clips: params.Clips) -> int:
    """Returns the number of frames in all training clips. Sequences without room for their clips have none."""
    total = 0
    for name, sequence in footage.items():
        with suppress(BadFootage):
            total += sum(
                len(frames) for split, frames in plan_clips(sequence, test_frames, clips, name) if split == "train"
            )
    return total


def _frames_to_last_whole_clip(footage: Footage, frames: int) -> int:
    """Returns how many frames at the end of the footage contain this many frames without a cut.

    Without any cuts, returns 0.
    """
    if not footage.shots:
        return 0
    shots = scene_cuts.shot_ranges(footage.shots, footage.num_frames)
    stop = max((shot.stop for shot in shots if len(shot) >= frames), default=0)
    return footage.num_frames - stop + frames
