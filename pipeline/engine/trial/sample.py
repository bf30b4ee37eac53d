"""Chooses the footage of a trial: the first frames of a few sequences. Only headers of the others are read."""

from collections import Counter
from collections.abc import Iterator
from dataclasses import replace

from pipeline import params
from pipeline.io import manifest
from pipeline.preprocessing.clips.clip_count import PlannedSequence
from pipeline.preprocessing.clips.sources import SourceSequence

GROWTH = (1, 4, 16)
"""A sample may have no usable clip, because of cuts, titles or frames without a person. Each attempt has this many
times the frames of the first."""


def samples(plans: list[PlannedSequence], entry: params.Entry) -> Iterator[list[SourceSequence]]:
    """Yields the sequences of each attempt. Later ones are longer, and take other sequences if there are any."""
    plans = [replace(plan, clips=plan.leading_clips or plan.clips) for plan in plans]
    for_training = sorted((plan for plan in plans if plan.clips_in_split("train")), key=_end_of_first_clip)
    window, test_frames = needed_test_frames(entry)
    for_testing = sorted(
        (plan for plan in plans if plan.clips_in_split("test")),
        key=lambda plan: (_longest_test_clip(plan) < window, not _labelled_frames(plan)),
    )
    images = [
        replace(plan.sequence, max_frames=1)
        for split in (manifest.TRAIN_IMAGE, manifest.TEST_IMAGE)
        for plan in [plan for plan in plans if plan.clips_in_split(split)][:1]
    ]
    # a validation holds one clip out
    num_training_clips = 2 if entry.train.validation.every else 1
    for attempt, growth in enumerate(GROWTH):
        train, test = Counter[str](), Counter[str]()
        missing_clips = num_training_clips * growth
        for plan in _rotated(for_training, attempt)[:num_training_clips]:
            if missing_clips > 0:
                num_clips = min(missing_clips, len(plan.clips_in_split("train")))
                train[plan.sequence.name] = _end_of_first_clip(plan)[1] + (num_clips - 1) * entry.clips.frames
                missing_clips -= num_clips
        for plan in _rotated(for_testing, attempt)[:2]:
            if test.total() < test_frames:
                test[plan.sequence.name] = min(test_frames * growth, _longest_test_clip(plan))
        chosen = (plan.sequence for plan in plans if plan.sequence.name in train or plan.sequence.name in test)
        yield [*(_first_frames(sequence, train[sequence.name], test[sequence.name]) for sequence in chosen), *images]


def needed_test_frames(entry: params.Entry) -> tuple[int, int]:
    """Returns the frames that a test clip needs for one window of each score, and those that a sample should have."""
    lengths = [metric.recorded.get("window", 1) for metric in entry.evaluate.asked_metrics()]
    windows = [(length, length) for length in lengths]  # with their strides
    if network := entry.evaluate.video_network:
        windows.append((network.window_frames, network.window_stride))
    given = entry.train.generator.past_frames  # they may be real ones, which are not scored
    one_window = given + max((length for length, _ in windows), default=1)
    two_windows = given + max((length + stride for length, stride in windows), default=1)
    return one_window, max(two_windows, entry.clips.frames)


def _labelled_frames(plan: PlannedSequence) -> list[int]:
    return list(plan.sequence.truth.get("label", ()))


def _end_of_first_clip(plan: PlannedSequence) -> tuple[bool, int]:
    """Returns whether no training clip has labels, and the end of the first one that has, or else of the first."""
    clips, labelled = plan.clips_in_split("train"), _labelled_frames(plan)
    with_labels = next((clip for clip in clips if any(t in clip for t in labelled)), None)
    return with_labels is None, (with_labels or clips[0]).stop


def _longest_test_clip(plan: PlannedSequence) -> int:
    return max(map(len, plan.clips_in_split("test")))


def _rotated(plans: list[PlannedSequence], steps: int) -> list[PlannedSequence]:
    first = steps % max(1, len(plans))
    return plans[first:] + plans[:first]


def _first_frames(sequence: SourceSequence, train: int, test: int) -> SourceSequence:
    """Returns a sequence that ends after this many frames for training, and then for testing."""
    skipped = sequence.parameters.get("frame_range", [0])[0]
    parameters = sequence.parameters | {"test_frames": test if train else "all"}
    return replace(sequence, parameters=parameters, max_frames=skipped + train + test)
