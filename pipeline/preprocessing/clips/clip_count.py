"""Counts the clips that a sequence can have, without looking for its cuts."""

from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from pipeline import params
from pipeline.errors import InputError
from pipeline.io import video
from pipeline.io.images import read_size
from pipeline.preprocessing.clips import telecine, trimming
from pipeline.preprocessing.clips.planning import TEST_CLIP, clips_of_sequence
from pipeline.preprocessing.clips.sampled_search import frames_to_search
from pipeline.preprocessing.clips.sources import VIDEOS, Footage, SourceSequence, open_sequence
from pipeline.runtime.progress import track
from pipeline.vision.fitting import crop_box

MANY_SEQUENCES = 50
"""With more to open, a bar shows the progress."""


@dataclass(frozen=True)
class PlannedSequence:
    """A sequence with the clips that it has if it has no cuts."""

    sequence: SourceSequence
    num_frames: int
    clips: list[tuple[str, range]]
    """The split and the frames of each."""
    leading_clips: list[tuple[str, range]] | None = None
    """The same without `clips.spread`, for a trial, which reads only the start."""
    searched_frames: int | None = None
    """How many frames are searched for cuts. None = all."""

    def clips_in_split(self, *splits: str) -> list[range]:
        """Returns the frames of each clip of these splits."""
        return [frames for split, frames in self.clips if split in splits]


def plan_sequences(
    sequences: list[SourceSequence], root: Path, entry: params.Entry
) -> tuple[list[PlannedSequence], dict[str, InputError]]:
    """Returns the usable sequences, and why `clips` would refuse the others, by name. Opens one file of each."""
    usable, errors = [], {}
    for sequence in track(sequences, "counting frames" if len(sequences) > MANY_SEQUENCES else "", len(sequences)):
        try:
            usable.append(_plan_sequence(sequence, root, entry))
        except InputError as error:
            errors[sequence.name] = error
    return usable, errors


def _plan_sequence(sequence: SourceSequence, root: Path, entry: params.Entry) -> PlannedSequence:
    if sequence.problem:
        raise InputError(sequence.problem)
    if not entry.has_maps:  # its clips have no fixed length
        return PlannedSequence(sequence, 0, [])
    if not sequence.files:  # it is rendered
        num_frames, width, height = open_sequence(sequence, root).num_frames, 0, 0
    elif sequence.files[0].lower().endswith(VIDEOS):
        path = root / sequence.files[0]
        properties = video.properties(path, sequence.parameters["frames_per_second"], telecine.find_cadence(path))
        num_frames, width, height = properties.num_frames, properties.width, properties.height
    else:
        num_frames = entry.clips.frames if sequence.is_still else len(sequence.files)
        width, height = read_size(root / sequence.files[0])
    if sequence.files:
        crop_box(width, height, entry.clips.crop, sequence.name)
    footage = Footage(iter(()), num_frames, "", shots=tuple(sequence.parameters.get("shots", ())))
    footage = trimming.keep_frame_range(footage, sequence.parameters.get("frame_range"))
    clips = clips_of_sequence(sequence, footage, entry.clips)
    if not entry.clips.spread:
        return PlannedSequence(sequence, num_frames, clips)
    leading = clips_of_sequence(sequence, footage, entry.clips.model_copy(update={"spread": False}))
    return PlannedSequence(sequence, num_frames, clips, leading, frames_to_search(clips, num_frames, entry.clips))


def most_clips(sequence: SourceSequence, root: Path, p: params.Clips, *, look: bool = True) -> dict[str, int]:
    """Returns an upper limit of what `plan_clips` gives for each split, wherever the cuts are.

    Without `look`, and for edits, no file is opened: each split that may have clips gets one.
    """
    if not sequence.is_video:
        return {sequence.parameters["image_split"]: 1}
    test_frames = sequence.parameters.get("test_frames")
    if not look or test_frames is None or sequence.is_still:
        return {"train": int(test_frames != "all"), "test": int(test_frames != 0)}
    frames = _num_frames(sequence, root)
    if test_frames == "end":  # the cuts decide how many frames each split gets
        return max_clips_per_split(frames, frames, p, may_have_cuts=True)
    test = frames if test_frames == "all" else min(test_frames, frames)
    return max_clips_per_split(frames - test, test, p, may_have_cuts=bool(sequence.files))


def max_clips_per_split(train: int, test: int, p: params.Clips, *, may_have_cuts: bool) -> dict[str, int]:
    """Returns the most clips that each split can have. `train` and `test` are their numbers of frames."""
    ends = train // (p.frames + 1) if p.keep_rest else 0  # each shot that is longer than a clip can have one more
    shortest = min(p.frames, TEST_CLIP) if p.spread else p.frames
    shots = max(1, min(test, p.max_test_frames or test) // shortest) if may_have_cuts or p.spread else 1
    return {"train": train // p.frames + ends, "test": shots if test else 0}


def _num_frames(sequence: SourceSequence, root: Path) -> int:
    """Returns the length of a sequence, or 0 if it cannot be read."""
    with suppress(InputError):
        if not sequence.files:
            return open_sequence(sequence, root).num_frames
        if len(sequence.files) == 1 and sequence.files[0].lower().endswith(VIDEOS):
            return video.properties(root / sequence.files[0], sequence.parameters["frames_per_second"]).num_frames
        return len(sequence.files)
    return 0
