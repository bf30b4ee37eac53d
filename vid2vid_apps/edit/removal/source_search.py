"""Finds the frames that show the background behind each hole.

It works on small frames, whatever the size of the footage.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from pathlib import Path

import numpy as np

from pipeline.io.images.pixels import fitting_size, resized
from pipeline.vision.boxes import Box
from pipeline.vision.masks import Area, grown
from pipeline.vision.warping import SIDE, Flow, inverse
from vid2vid_apps.edit.removal.background_motion import background_motion
from vid2vid_apps.edit.removal.movers import Mover, find_mover, mover_sources
from vid2vid_apps.edit.removal.patches import Window
from vid2vid_apps.edit.removal.scratch import PerFrame
from vid2vid_apps.edit.removal.source_map import SearchFrame, SourceMap, sweep

AROUND_HOLE = 7
"""In pixels of the small frames. Sources are kept this far around the hole, which covers the ring of a patch."""
AROUND_SOURCES = 4
"""In pixels of the small frames. Interpolation reads this far around the sources."""


class SourceSearch:
    def __init__(self, frames: range, folder: Path) -> None:
        self.frames = frames
        self.views = PerFrame[SearchFrame](folder / "views")
        self.earlier = PerFrame[SourceMap](folder / "earlier")
        self.later = PerFrame[SourceMap](folder / "later")
        self.mover_sources = PerFrame[list[SourceMap]](folder / "mover_sources")
        """The earlier and the later ones, for the frames that have a mover."""
        self._movers = PerFrame[Mover](folder / "movers")
        self._flows = PerFrame[Flow](folder / "flows")
        """From each frame to the one before."""
        self._least = np.full((2, len(frames)), np.inf)
        self._most = np.full((2, len(frames)), -np.inf)
        """For each frame: the range of x and y of the points that are a source."""

    def measure_motion(self, whole_frames: Iterable[tuple[int, Window]]) -> None:
        before: SearchFrame | None = None
        for t, whole in whole_frames:
            view = _small_view(whole)
            if before:
                motion = background_motion(
                    view.rgb, before.rgb, hidden=view.hidden | view.hole, other_hidden=before.hidden | before.hole
                )
                view = replace(view, moving=motion.moving, light=before.light * motion.gain)
                self._flows[t] = motion.flow
                if mover := find_mover(view, before, motion):
                    self._movers[t] = mover
                if t == self.frames[1]:  # the first frame has no motion of its own
                    self.views[t - 1] = replace(before, moving=motion.moving)
            self.views[t] = before = view

    def find_sources(self, with_progress: Callable[[Iterable], Iterator]) -> None:
        """Finds the earlier and the later sources of each frame. The sweeps advance together, for one progress bar."""
        forwards = self._sweep(self.frames, self.earlier)
        backwards = self._sweep(self.frames[::-1], self.later)
        for t, _ in with_progress(zip(forwards, backwards, strict=True)):
            if t in self._movers:
                wanted = grown(self.views[t].hole, AROUND_HOLE)
                self.mover_sources[t] = maps = [
                    mover_sources(t, step, wanted=wanted, movers=self._movers) for step in (-1, 1)
                ]
                for sources in maps:
                    self._extend_source_boxes(sources)

    def flow(self, t: int, step: int) -> Flow:
        """Leads from frame t to frame t - step. It is zero if the shot has no such frame."""
        if t - step not in self.frames:
            return np.zeros((*self.views[t].hole.shape, 2), np.float32)
        return self._flows[t] if step > 0 else inverse(self._flows[t + 1])

    def count_unseen(self, t: int) -> int:
        """Returns how many pixels of the hole in the small frame have no source."""
        view = self.views[t]
        return int((view.hole & view.hidden & ~self.earlier[t].found & ~self.later[t].found).sum())

    def source_box(self, t: int, size: tuple[int, ...]) -> Box | None:
        """Returns the box of frame t that other frames take pixels from. `size` is the footage's width and height."""
        least, most = self._least[:, t - self.frames.start], self._most[:, t - self.frames.start]
        if np.isinf(least).any():
            return None
        scale = np.divide(size, fitting_size(size, SIDE))
        top_left = np.clip((least - AROUND_SOURCES) * scale, 0, np.subtract(size, 1)).astype(int)
        bottom_right = np.clip((most + AROUND_SOURCES) * scale, top_left + 1, size).astype(int)
        return Box.from_corners(top_left, bottom_right)

    def _sweep(self, frames: range, maps: PerFrame[SourceMap]) -> Iterator[int]:
        """Yields the number of each frame when its map is stored."""
        for t, everywhere in sweep((t, self.views[t], self.flow(t, frames.step)) for t in frames):
            maps[t] = sources = everywhere.only(grown(self.views[t].hole, AROUND_HOLE))
            self._extend_source_boxes(sources)
            yield t

    def _extend_source_boxes(self, sources: SourceMap) -> None:
        rows, columns = np.nonzero(sources.found)
        index = sources.frame[rows, columns].astype(int) - self.frames.start
        for axis, pixels in enumerate((columns, rows)):
            positions = pixels + sources.offset[rows, columns, axis]
            np.minimum.at(self._least[axis], index, positions)
            np.maximum.at(self._most[axis], index, positions)


def _small_view(whole: Window) -> SearchFrame:
    size = fitting_size(whole.frame_shape[::-1], SIDE)
    reach = int(np.ceil(whole.margins.solid * size[0] / whole.frame_shape[1])) + 1

    def touched(area: Area) -> Area:
        return resized(area.view(np.uint8) * np.uint8(255), size) > 0

    hole = grown(touched(whole.mask), reach)
    painted = ~touched(~whole.painted)
    hidden = (hole | grown(touched(whole.others), reach)) & ~painted
    return SearchFrame(
        resized(whole.rgb, size), hole, hidden, painted, moving=np.zeros_like(hole), light=np.ones(3, np.float32)
    )
