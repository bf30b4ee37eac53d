"""The layers of things.

The bottom one computes the matte of each thing, and the others remove it, colour it, blur it or cut it out.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import reduce

import cv2
import numpy as np
from jaxtyping import Bool

from pipeline.vision.masks import Mask, within_distance
from vid2vid_apps.edit.grade import LUT
from vid2vid_apps.edit.layers import Drawn
from vid2vid_apps.edit.removal.background import Fill
from vid2vid_apps.edit.removal.patches import Margins
from vid2vid_apps.edit.things.pixels import blur_margin, blurred_inside, blurred_outside, with_lut
from vid2vid_apps.edit.things.thing import FollowedThing, MarkedThing, joint_mask
from vid2vid_apps.edit.things.warnings import coverage_name


@dataclass(frozen=True)
class Mattes:
    things: Sequence[FollowedThing]

    def draw(self, t: int, frame: Drawn) -> Drawn:
        mattes, coverage = {}, {}
        for thing in self.things:
            mattes[thing.name] = thing.safe_matte(t, thing.matte(t, frame.filmed))
            coverage[coverage_name(thing.name)] = thing.coverage(t)
        return replace(frame.with_layer(frame.rgb, coverage), mattes=mattes)


@dataclass(frozen=True)
class Remove:
    things: Sequence[FollowedThing]
    fill: Fill

    def draw(self, t: int, frame: Drawn) -> Drawn:
        active = _active_things(self.things, t, invert=False)
        if not active:
            return frame
        rgb, invented = self.fill(t, frame.filmed)
        if inactive := [thing for thing in self.things if thing not in active]:  # they are only removed in other frames
            to_active, to_inactive = (
                cv2.distanceTransform(~joint_mask(group, t), cv2.DIST_L2, 3) for group in (active, inactive)
            )
            rgb = np.where((to_active <= to_inactive)[..., None], rgb, frame.rgb)
        return replace(frame, rgb=rgb, cleared=rgb, invented=invented)


@dataclass(frozen=True)
class Colour:
    luts: Mapping[FollowedThing, LUT]

    def draw(self, t: int, frame: Drawn) -> Drawn:
        rgb = frame.rgb
        if spared := _active_things(self.luts, t, invert=True):
            rgb = with_lut(rgb, self.luts[spared[0]], ~_joint_matte(spared, frame))
        for thing in _active_things(self.luts, t, invert=False):
            rgb = with_lut(rgb, self.luts[thing], frame.mattes[thing.name])
        return replace(frame, rgb=rgb)


@dataclass(frozen=True)
class Blur:
    things: Sequence[FollowedThing]

    def draw(self, t: int, frame: Drawn) -> Drawn:
        rgb = frame.rgb
        if spared := _active_things(self.things, t, invert=True):
            rgb = blurred_outside(rgb, _joint_matte(spared, frame), max(thing.settings.strength for thing in spared))
        for thing in _active_things(self.things, t, invert=False):
            rgb = blurred_inside(rgb, frame.mattes[thing.name], thing.largest_area, thing.settings.strength)
        return replace(frame, rgb=rgb)


@dataclass(frozen=True)
class CutOutLayer:
    things: Sequence[FollowedThing]

    def draw(self, t: int, frame: Drawn) -> Drawn:
        if not self.things:
            return frame
        kept, holes = _active_things(self.things, t, invert=False), _active_things(self.things, t, invert=True)
        alpha = _joint_matte(kept, frame) if kept else np.full(frame.rgb.shape[:2], 255, np.uint8)
        if holes:
            alpha = cv2.min(alpha, ~_joint_matte(holes, frame))
        return replace(frame, alpha=alpha)


def hidden_by(things: Sequence[MarkedThing], mattes: Mapping[str, Mask], t: int) -> Bool[np.ndarray, "h w"] | None:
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
                areas.append(within_distance(matte, 2 * blur_margin(cv2.countNonZero(matte) ** 0.5)) > 0)
            case "remove", False:
                areas.append(within_distance((matte > 127).view(np.uint8), Margins.for_shape(matte.shape).solid) > 0)
            case "cut_out", True:
                areas.append(matte > 0)
    return reduce(np.logical_or, areas) if areas else None


def _joint_matte(things: Sequence[FollowedThing], frame: Drawn) -> Mask:
    """Returns the sum of the mattes, so that the soft edges of two things that touch add up to a whole."""
    return reduce(cv2.add, (frame.mattes[thing.name] for thing in things))


def _active_things(things: Iterable[FollowedThing], t: int, *, invert: bool) -> list[FollowedThing]:
    return [thing for thing in things if t in thing.frames and thing.settings.invert == invert]
