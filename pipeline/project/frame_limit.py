"""Limits the training frames of a new dataset. Long videos get a stride, and of very many, only some are used."""

from collections.abc import Mapping

from pipeline import params
from pipeline.params.phases import RefinerPhase
from pipeline.preprocessing.clips import groups
from pipeline.preprocessing.clips.sources import SourceSequence
from pipeline.project.clip_length import CLIP_FRAMES, TOLERATED_EXCESS


def frames_read(train: params.Train, clip_frames: int = CLIP_FRAMES[0][0]) -> int:
    """Returns the most different frames that training can read: the sum of steps * batch_size * window_frames."""
    phases = train.phases()
    counts = [
        (phase.steps * phase.batch_size * phase.window_frames, isinstance(phase, RefinerPhase)) for phase in phases
    ]
    of_refiner = sum(count for count, is_refiner in counts if is_refiner)
    if train.refiner and train.refiner.generates_base_frames and train.refiner.max_base_clips:
        of_refiner = min(of_refiner, train.refiner.max_base_clips * clip_frames)
    return of_refiner + sum(count for count, is_refiner in counts if not is_refiner)


def surplus_sequences(
    frames: Mapping[str, int], sequences: Mapping[str, SourceSequence], pattern: str | None, limit: int
) -> list[str]:
    """Returns the sequences to leave out if their training `frames` exceed the limit. The groups take turns."""
    if sum(frames.values()) <= TOLERATED_EXCESS * limit:
        return []
    name_of: dict[str, str] = {sequences[name].listed_as: name for name in frames}
    members = groups.by_group(name_of, pattern or groups.default_pattern(name_of))
    names = [name_of[path] for path in groups.take_turns(members)]
    names.sort(key=lambda name: not sequences[name].truth.get("label"))  # labels are scarce
    total = 0
    for number, name in enumerate(names):
        if total >= limit:
            return names[number:]
        total += frames[name]
    return []
