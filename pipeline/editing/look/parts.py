"""Parts of a shot: the frames from one key to the next, or between a key and a cut. The look of each part can be computed alone."""

from collections.abc import Collection, Iterator
from dataclasses import dataclass
from itertools import pairwise

import numpy as np


@dataclass(frozen=True)
class Part:
    frames: range
    first_key: int | None
    """Its first frame, if that is a key."""
    next_key: int | None
    """The frame after its last one, if that is a key of the same shot."""

    @property
    def keys(self) -> list[int]:
        return [t for t in (self.first_key, self.next_key) if t is not None]


def parts_of(shot: range, keys: Collection[int]) -> Iterator[Part]:
    """`keys` are frames, and may also be those of other shots."""
    own = {t for t in keys if t in shot}
    for start, stop in pairwise(sorted({shot.start, *own, shot.stop})):
        yield Part(range(start, stop), start if start in own else None, stop if stop in own else None)


def worst_covered(coverage: dict[int, float], keys: Collection[int], number: int) -> list[int]:
    """Returns the frames that need a key most, the worst first. Each is expected to cover the frames around it.

    need = (1 - coverage) * sqrt(distance to the nearest key / usual distance between keys), with a square root of at most 1.
    """
    frames, values = np.array([*coverage]), np.array([*coverage.values()])
    taken = [*keys]
    usual_distance = max(2.0, len(frames) / (len(keys) + 1))
    for _ in range(min(number, len(coverage.keys() - {*keys}))):
        distance = np.abs(frames[:, None] - taken).min(axis=1)
        need = (1.001 - values) * np.minimum(distance / usual_distance, 1) ** 0.5
        furthest_first = 1e-9 * distance  # decides between equal needs
        taken.append(int(frames[(need + furthest_first).argmax()]))
    return taken[len(keys) :]
