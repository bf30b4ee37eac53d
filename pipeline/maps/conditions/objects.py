"""Chooses cars, people and other objects of the training clips, which `vid2vid play` and trainings add to maps.

Trainings add them, too.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path

import numpy as np

from pipeline.io import arrays
from pipeline.io.palettes import Palette
from pipeline.maps.conditions.maps import Maps
from pipeline.maps.conditions.whole_objects import ObjectInFrame, list_objects, select_distinct, select_whole

CLIPS = 24
"""At most this many training clips are searched for objects."""
LEAST_EXCERPTS = 8
"""If there are fewer clips, they are searched in several places."""
FRAMES = 144
"""About this many frames in all are searched for whole objects: a juggler is seldom free of the ball."""
MAX_PER_CLASS = 3
"""Maximum number of objects of a class. A short training learns few objects better than many."""


def find_in_clips(
    clips: Path, names: Sequence[str], maps_of: Callable[[str], Maps], palette: Palette
) -> dict[str, np.ndarray]:
    """Searches the clips with these names for whole objects: see `choose`. The result also has their colours, `rgb`."""
    used = [names[n] for n in _evenly_spaced(len(names), CLIPS)]
    excerpts = -(-LEAST_EXCERPTS // max(1, len(used)))  # rounded up
    length = FRAMES // max(1, excerpts * len(used))
    return choose(
        (excerpt for name in used for excerpt in _excerpts(clips / name, maps_of(name), excerpts, length)),
        palette,
        only_whole=True,
    )


def choose(
    clips: Iterable[dict[str, np.ndarray]], palette: Palette, each: int = MAX_PER_CLASS, *, only_whole: bool = False
) -> dict[str, np.ndarray]:
    """Returns maps with one object in each frame. `clips` has the maps of some frames of each clip.

    With `only_whole`, the maps need `rgb`, and the largest object comes first. Otherwise, fragments are taken, too.
    """
    seen = [obj for excerpt, maps in enumerate(clips) for obj in list_objects(maps, excerpt, palette)]
    chosen = list[ObjectInFrame]()
    for label in dict.fromkeys(obj.label for obj in seen if obj.is_single):
        same = [obj for obj in seen if obj.label == label]
        if only_whole:
            chosen += select_distinct(select_whole(same), each)
        else:
            single = sorted((obj for obj in same if obj.is_single), key=lambda obj: -obj.area * (1 - obj.touched))
            chosen += _first_per_excerpt(single)[:each]
    if only_whole:
        chosen.sort(key=lambda obj: -obj.area)
    maps = [obj.alone() for obj in chosen]
    return {name: np.stack([object_maps[name] for object_maps in maps]) for name in maps[0]} if maps else {}


def _first_per_excerpt(objects: list[ObjectInFrame]) -> list[ObjectInFrame]:
    """Keeps the first object of each excerpt, so that they come from different parts of the footage."""
    first: dict[int, ObjectInFrame] = {}
    for obj in objects:
        first.setdefault(obj.excerpt, obj)
    return [*first.values()]


def _excerpts(clip: Path, maps: Maps, count: int, length: int) -> Iterator[dict[str, np.ndarray]]:
    """Yields `length` frames of each of `count` excerpts of a clip: the maps, and `rgb`."""
    usable = maps.usable_frames(len(maps))
    frames = [usable[n] for n in _evenly_spaced(len(usable), count * length)]
    all_frames = {**maps.read(frames), "rgb": arrays.reading(clip / "frames.zip")["rgb"].take(frames)} if frames else {}
    for start in range(0, min(len(usable), count * length), length):
        yield {name: values[start : start + length] for name, values in all_frames.items()}


def _evenly_spaced(count: int, most: int) -> list[int]:
    """Returns at most `most` numbers below `count`, evenly spaced."""
    return np.unique(np.linspace(0, count - 1, most).astype(int)).tolist() if count else []
