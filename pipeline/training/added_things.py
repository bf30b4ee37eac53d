"""Copy-paste augmentation: cars and people of other frames stand at random places, as after a click in `vid2vid play`.

Without it, a model learns a car only together with the place where it has seen one.
"""

from dataclasses import dataclass

import numpy as np
from jaxtyping import Bool

LEAST_PIXELS = 40

HIGHEST_ID = 2**15 - 1
"""Added things count down from this instance id, so that they differ from those of the clip."""


@dataclass(frozen=True)
class AddedThing:
    pixels: Bool[np.ndarray, "h w"]
    values: dict[str, np.ndarray | int]
    """What these pixels get, by the name of the array."""


def random_thing(random: np.random.Generator, frame: dict[str, np.ndarray], number: int) -> AddedThing | None:
    """Moves a thing of `frame` (`rgb` and maps) to a random place. Prefers large ones. Returns None if there is none.

    Like `vid2vid play`, it leaves out things that touch the left, right or lower border.
    """
    instance = frame["instance"]
    area = np.bincount(instance.ravel())
    area[[0, *instance[:, 0], *instance[:, -1], *instance[-1]]] = 0
    area[area < LEAST_PIXELS] = 0
    if not area.any():
        return None
    pixels = instance == random.choice(len(area), p=area / area.sum())
    shift = [random.integers(-at.min(), side - at.max()) for at, side in zip(pixels.nonzero(), pixels.shape, strict=True)]
    values = {name: array[pixels] for name, array in frame.items()}
    return AddedThing(np.roll(pixels, shift, axis=(0, 1)), {**values, "instance": HIGHEST_ID - number, "flow": 0, "confidence": 255})


def with_things(frames: np.ndarray, name: str, things: list[AddedThing]) -> np.ndarray:
    """Puts the things into all frames (t h w ...) of the array with this name. They stand still."""
    frames = frames.copy() if things else frames
    for thing in things:
        frames[:, thing.pixels] = thing.values[name]
    return frames
