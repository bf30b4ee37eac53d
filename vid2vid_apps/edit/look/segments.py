"""Divides a shot into segments: the frames from one keyframe to the next, or between a keyframe and a cut.

The look of each segment is computed alone. This file also finds the frames that need a further keyframe most.
"""

from collections.abc import Collection, Iterator
from dataclasses import dataclass
from itertools import pairwise

import numpy as np


@dataclass(frozen=True)
class ShotSegment:
    frames: range
    first_keyframe: int | None
    """Its first frame, if that is a keyframe."""
    next_keyframe: int | None
    """The frame after its last one, if that is a keyframe of the same shot."""

    @property
    def keyframes(self) -> list[int]:
        return [t for t in (self.first_keyframe, self.next_keyframe) if t is not None]


def split_into_segments(shot: range, keyframes: Collection[int]) -> Iterator[ShotSegment]:
    """Yields the segments of a shot. `keyframes` are frames, and may also be those of other shots."""
    own = {t for t in keyframes if t in shot}
    for start, stop in pairwise(sorted({shot.start, *own, shot.stop})):
        yield ShotSegment(range(start, stop), start if start in own else None, stop if stop in own else None)


def worst_covered_frames(coverage: dict[int, float], keyframes: Collection[int], number: int) -> list[int]:
    """Returns the frames that need a keyframe most, the worst first. Each is expected to cover the frames around it.

    need = (1 - coverage) * sqrt(distance to the nearest keyframe / usual distance between keyframes), with a square
    root of at most 1.
    """
    frames, values = np.array([*coverage]), np.array([*coverage.values()])
    taken = [*keyframes]
    usual_distance = max(2.0, len(frames) / (len(keyframes) + 1))
    for _ in range(min(number, len(coverage.keys() - {*keyframes}))):
        distance = np.abs(frames[:, None] - taken).min(axis=1)
        need = (1.001 - values) * np.minimum(distance / usual_distance, 1) ** 0.5
        furthest_first = 1e-9 * distance  # decides between equal needs
        taken.append(int(frames[(need + furthest_first).argmax()]))
    return taken[len(keyframes) :]
