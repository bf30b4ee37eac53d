"""Removes things from a shot, with the pixels that other frames show behind them.

1. Measure how the background moves, in small frames: background_motion.py.
2. Sweep forwards and backwards, to find the frames that show each hidden pixel: source_map.py.
3. Sample these at full size, and blend them into each frame: patches.py.
4. Invent what no frame shows once, and carry it along like a filmed source: inpainting.py.
"""

import shutil
import tempfile
import weakref
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TypeVar

import numpy as np
from jaxtyping import UInt8

from pipeline.editing.layers import Shot
from pipeline.editing.things.background_motion import background_motion, inverse
from pipeline.editing.things.inpainting import Area, grown, textured_fill
from pipeline.editing.things.patches import Margins, Window, blended, candidate, fading, merged, mixed
from pipeline.editing.things.scratch import Box, Crops, PerFrame
from pipeline.editing.things.source_map import SourceMap, View, sweep
from pipeline.io.images.pixels import Picture, as_levels, fitting_size, resized
from pipeline.progress import track
from pipeline.warping import SIDE, Flow

T = TypeVar("T")
Mask = UInt8[np.ndarray, "h w"]
"""0 or 255, of the size of the footage."""

SMALL_RING = 7
"""In small pixels. Sources are kept this far around the hole, which covers the ring."""
CONTEXT = 4
"""A window reaches this many times as far from the mask as the ring does. Invented texture is taken from it."""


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


@dataclass(frozen=True)
class Patch:
    box: Box
    rgb: Picture
    area: Area
    invented: float


class Background:
    """What is behind the hole in each frame of a shot. Creating it is the slow step."""

    def __init__(self, hole: Hole, shot: Shot) -> None:
        folder = Path(tempfile.mkdtemp(prefix="vid2vid-"))
        delete = weakref.finalize(self, shutil.rmtree, folder, ignore_errors=True)
        self._patches = PerFrame[Patch](folder / "patches")
        try:
            with tempfile.TemporaryDirectory(dir=folder) as scratch:
                for t, patch in _Search(hole, shot, Path(scratch)).patches():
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


class _Search:
    """The passes over a shot. They meet on disk."""

    def __init__(self, hole: Hole, shot: Shot, folder: Path) -> None:
        self._hole, self._shot = hole, shot
        self._views = PerFrame[View](folder / "views")
        self._flows = PerFrame[Flow](folder / "flows")
        """From each frame to the one before."""
        self._earlier = PerFrame[SourceMap](folder / "earlier")
        self._later = PerFrame[SourceMap](folder / "later")
        self._windows = PerFrame[Window](folder / "windows")
        self._filmed = Crops(folder / "filmed")
        self._invented = Crops(folder / "invented")
        self._extents = np.full((4, len(shot.frames)), np.inf)
        """For each source frame: the least x, y, -x and -y of the small pixels that are taken from it."""

    def patches(self) -> Iterator[tuple[int, Patch]]:
        frames = self._shot.frames
        if not any(self._hole.mask(t).any() for t in frames):
            return
        self._measure_motion()
        self._find_sources(frames, self._earlier, "finding the background before")
        self._find_sources(frames[::-1], self._later, "finding the background after")
        self._keep_crops()
        for t, patch in self._tracked(self._fill_outwards(max(frames, key=self._unseen)), "filling in the background"):
            if patch:
                yield t, patch

    def _tracked(self, items: Iterable[T], title: str) -> Iterator[T]:
        return track(items, title if self._shot.progress else "", len(self._shot.frames))

    def _read(self, title: str) -> Iterator[tuple[int, Window]]:
        """Yields each frame as a window of its whole size."""
        frames = self._shot.frames
        for t, rgb in self._tracked(zip(frames, self._shot.read(frames), strict=True), title):
            yield t, _whole_window(self._hole, t, rgb)

    def _measure_motion(self) -> None:
        before: View | None = None
        for t, window in self._read("following the background"):
            view = _small_view(window)
            if before:
                motion = background_motion(view.rgb, before.rgb, hidden=view.hidden | view.hole, other_hidden=before.hidden | before.hole)
                view = replace(view, moving=motion.moving, light=before.light * motion.gain)
                self._flows[t] = motion.flow
            self._views[t] = before = view

    def _flow(self, t: int, step: int) -> Flow:
        """Leads from frame t to frame t - step. It is zero if the shot has no such frame."""
        if t - step not in self._shot.frames:
            return np.zeros((*self._views[t].hole.shape, 2), np.float32)
        return self._flows[t] if step > 0 else inverse(self._flows[t + 1])

    def _find_sources(self, frames: range, maps: PerFrame[SourceMap], title: str) -> None:
        steps = ((t, self._views[t], self._flow(t, frames.step)) for t in frames)
        for t, everywhere in self._tracked(sweep(steps), title):
            maps[t] = sources = everywhere.only(grown(self._views[t].hole, SMALL_RING))
            points = np.argwhere(sources.found)[:, ::-1] + sources.offset[sources.found]
            numbers = sources.frame[sources.found].astype(int) - self._shot.frames.start
            for side, values in enumerate(np.hstack([points, -points]).T):
                np.minimum.at(self._extents[side], numbers, values)

    def _keep_crops(self) -> None:
        for t, whole in self._read("collecting the background"):
            view = self._views[t]
            extent = self._extents[:, t - self._shot.frames.start]
            if np.isfinite(extent).all():
                size = whole.frame_shape[::-1]
                scale = np.divide(size, view.hole.shape[::-1])
                first = np.clip((extent[:2] - 3) * scale, 0, np.subtract(size, 1))
                last = np.clip((4 - extent[2:]) * scale, first + 1, size)
                box = Box(*map(int, first), *map(int, last))
                self._filmed.add(t, whole.rgb[box.slices], box=box, light=view.light)
            if whole.mask.any():
                box = Box.around(whole.mask, CONTEXT * whole.margins.ring)
                parts = (one[box.slices] for one in (whole.rgb, whole.mask, whole.others, whole.painted))
                self._windows[t] = Window(box, whole.frame_shape, *parts, light=view.light)  # type: ignore[misc]

    def _unseen(self, t: int) -> int:
        view = self._views[t]
        return int((view.hole & view.hidden & ~self._earlier[t].found & ~self._later[t].found).sum())

    def _fill_outwards(self, start: int) -> Iterator[tuple[int, Patch | None]]:
        """Starts where most is unseen, so that it is invented in one piece."""
        frames = self._shot.frames
        patch, at_start = self._fill(start, SourceMap.empty(*self._views[start].hole.shape))
        yield start, patch
        for side in (range(start + 1, frames.stop), range(start - 1, frames.start - 1, -1)):
            inventions = at_start
            for t in side:
                if inventions.found.any():
                    inventions = inventions.carried(self._flow(t, side.step))
                patch, inventions = self._fill(t, inventions)
                yield t, patch

    def _fill(self, t: int, inventions: SourceMap) -> tuple[Patch | None, SourceMap]:
        if t not in self._windows:
            return None, inventions
        window = self._windows[t]
        margins = window.margins
        wanted = grown(window.mask, margins.ring)
        hole = grown(window.mask, margins.patch)
        earlier, later = (candidate(t, window, sources=maps[t], crops=self._filmed, wanted=wanted) for maps in (self._earlier, self._later))
        seen = earlier.found | later.found
        background = merged(earlier, later, wanted=wanted, fade=margins.patch)
        opacity = fading(seen, wanted, margins.patch)
        carried = candidate(t, window, sources=inventions, crops=self._invented, wanted=wanted & (opacity < 1))
        background = mixed(carried.colours, background, np.where(carried.found, opacity, np.float32(1)))
        covered = seen | carried.found
        background = np.where((covered & ~window.painted)[..., None], background, window.rgb.astype(np.float32))
        missing = grown(window.mask, margins.solid) & ~covered & ~window.painted
        if missing.any():
            background = textured_fill(background, missing, ~missing & ~(window.others & ~covered))
            self._invented.add(t, as_levels(background), box=window.box, light=window.light)
            view = self._views[t]
            inventions = inventions.with_source(t, grown(view.hole, SMALL_RING) & ~inventions.found, view.moving)
        invented = (window.mask & ~seen & ~window.painted).sum() / window.mask.sum()
        return Patch(window.box, blended(window, background), hole, float(invented)), inventions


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
    return Window(Box(0, 0, width, height), mask.shape, rgb, mask, others, painted, light=np.ones(3, np.float32))


def _small_view(whole: Window) -> View:
    size = fitting_size(whole.frame_shape[::-1], SIDE)
    reach = int(np.ceil(whole.margins.solid * size[0] / whole.frame_shape[1])) + 1

    def touched(area: Area) -> Area:
        return resized(area.view(np.uint8) * np.uint8(255), size) > 0

    hole = grown(touched(whole.mask), reach)
    painted = ~touched(~whole.painted)
    hidden = (hole | grown(touched(whole.others), reach)) & ~painted
    return View(resized(whole.rgb, size), hole, hidden, painted, moving=np.zeros_like(hole), light=whole.light)
