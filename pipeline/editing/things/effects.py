"""The layers of things. The lowest finds the matte of each thing, and the others remove it, colour it, blur it or cut it out."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import reduce
from typing import ClassVar

import cv2
import numpy as np
from jaxtyping import Bool

from pipeline.editing.grade import ColourTable
from pipeline.editing.layers import Drawn, Shot, Track
from pipeline.editing.things.following.outlines import Mask
from pipeline.editing.things.pixels import blur_margin, blurred_inside, blurred_outside, with_table
from pipeline.editing.things.removal.background import Background, Hole
from pipeline.editing.things.removal.patches import Margins
from pipeline.editing.things.thing import Followed, Thing, grown
from pipeline.editing.things.warnings import title
from pipeline.io.images.pixels import Picture

Plates = Mapping[int, tuple[Picture, Mask]]
"""By frame: a key that shows what is behind a removed thing, and where it does."""


@dataclass(frozen=True)
class _OfThings:
    things: Sequence[Followed]

    def follow(self, shot: Shot) -> Track:
        """The layer of mattes follows the things, for all layers."""
        return {}

    def _active(self, t: int, *, invert: bool) -> list[Followed]:
        return [thing for thing in self.things if thing.is_active(t) and thing.settings.invert == invert]


@dataclass(frozen=True)
class Mattes(_OfThings):
    kind: ClassVar[str] = "mattes"

    def follow(self, shot: Shot) -> Track:
        for thing in self.things:
            if thing.thing.masks:
                thing.follow(shot.frames)
        return {}

    def draw(self, track: Track, shot: Shot, frames: range, below: Iterable[Drawn]) -> Iterator[Drawn]:
        for t, frame in zip(frames, below, strict=True):
            mattes, coverage = {}, {}
            for thing in self.things:
                mattes[thing.name], sure = thing.matte(t, frame.filmed)
                coverage[title(thing.name)] = sure if thing.is_active(t) else 1.0
            yield replace(frame.with_layer(frame.rgb, coverage), mattes=mattes)


@dataclass(frozen=True)
class Remove(_OfThings):
    others: Sequence[Followed]
    """Things that stay. They must not be copied into the hole."""
    plates: Plates

    kind: ClassVar[str] = "remove"

    def follow(self, shot: Shot) -> Track:
        """Frames outside the thing's range count as holes, too, because the thing hides the background there."""
        hole = Hole(
            lambda t: _union(thing.mask(t) for thing in self.things),
            (lambda t: _union(thing.mask(t) for thing in self.others)) if self.others else None,
            self.plates,
        )
        return {"background": Background(hole, shot)}

    def draw(self, track: Track, shot: Shot, frames: range, below: Iterable[Drawn]) -> Iterator[Drawn]:
        for t, frame in zip(frames, below, strict=True):
            active = self._active(t, invert=False)
            if not active:
                yield frame
                continue
            (filled,) = track["background"].fill(range(t, t + 1), [frame.filmed])
            rgb = filled.rgb
            if len(active) < len(self.things):
                rgb = np.where(self._is_nearest(active, t)[..., None], rgb, frame.rgb)
            yield replace(frame, rgb=rgb, cleared=rgb, invented=filled.invented)

    def _is_nearest(self, some: Sequence[Followed], t: int) -> np.ndarray:
        """Returns the pixels that are nearer to these things than to the other removed ones."""
        groups = some, [thing for thing in self.things if thing not in some]
        to_some, to_rest = (cv2.distanceTransform(~_union(thing.mask(t) for thing in group), cv2.DIST_L2, 3) for group in groups)
        return to_some <= to_rest


@dataclass(frozen=True)
class Colour(_OfThings):
    tables: Mapping[str, ColourTable]
    """By the name of the thing."""

    kind: ClassVar[str] = "colour"

    def draw(self, track: Track, shot: Shot, frames: range, below: Iterable[Drawn]) -> Iterator[Drawn]:
        for t, frame in zip(frames, below, strict=True):
            rgb = frame.rgb
            if spared := self._active(t, invert=True):
                rgb = with_table(rgb, self.tables[spared[0].name], ~_matte_of(spared, frame))
            for thing in self._active(t, invert=False):
                rgb = with_table(rgb, self.tables[thing.name], frame.mattes[thing.name])
            yield frame.with_layer(rgb, {})


@dataclass(frozen=True)
class Blur(_OfThings):
    kind: ClassVar[str] = "blur"

    def draw(self, track: Track, shot: Shot, frames: range, below: Iterable[Drawn]) -> Iterator[Drawn]:
        for t, frame in zip(frames, below, strict=True):
            rgb = frame.rgb
            if spared := self._active(t, invert=True):
                rgb = blurred_outside(rgb, _matte_of(spared, frame))
            for thing in self._active(t, invert=False):
                rgb = blurred_inside(rgb, frame.mattes[thing.name], thing.largest_area)
            yield frame.with_layer(rgb, {})


@dataclass(frozen=True)
class CutOut(_OfThings):
    kind: ClassVar[str] = "alpha"

    def draw(self, track: Track, shot: Shot, frames: range, below: Iterable[Drawn]) -> Iterator[Drawn]:
        for t, frame in zip(frames, below, strict=True):
            kept, holes = self._active(t, invert=False), self._active(t, invert=True)
            alpha = _matte_of(kept, frame) if kept else np.full(frame.rgb.shape[:2], 255, np.uint8)
            if holes:
                alpha = cv2.min(alpha, ~_matte_of(holes, frame))
            yield replace(frame, alpha=alpha)


def hidden_by(things: Sequence[Thing], mattes: Mapping[str, Mask], t: int) -> Bool[np.ndarray, "h w"] | None:
    """Returns where frame t is blurred, removed or cut away, or None if no thing does that."""
    active = [thing for thing in things if t in thing.frames]
    areas = []
    for spares in (("blur", True), ("cut_out", False)):
        if spared := [mattes[thing.name] for thing in active if (thing.settings.do, thing.settings.invert) == spares]:
            areas.append(reduce(cv2.add, spared) < 255)
    for thing in active:
        matte = mattes[thing.name]
        match thing.settings.do, thing.settings.invert:
            case "blur", False:
                areas.append(grown(matte, blur_margin(cv2.countNonZero(matte) ** 0.5)) > 0)
            case "remove", False:
                areas.append(grown((matte > 127).view(np.uint8), Margins.of(matte.shape).solid) > 0)
            case "cut_out", True:
                areas.append(matte > 0)
    return reduce(np.logical_or, areas) if areas else None


def _matte_of(things: Sequence[Followed], frame: Drawn) -> Mask:
    """Where two things touch, their soft edges add up to a whole."""
    return reduce(cv2.add, (frame.mattes[thing.name] for thing in things))


def _union(masks: Iterable[Mask]) -> Mask:
    return reduce(cv2.max, masks)
