"""Removes things from a shot, with the pixels that other frames show behind them.

1. Measure how the background moves, in small frames: background_motion.py.
2. Sweep forwards and backwards, to find the frames that show each hidden pixel: source_search.py, source_map.py.
3. Sample these at full size, and blend them into each frame: filling.py, patches.py.
4. Invent what no frame shows once, and carry it along like a filmed source: inpainting.py.
"""

import shutil
import tempfile
import weakref
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import TypeVar

import numpy as np

from pipeline.editing.layers import Shot
from pipeline.editing.things.following.matte import Mask
from pipeline.editing.things.removal.filling import Filling, Patch
from pipeline.editing.things.removal.inpainting import grown
from pipeline.editing.things.removal.patches import Margins, Window
from pipeline.editing.things.removal.scratch import Box, PerFrame
from pipeline.editing.things.removal.source_search import Search
from pipeline.io.images.pixels import Picture
from pipeline.progress import track

T = TypeVar("T")


@dataclass(frozen=True)
class Hole:
    """Frames are counted from the start of the footage."""

    mask: Callable[[int], Mask]
    """What to remove in a frame. It need not be exact: it is grown."""
    others: Callable[[int], Mask] | None = None
    """Other things, which stay, but are never copied into the hole."""
    plates: Mapping[int, tuple[Picture, Mask]] = field(default_factory=dict)
    """For some frames, a picture in which somebody has painted what is behind the thing, and where it is painted."""


@dataclass(frozen=True)
class Filled:
    rgb: Picture
    invented: float
    """The share of this frame's hole that no frame and no plate shows; 0 if there is no hole."""


class Background:
    """What is behind the hole in each frame of a shot. Creating it is the slow step."""

    def __init__(self, hole: Hole, shot: Shot) -> None:
        folder = Path(tempfile.mkdtemp(prefix="vid2vid-"))
        delete = weakref.finalize(self, shutil.rmtree, folder, ignore_errors=True)
        self._patches = PerFrame[Patch](folder / "patches")
        try:
            with tempfile.TemporaryDirectory(dir=folder) as scratch:
                for t, patch in _patches(hole, shot, Path(scratch)):
                    if patch:
                        self._patches[t] = patch
        except BaseException:
            delete()
            raise

    def fill(self, frames: range, pictures: Iterable[Picture]) -> Iterator[Filled]:
        """Yields any successive frames of the shot without the things. `pictures` are these frames as filmed."""
        for t, rgb in zip(frames, pictures, strict=True):
            if t not in self._patches:
                yield Filled(rgb, invented=0.0)
                continue
            patch = self._patches[t]
            result = rgb.copy()
            np.copyto(result[patch.box.slices], patch.rgb, where=patch.area[..., None])
            yield Filled(result, patch.invented)


def _whole_window(hole: Hole, t: int, rgb: Picture) -> Window:
    height, width = rgb.shape[:2]
    mask = hole.mask(t) > 0
    others = (hole.others(t) > 0) & ~mask if hole.others else np.zeros_like(mask)
    painted = np.zeros_like(mask)
    if t in hole.plates:
        plate, where = hole.plates[t]
        painted = where > 0
        rgb = np.where(painted[..., None], plate, rgb)
        reach = Margins.of(mask.shape).ring
        painted |= grown(painted, reach) & ~grown(mask & ~painted, reach) & ~others  # the painter has accepted what is around the paint
    return Window(Box(0, 0, width, height), mask.shape, rgb, mask, others, painted)


def _tracked(items: Iterable[T], shot: Shot, title: str) -> Iterator[T]:
    for item in track(items, title if shot.progress else "", len(shot.frames)):
        shot.checkpoint()
        yield item


def _read(hole: Hole, shot: Shot, title: str) -> Iterator[tuple[int, Window]]:
    for t, rgb in _tracked(zip(shot.frames, shot.read(shot.frames), strict=True), shot, title):
        yield t, _whole_window(hole, t, rgb)


def _patches(hole: Hole, shot: Shot, folder: Path) -> Iterator[tuple[int, Patch | None]]:
    """Reads the shot twice. All else that the passes need is kept in the folder."""
    if not any(hole.mask(t).any() for t in shot.frames):
        return
    search = Search(shot.frames, folder)
    search.measure_motion(_read(hole, shot, "following the background"))
    search.find_sources(lambda steps: _tracked(steps, shot, "finding the background"))
    filling = Filling(search, folder)
    filling.collect(_read(hole, shot, "collecting the background"))
    yield from _tracked(filling.patches(), shot, "filling in the background")
