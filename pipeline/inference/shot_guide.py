"""Carries a reference through its shot, across blurred frames and fades, and ends it at a cut."""

from collections import deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace
from itertools import chain, islice
from typing import Any

import numpy as np

from pipeline.inference.references import GUIDANCE, References, blank_unwarped, unwarped
from pipeline.io.images.pixels import Picture
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.maps.conditions.reference import (
    MapMotion,
    MapTracker,
    Outline,
    alignment,
    guidance,
    outline,
    without_reference,
)
from pipeline.preprocessing.backends.edges import canny

MappedFrame = tuple[dict[str, Any], bool]
"""The maps of a frame, and whether it follows a cut."""

FAINT, BLANK = 0.7, 0.25
"""An outline is faint or blank below these shares of the usual contrast. Two scenes rarely differ as much."""
CONTRAST_DECAY = 0.98
"""The usual contrast falls by at most this factor per frame, which is slower than a fade."""
STEADY = 0.05
"""In a fade, the contrast changes by more than this share per frame, unless it is 0."""
MAX_GAP = 50
"""In frames. A reference ends if its scene does not return within this time."""
MAX_MISMATCHES = 2
"""A reference ends sooner if more frames than this show another scene, and are not fading."""
MIN_ALIGNMENT = 0.06
"""The `alignment` is about 0.7 for a frame and its edges, 0.3 for its labels, and below 0.05 for another scene."""


@dataclass
class ActiveReference:
    image: Picture
    tracker: MapTracker
    clear: MapTracker
    """The tracker as it was after the last frame that was not faint."""
    contrast: float
    """The usual standard deviation of the outlines."""
    gap: int = 0
    """The number of further frames that get `clear` motion, because their own cannot be measured."""
    is_held: bool = False
    """Whether the last frame got the `clear` motion."""

    @classmethod
    def begin(cls, image: Picture, first: Outline, kind: MapKind) -> ActiveReference:
        """Starts tracking. If the first frame is faint, as in a fade-in, the reference's own edges are used."""
        own = outline({"edge": canny.build()(image)}, kind) if kind.has(EdgeCondition) else first
        clear = MapTracker()
        clear.advance(own if first.std() < FAINT * own.std() else first)
        return cls(image, MapTracker(), clear, float(max(own.std(), first.std())))

    def fits(self, first: Outline, kind: MapKind) -> bool:
        """Returns False if the image shows something other than its frame. A blank frame is not checked."""
        return self._is_blank(first) or alignment(self.image, first, kind) >= MIN_ALIGNMENT

    def follow(self, now: Outline, later: Iterator[Outline], *, follows_cut: bool) -> MapMotion | None:
        """Returns the motion of the next frame, or None if the shot has ended. It reads `later` only at a cut."""
        if not self.gap:
            before = self.tracker.previous
            motion = self.tracker.advance(now)
            if before is None or not (follows_cut or self.is_held or self.tracker.is_after_cut):
                return self._accept(now, motion)
            may_be_fade = self.is_held or self._is_blank(now) or self._is_blank(before)
            if follows_cut and not may_be_fade:
                return None
            if (gap := self._frames_until_return(chain([now], later))) is None:
                return None
            self.tracker, self.gap, self.is_held = replace(self.clear), gap, gap > 0
            if not gap:
                return self._accept(now, self.tracker.advance(now))
        self.gap -= 1
        return self.clear.motion()

    def _accept(self, now: Outline, motion: MapMotion) -> MapMotion:
        if not self._is_faint(now):
            self.clear = replace(self.tracker)
        self.contrast = max(float(now.std()), CONTRAST_DECAY * self.contrast)
        return motion

    def _is_faint(self, lines: Outline) -> bool:
        return bool(lines.std() < FAINT * self.contrast)

    def _is_blank(self, lines: Outline) -> bool:
        return bool(lines.std() <= BLANK * self.contrast)

    def _frames_until_return(self, outlines: Iterator[Outline]) -> int | None:
        """Returns how many frames precede one that continues the shot, or None if none does."""
        num_frames = num_mismatches = 0
        contrast_before = 0.0
        for lines in islice(outlines, MAX_GAP):
            if not self._is_blank(lines) and self.clear.is_continued_by(lines):
                return num_frames
            is_steady = abs(lines.std() - contrast_before) < STEADY * contrast_before  # a scene with few lines
            num_mismatches += bool(is_steady or not self._is_faint(lines))
            if num_mismatches > MAX_MISMATCHES:
                return None
            num_frames, contrast_before = num_frames + 1, float(lines.std())
        may_return_in_next_segment = not num_mismatches and num_frames < MAX_GAP
        return num_frames if may_return_in_next_segment else None


@dataclass
class ShotGuide:
    """The reference of a shot, from the frame that has one until the next reference or cut."""

    active: ActiveReference | None = None
    unwarped: dict[str, np.ndarray] = field(default_factory=dict)
    """The active reference and the maps of its frame."""

    def add_guidance(
        self, frames: Iterable[MappedFrame], kind: MapKind, references: References, start: int
    ) -> Iterator[MappedFrame]:
        """Adds the reference to the maps, and drops the cuts that it outlasts. `start`: the first frame's index."""
        for t, ((maps, follows_cut), later) in enumerate(_with_later(frames), start):
            height, width = maps[kind.conditions[0].name].shape[:2]
            if t in references.images:
                first = outline(maps, kind)
                self.active = ActiveReference.begin(references.fitted(t, (width, height)), first, kind)
                self.unwarped = unwarped(self.active.image, maps)
                if references.check and not self.active.fits(first, kind):
                    raise references.misfit_error(t)
            motion = None
            if self.active:
                outlines = (outline(later_maps, kind) for later_maps, _ in later)
                motion = self.active.follow(outline(maps, kind), outlines, follows_cut=follows_cut)
            if self.active and motion:
                guided = maps | {GUIDANCE: guidance(self.active.image, motion)} | self.unwarped
                yield guided, follows_cut and t in references.images
                continue
            if references.check and (self.active or follows_cut or t == 0):
                raise references.missing_error(t)
            self.active = None
            yield maps | {GUIDANCE: without_reference(height, width)} | blank_unwarped(kind, height, width), follows_cut


def guide_clip(
    maps: Iterable[dict[str, np.ndarray]], kind: MapKind, reference: Picture
) -> Iterator[dict[str, np.ndarray]]:
    """Adds GUIDANCE to the maps of a dataset's clip, whose first frame is the reference."""
    frames = ((frame_maps, False) for frame_maps in maps)
    references = References({0: reference}, check=False)
    return (guided for guided, _ in ShotGuide().add_guidance(frames, kind, references, 0))


def _with_later(frames: Iterable[MappedFrame]) -> Iterator[tuple[MappedFrame, Iterator[MappedFrame]]]:
    """Yields each frame with those after it, which are read only on demand. itertools.tee would hold dozens."""
    source, waiting = iter(frames), deque[MappedFrame]()

    def read_later() -> Iterator[MappedFrame]:
        yield from waiting
        for frame in source:
            waiting.append(frame)
            yield frame

    while frame := waiting.popleft() if waiting else next(source, None):
        yield frame, read_later()
