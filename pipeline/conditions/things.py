"""Cars, people and other things of the training, which somebody can add to the map with a click. Trainings add them, too."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np
from jaxtyping import Bool
from scipy.ndimage import binary_dilation, binary_fill_holes

from pipeline.conditions.maps import Maps
from pipeline.io import arrays
from pipeline.io.palettes import Palette

CLIPS, FRAMES = 24, 3
"""How many training clips are searched, and how many frames of each."""
LEAST_EXCERPTS = 8
"""If there are fewer clips, they are searched in several places."""
EACH = 3
"""Maximum number of things of a class. A short training learns few things better than many."""
LEAST_PIXELS = 40
LONGEST = 3.0
"""Longer things, such as a row of cars, are mostly several."""
PEOPLE, WIDEST = ("person", "pedestrian", "rider"), 0.8
"""People who are wider, relative to their height, are mostly a group."""
MOST_COVERED = 1.02
"""Pixels of a thing and of its holes, relative to the thing alone."""


@dataclass(frozen=True)
class Thing:
    label: int
    score: float
    """The higher, the better to add. Large things are better, and those that no other thing touches, which could cover a part of them."""
    maps: dict[str, np.ndarray]
    """The maps of its frame, with zeros around it."""


def of_clips(clips: Path, names: Sequence[str], maps_of: Callable[[str], Maps], palette: Palette) -> dict[str, np.ndarray]:
    """Searches the clips with these names: see `choose`. The result also has their colours, `rgb`."""
    used = [names[n] for n in _spread(len(names), CLIPS)]
    excerpts = -(-LEAST_EXCERPTS // max(1, len(used)))  # rounded up
    return choose((part for name in used for part in _excerpts(clips / name, maps_of(name), excerpts)), palette)


def choose(clips: Iterable[dict[str, np.ndarray]], palette: Palette, each: int = EACH) -> dict[str, np.ndarray]:
    """Takes maps of some frames of each clip. Returns maps with one thing in each frame.

    Prefers large things that no other one touches. Those of a class are from different excerpts, so they differ if the footage is long.
    """
    found = defaultdict[int, list[Thing]](list)
    for maps in clips:
        largest: dict[int, Thing] = {}
        for thing in _whole_things(maps, palette):
            if thing.label not in largest or thing.score > largest[thing.label].score:
                largest[thing.label] = thing
        for label, thing in largest.items():
            found[label].append(thing)
    best = [thing.maps for things in found.values() for thing in sorted(things, key=lambda thing: -thing.score)[:each]]
    return {name: np.stack([maps[name] for maps in best]) for name in best[0]} if best else {}


def _whole_things(maps: dict[str, np.ndarray], palette: Palette) -> Iterator[Thing]:
    names = {c.id: c.name for c in palette.classes if c.thing and c.name != "building"}  # those of the built-in street count as things
    classes = [*names]
    for t, instance in enumerate(maps.get("instance", ())):
        for number in np.unique(instance[instance > 0]):
            inside = instance == number
            labels = maps["label"][t][inside]
            labels = labels[np.isin(labels, classes)]  # without the windows of a car
            if not len(labels):
                continue
            label = int(np.bincount(labels).argmax())
            if _is_whole(inside, widest=WIDEST if names[label] in PEOPLE else LONGEST):
                alone = {name: values[t].copy() for name, values in maps.items()}
                for values in alone.values():
                    values[~inside] = 0
                around = binary_dilation(inside) & ~inside
                touched = np.isin(maps["label"][t][around], classes).mean()
                yield Thing(label, inside.sum() * (1 - touched), alone)


def _is_whole(inside: Bool[np.ndarray, "h w"], widest: float) -> bool:
    """Whether these pixels look like one whole thing: not cut off by the border of the picture, without holes, and no group of several.

    `widest`: width / height.
    """
    rows, columns = np.nonzero(inside)
    height, width = np.ptp(rows) + 1, np.ptp(columns) + 1
    at_border = columns.min() == 0 or columns.max() == inside.shape[1] - 1 or rows.max() == inside.shape[0] - 1
    has_holes = binary_fill_holes(inside).sum() > MOST_COVERED * len(rows)
    return len(rows) >= LEAST_PIXELS and not at_border and not has_holes and bool(1 / LONGEST <= width / height <= widest)


def _excerpts(clip: Path, maps: Maps, count: int) -> Iterator[dict[str, np.ndarray]]:
    """Returns FRAMES frames of each part of a clip: the maps, and `rgb`."""
    usable = maps.usable_frames(len(maps))
    frames = [usable[n] for n in _spread(len(usable), count * FRAMES)]
    found = {**maps.read(frames), "rgb": arrays.reading(clip / "frames.zip")["rgb"].take(frames)} if frames else {}
    for start in range(0, min(len(usable), count * FRAMES), FRAMES):
        yield {name: values[start : start + FRAMES] for name, values in found.items()}


def _spread(count: int, most: int) -> list[int]:
    """Returns at most `most` numbers below `count`, evenly spaced."""
    return np.unique(np.linspace(0, count - 1, most).astype(int)).tolist() if count else []
