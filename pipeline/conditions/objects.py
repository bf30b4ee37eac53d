"""Cars, people and other objects of the training, which somebody can add to the map with a click.

Trainings add them, too.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path
from typing import Literal

import numpy as np

from pipeline.conditions.maps import Maps
from pipeline.conditions.whole_objects import ObjectView, different, objects_in, surely_whole
from pipeline.io import arrays
from pipeline.io.palettes import Palette

CLIPS, FRAMES = 24, 3
"""How many training clips are searched, and how many frames of each."""
LEAST_EXCERPTS = 8
"""If there are fewer clips, they are searched in several places."""
MORE_FRAMES = 144
"""About this many frames in all are searched for whole objects: a juggler is seldom free of the ball."""
EACH = 3
"""Maximum number of objects of a class. A short training learns few objects better than many."""

Choice = Literal["largest", "whole", "whole_among_largest"]
"""`largest` also takes scraps, as trainings without `whole_things` do.
`whole_among_largest` then leaves the scraps out."""


def of_clips(
    clips: Path, names: Sequence[str], maps_of: Callable[[str], Maps], palette: Palette, choice: Choice
) -> dict[str, np.ndarray]:
    """Searches the clips with these names: see `choose`. The result also has their colours, `rgb`."""
    used = [names[n] for n in _spread(len(names), CLIPS)]
    excerpts = -(-LEAST_EXCERPTS // max(1, len(used)))  # rounded up
    length = MORE_FRAMES // max(1, excerpts * len(used)) if choice == "whole" else FRAMES
    return choose(
        (part for name in used for part in _excerpts(clips / name, maps_of(name), excerpts, length)),
        palette,
        choice=choice,
    )


def choose(
    clips: Iterable[dict[str, np.ndarray]], palette: Palette, each: int = EACH, choice: Choice = "largest"
) -> dict[str, np.ndarray]:
    """Takes maps of some frames of each clip. Returns maps with one object in each frame.

    To choose whole objects, the maps need `rgb`. The largest whole object comes first.
    """
    seen = [obj for excerpt, maps in enumerate(clips) for obj in objects_in(maps, excerpt, palette)]
    chosen = list[ObjectView]()
    for label in dict.fromkeys(obj.label for obj in seen if obj.is_single):
        same = [obj for obj in seen if obj.label == label]
        single = sorted((obj for obj in same if obj.is_single), key=lambda obj: -obj.area * (1 - obj.touched))
        best = _one_of_each_excerpt(single)[:each]
        chosen += (
            best
            if choice == "largest"
            else different([one for one in surely_whole(same) if choice == "whole" or one in best], each)
        )
    maps = [obj.alone() for obj in (chosen if choice == "largest" else sorted(chosen, key=lambda obj: -obj.area))]
    return {name: np.stack([one[name] for one in maps]) for name in maps[0]} if maps else {}


def _one_of_each_excerpt(objects: list[ObjectView]) -> list[ObjectView]:
    """Keeps the first object of each excerpt, so that they come from different parts of the footage."""
    first: dict[int, ObjectView] = {}
    for obj in objects:
        first.setdefault(obj.excerpt, obj)
    return [*first.values()]


def _excerpts(clip: Path, maps: Maps, count: int, length: int) -> Iterator[dict[str, np.ndarray]]:
    """Returns `length` frames of each of `count` parts of a clip: the maps, and `rgb`."""
    usable = maps.usable_frames(len(maps))
    frames = [usable[n] for n in _spread(len(usable), count * length)]
    found = {**maps.read(frames), "rgb": arrays.reading(clip / "frames.zip")["rgb"].take(frames)} if frames else {}
    for start in range(0, min(len(usable), count * length), length):
        yield {name: values[start : start + length] for name, values in found.items()}


def _spread(count: int, most: int) -> list[int]:
    """Returns at most `most` numbers below `count`, evenly spaced."""
    return np.unique(np.linspace(0, count - 1, most).astype(int)).tolist() if count else []
