"""Fills the hole of each frame from its sources.

What has none is invented once, and is then a source for the next frames.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

import cv2
import numpy as np

from pipeline.io.images.pixels import Picture, round_to_uint8
from pipeline.vision.boxes import Box
from pipeline.vision.inpainting import textured_fill
from pipeline.vision.masks import Area, Colours, blend, grown
from vid2vid_apps.edit.removal.patches import (
    Window,
    blend_into_window,
    estimate_background,
    fading_weight,
    merge_estimates,
    with_mover,
)
from vid2vid_apps.edit.removal.scratch import Crops, PerFrame
from vid2vid_apps.edit.removal.source_map import SourceMap
from vid2vid_apps.edit.removal.source_search import AROUND_HOLE, SourceSearch

CONTEXT = 5
"""Invented texture is taken from up to this many times as far from the mask as the ring reaches."""


@dataclass(frozen=True)
class FilledHole:
    box: Box
    rgb: Picture
    area: Area
    """The pixels of the box that it replaces."""
    invented: float


class Filling:
    """Samples the sources of a search at full size."""

    def __init__(self, search: SourceSearch, folder: Path) -> None:
        self._search = search
        self._windows = PerFrame[Window](folder / "windows")
        self._filmed = Crops(folder / "filmed")
        self._invented = Crops(folder / "invented")

    def collect(self, whole_frames: Iterable[tuple[int, Window]]) -> None:
        """Keeps the regions of each frame that are needed at full size."""
        for t, whole in whole_frames:
            if box := self._search.source_box(t, whole.frame_shape[::-1]):
                self._filmed.add(t, whole.rgb[box.slices], box=box, light=self._search.views[t].light)
            if whole.mask.any():
                self._windows[t] = whole.around_mask(CONTEXT * whole.margins.ring)

    def patches(self) -> Iterator[tuple[int, FilledHole | None]]:
        """Starts at the frame where most is unseen, so that it is invented in one piece, and goes outwards."""
        frames = self._search.frames
        start = max(frames, key=self._search.count_unseen)
        patch, at_start = self._fill_frame(start, SourceMap.empty(*self._search.views[start].hole.shape))
        yield start, patch
        for side in (range(start + 1, frames.stop), range(start - 1, frames.start - 1, -1)):
            inventions = at_start
            for t in side:
                if inventions.found.any():
                    inventions = inventions.carried(self._search.flow(t, side.step))
                patch, inventions = self._fill_frame(t, inventions)
                yield t, patch

    def _fill_frame(self, t: int, inventions: SourceMap) -> tuple[FilledHole | None, SourceMap]:
        """Returns the filled hole of frame t, and the inventions with those of this frame."""
        if t not in self._windows:
            return None, inventions
        context = self._windows[t]
        window = context.around_mask(context.margins.ring)
        background, seen, covered = self._background(t, window, inventions)
        missing = (window.distance <= window.margins.solid) & ~covered
        if missing.any():
            background = _with_invention(context, window, background=background, missing=missing)
            view = self._search.views[t]
            self._invented.add(t, round_to_uint8(background), box=window.box, light=view.light)
            new = grown(view.hole, AROUND_HOLE) & ~inventions.found
            inventions = inventions.with_source(t, new, doubtful=np.zeros_like(new))
        background = self._with_mover(t, window, background)
        invented = (window.mask & ~seen).sum() / window.mask.sum()
        area = window.distance < window.margins.patch
        return FilledHole(window.box, blend_into_window(window, background), area, float(invented)), inventions

    def _with_mover(self, t: int, window: Window, background: Colours) -> Colours:
        if t not in self._search.mover_sources:
            return background
        maps = self._search.mover_sources[t]
        light = self._search.views[t].light
        wanted = (window.distance <= window.margins.ring) & ~window.painted
        earlier, later = (
            estimate_background(t, window, sources=sources, crops=self._filmed, wanted=wanted, light=light)
            for sources in maps
        )
        return with_mover(background, earlier, later, wanted=wanted, fade=window.margins.patch)

    def _background(self, t: int, window: Window, inventions: SourceMap) -> tuple[Colours, Area, Area]:
        """Returns the colours, where a frame or plate shows them, and where that or an invention does.

        The rest is as filmed.
        """
        light = self._search.views[t].light
        fade = window.margins.patch
        wanted = window.distance <= window.margins.ring
        earlier = estimate_background(
            t, window, sources=self._search.earlier[t], crops=self._filmed, wanted=wanted, light=light
        )
        later = estimate_background(
            t, window, sources=self._search.later[t], crops=self._filmed, wanted=wanted, light=light
        )
        colours = merge_estimates(earlier, later, wanted=wanted, fade=fade)
        is_filmed = covered = earlier.found | later.found
        opacity = fading_weight(is_filmed, wanted, fade)
        if (at_gaps := wanted & (opacity < 1)).any():
            invention = estimate_background(
                t, window, sources=inventions, crops=self._invented, wanted=at_gaps, light=light
            )
            colours = blend(invention.colours, colours, np.where(invention.found, opacity, np.float32(1)))
            covered = is_filmed | invention.found
        as_filmed = ~covered | window.painted
        colours = cv2.copyTo(window.rgb.astype(np.float32), as_filmed.view(np.uint8), colours)
        return colours, is_filmed | window.painted, covered | window.painted


def _with_invention(context: Window, window: Window, *, background: Colours, missing: Area) -> Colours:
    """Fills what is missing in the window's background with texture from the larger context."""
    inner = window.box.moved(-context.box.left, -context.box.top).slices
    colours = context.rgb.astype(np.float32)
    colours[inner] = background
    unknown = np.zeros_like(context.mask)
    unknown[inner] = missing
    usable = ~unknown & ~grown(context.others, context.margins.solid)
    return textured_fill(colours, unknown, usable)[inner].copy()
