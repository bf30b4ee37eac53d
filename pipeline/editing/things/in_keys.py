"""Takes out of the keys what belongs to things: their colours, and what is behind removed ones. Only the rest is a grade, paint or a look.

A key may also be a corrected draft, which shows the things as they are in the result.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial

import cv2
import numpy as np

from pipeline.editing.grade import LUMA, LUT
from pipeline.editing.keyframes.keyframe import GLOBAL_EDIT_SHARE, NOISE, Key, with_margin
from pipeline.editing.keyframes.splitting import fit_table
from pipeline.editing.things.pixels import blurred_inside, blurred_outside, tint, with_table
from pipeline.editing.things.thing import FollowedThing, union
from pipeline.errors import InputError
from pipeline.io.images.pixels import Picture, as_levels
from pipeline.vision.masks import Area, Mask, within_distance
from pipeline.vision.removal.background import Hole

REACH = 0.02
"""As a share of the longer side. Changes this near to a thing belong to it, because nobody paints exactly within an outline."""
EDGE = 2
"""In pixels. Colours this near to the outline are mixed with the background."""
COLOURED_SHARE = 0.3
"""A key gives a thing its colours if it changes this share of it."""
PAINTED = 24.0
"""In levels of 255. In a draft, a pixel that differs more from the blurred or coloured thing is paint on it."""
STILL_THERE = 0.5
"""If the detail of a key correlates this well with that of its frame, it still shows the thing."""


@dataclass
class Things:
    """The things of a shot, with what its keys say about them."""

    followed: Sequence[FollowedThing] = ()
    plates: dict[int, tuple[Picture, Mask]] = field(default_factory=dict)
    found: dict[int, list[str]] = field(default_factory=dict)
    """For each key, the phrases that tell the user what was found in it."""
    _coloured: dict[str, list[tuple[Key, Area]]] = field(default_factory=dict)

    def doing(self, action: str) -> list[FollowedThing]:
        return [thing for thing in self.followed if thing.settings.do == action]

    @property
    def removed(self) -> list[FollowedThing]:
        return [thing for thing in self.doing("remove") if thing.masks]

    @property
    def staying(self) -> list[FollowedThing]:
        return [thing for thing in self.followed if thing.settings.do != "remove" and thing.masks]

    def hole(self) -> Hole:
        """Frames outside the range of a removed thing have a hole, too, because it hides the background there."""
        return Hole(partial(union, self.removed), partial(union, self.staying) if self.staying else None, self.plates)

    @cached_property
    def tables(self) -> dict[FollowedThing, LUT]:
        """Of the things that get other colours."""
        return {thing: table for thing in self.doing("colour") if (table := self._table(thing))}

    def _table(self, thing: FollowedThing) -> LUT | None:
        """Returns None if the colours should come from a key, but no key of this shot gives any."""
        if thing.settings.colour:
            return tint(thing.settings.colour, _usual_brightness(thing))
        return fit_table(self._coloured[thing.name]) if thing.name in self._coloured else None

    def require_colours(self) -> None:
        for thing in self.doing("colour"):
            if thing.masks and not thing.settings.colour and thing.name not in self._coloured:
                first, last = (thing.shot.numbers[thing.shot.frames[end]] for end in (0, -1))
                problem = f"no key of frames {first} to {last} changes the colours of {thing.name}"
                raise InputError(f'{problem}: colour it in one, or name a colour in source.things, as in {thing.name}: "#2060ff"')

    def taken_from(self, keys: Mapping[int, Key]) -> dict[int, Key]:
        """Returns the keys without what belongs to things. Keys that have nothing else are left out."""
        rest = {t: self._without_things(t, key) for t, key in keys.items()}
        return {t: key for t, key in rest.items() if key is keys[t] or key.changed.any()}

    def _without_things(self, t: int, key: Key) -> Key:
        things = [thing for thing in self.followed if t in thing.frames and thing.settings.do in ("remove", "colour", "blur")]
        areas = {thing: area for thing in things if (area := ~thing.mask(t) if thing.settings.invert else thing.mask(t)).any()}
        if not areas:
            return key
        near = {thing: within_distance(area, REACH * max(area.shape)) > 0 for thing, area in areas.items()}
        grade = _grade_outside(key, np.any([*near.values()], axis=0))
        graded_key = replace(key, source=as_levels(grade(key.source))) if grade else key
        explained = np.zeros(key.changed.shape, bool)
        for thing, area in areas.items():
            if thing.settings.do == "remove":
                if self._record_plate(t, graded_key, thing=thing, near=near[thing], grade=grade):
                    explained |= near[thing]
            elif thing.settings.do == "colour" and not thing.settings.colour:
                if self._record_colours(t, graded_key, thing=thing, area=area):
                    explained |= near[thing]
            else:
                explained |= self._drafted(t, graded_key, thing=thing, area=area)
        if not explained.any():
            return key
        edited = np.where(explained[..., None], graded_key.source, key.edited)
        return replace(key, edited=edited, changed=key.changed if grade else with_margin((edited != key.source).any(axis=-1)))

    def _record_plate(self, t: int, key: Key, *, thing: FollowedThing, near: Area, grade: LUT | None) -> bool:
        """Returns whether somebody has painted the thing out."""
        gap = REACH * max(near.shape) / 2
        painted = ~within_distance(~within_distance(255 * (_changed(key) & near).astype(np.uint8), gap), gap - 1)  # closes the gaps in it
        on_thing = (painted > 0) & (thing.mask(t) > 0)
        if not on_thing.any() or _same_detail(key, on_thing) > STILL_THERE:
            return False
        picture = key.edited.copy()
        if grade:  # the background is filled in below the grade
            picture[near] = grade.inverse(picture[near][:, None], start=picture[near][:, None])[:, 0]
        earlier, where = self.plates.get(t, (picture, painted))
        self.plates[t] = np.where(near[..., None], picture, earlier), painted | where
        self.found.setdefault(t, []).append(f"what is behind {thing.name}")
        return True

    def _record_colours(self, t: int, key: Key, *, thing: FollowedThing, area: Mask) -> bool:
        """Returns whether somebody has coloured the thing."""
        inside = _core(area, EDGE)
        if _changed(key)[inside].mean() < COLOURED_SHARE:
            return False
        self._coloured.setdefault(thing.name, []).append((key, inside))
        self.found.setdefault(t, []).append(f"the colours of {'everything but ' * thing.settings.invert}{thing.name}")
        return True

    def _drafted(self, t: int, key: Key, *, thing: FollowedThing, area: Mask) -> Area:
        """Returns the pixels that show the blur or the colour of the settings."""
        if thing.settings.do == "colour" and (table := self._table(thing)):
            expected = with_table(key.source, table, area)
        else:
            expected = blurred_outside(key.source, ~area) if thing.settings.invert else blurred_inside(key.source, area, thing.largest_area)
        to_expected, to_source = (cv2.absdiff(key.edited, rgb).max(axis=-1) for rgb in (expected, key.source))
        if np.median(to_expected[area > 0]) >= np.median(to_source[area > 0]):
            return np.zeros(area.shape, bool)
        reach = REACH * max(area.shape)
        is_near = within_distance(area | cv2.absdiff(expected, key.source).max(axis=-1), reach) > 0
        return is_near & ~(_core(area, reach / 2) & (to_expected > PAINTED))


def _grade_outside(key: Key, near_things: Area) -> LUT | None:
    """Returns the table that comes nearest to a key that changes the whole picture."""
    if near_things.all() or (key.changed[~near_things] > 0).mean() <= GLOBAL_EDIT_SHARE:
        return None
    return fit_table([(key, ~near_things)])


def _changed(key: Key) -> Area:
    return cv2.absdiff(key.edited, key.source).max(axis=-1) > NOISE


def _core(area: Mask, pixels: float) -> Area:
    """Returns the area without its edge, or all of it if it is too thin."""
    core = within_distance(~area, pixels) == 0
    return core if core.any() else area > 0


def _same_detail(key: Key, where: Area) -> float:
    """Returns the correlation of the fine detail before and after the edit."""
    greys = (cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY).astype(np.float32) for rgb in (key.source, key.edited))
    before, after = ((grey - cv2.GaussianBlur(grey, (0, 0), 3))[where] for grey in greys)
    return float(before @ after / (np.linalg.norm(before) * np.linalg.norm(after) + 1))


def _usual_brightness(thing: FollowedThing) -> float:
    """Returns the median brightness of the coloured area in the first marked frame. One value for all frames avoids flicker."""
    t = next((t for t, mask in thing.masks.items() if mask.any()), None)
    if t is None:
        return 128.0
    where = (thing.mask(t) > 0) != thing.settings.invert
    return float(np.median(thing.shot.frame(t)[where] @ LUMA)) if where.any() else 128.0
