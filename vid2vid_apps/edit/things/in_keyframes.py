"""Takes out of the keyframes what belongs to things: their colours, and what is behind removed ones.

A keyframe may also be a corrected draft, which shows the things as they are in the result.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial

import cv2
import numpy as np

from pipeline.errors import InputError
from pipeline.io.images.pixels import LUMA, Picture, round_to_uint8
from pipeline.vision.masks import Area, Mask, within_distance
from vid2vid_apps.edit.grade import LUT
from vid2vid_apps.edit.keyframes.keyframe import GLOBAL_EDIT_SHARE, NOISE, Keyframe, Keyframes, with_margin
from vid2vid_apps.edit.keyframes.splitting import fit_lut
from vid2vid_apps.edit.removal.background import Hole
from vid2vid_apps.edit.things.pixels import blurred_inside, blurred_outside, tint_lut, with_lut
from vid2vid_apps.edit.things.thing import FollowedThing, joint_mask

REACH = 0.02
"""As a share of the longer side.
Changes this near to a thing belong to it, because nobody paints exactly within an outline."""
EDGE = 2
"""In pixels. Colours this near to the outline are mixed with the background."""
COLOURED_SHARE = 0.3
"""A keyframe gives a thing its colours if it changes this share of it."""
PAINTED = 24.0
"""In levels of 255. In a draft, a pixel that differs more from the blurred or coloured thing is paint on it."""
STILL_THERE = 0.5
"""If the detail of a keyframe correlates this well with that of its frame, it still shows the thing."""


@dataclass
class Things:
    """The things of a shot, with what its keyframes say about them."""

    followed: Sequence[FollowedThing] = ()
    plates: dict[int, tuple[Picture, Mask]] = field(default_factory=dict)
    findings: dict[int, list[str]] = field(default_factory=dict)
    """For each keyframe, the phrases that tell the user what was found in it."""
    _coloured: dict[str, list[tuple[Keyframe, Area]]] = field(default_factory=dict)

    def with_action(self, action: str) -> list[FollowedThing]:
        return [thing for thing in self.followed if thing.settings.do == action]

    @property
    def removed(self) -> list[FollowedThing]:
        return [thing for thing in self.with_action("remove") if thing.masks]

    @property
    def staying(self) -> list[FollowedThing]:
        return [thing for thing in self.followed if thing.settings.do != "remove" and thing.masks]

    def hole(self) -> Hole:
        """Returns what is to be removed.

        Frames outside the range of a removed thing have a hole, too, because it hides the background there.
        """
        casting = tuple(thing.mask for thing in self.removed if thing.settings.shadow)
        return Hole(
            partial(joint_mask, self.removed),
            partial(joint_mask, self.staying) if self.staying else None,
            self.plates,
            casting,
        )

    @cached_property
    def luts(self) -> dict[FollowedThing, LUT]:
        """Of the things that get other colours."""
        return {thing: lut for thing in self.with_action("colour") if (lut := self._lut(thing))}

    def _lut(self, thing: FollowedThing) -> LUT | None:
        """Returns None if the colours should come from a keyframe, but no keyframe of this shot gives any."""
        if thing.settings.colour:
            return tint_lut(thing.settings.colour, _usual_brightness(thing))
        return fit_lut(self._coloured[thing.name]) if thing.name in self._coloured else None

    def require_colours(self) -> None:
        for thing in self.with_action("colour"):
            if thing.masks and not thing.settings.colour and thing.name not in self._coloured:
                first, last = (thing.shot.numbers[thing.shot.frames[end]] for end in (0, -1))
                problem = f"no keyframe of frames {first} to {last} changes the colours of {thing.name}"
                raise InputError(
                    f'{problem}: colour it in one, or name a colour in source.things, as in {thing.name}: "#2060ff"'
                )

    def extract_from(self, keyframes: Keyframes) -> dict[int, Keyframe]:
        """Records what the keyframes say about things, and returns the keyframes without that.

        Keyframes that have nothing else are left out.
        """
        rest = {t: self._without_things(t, keyframe) for t, keyframe in keyframes.items()}
        return {t: keyframe for t, keyframe in rest.items() if keyframe is keyframes[t] or keyframe.changed.any()}

    def _without_things(self, t: int, keyframe: Keyframe) -> Keyframe:
        things = [
            thing for thing in self.followed if t in thing.frames and thing.settings.do in ("remove", "colour", "blur")
        ]
        masks = {thing: thing.safe_matte(t, thing.mask(t)) for thing in things}
        areas = {
            thing: area for thing, mask in masks.items() if (area := ~mask if thing.settings.invert else mask).any()
        }
        if not areas:
            return keyframe
        near = {thing: within_distance(area, REACH * max(area.shape)) > 0 for thing, area in areas.items()}
        grade = _grade_outside(keyframe, np.any([*near.values()], axis=0))
        graded_keyframe = replace(keyframe, source=round_to_uint8(grade(keyframe.source))) if grade else keyframe
        explained = np.zeros(keyframe.changed.shape, bool)
        for thing, area in areas.items():
            if thing.settings.do == "remove":
                if self._record_plate(t, graded_keyframe, thing=thing, near=near[thing], grade=grade):
                    explained |= near[thing]
            elif thing.settings.do == "colour" and not thing.settings.colour:
                if self._record_colours(t, graded_keyframe, thing=thing, area=area):
                    explained |= near[thing]
            else:
                explained |= self._pixels_from_draft(t, graded_keyframe, thing=thing, area=area)
        if not explained.any():
            return keyframe
        edited = np.where(explained[..., None], graded_keyframe.source, keyframe.edited)
        return replace(
            keyframe,
            edited=edited,
            changed=keyframe.changed if grade else with_margin((edited != keyframe.source).any(axis=-1)),
        )

    def _record_plate(self, t: int, keyframe: Keyframe, *, thing: FollowedThing, near: Area, grade: LUT | None) -> bool:
        """Records what is behind the thing if somebody has painted it out, and returns whether that is so."""
        gap = REACH * max(near.shape) / 2
        # Close the gaps in it.
        painted = ~within_distance(
            ~within_distance(255 * (_changed_pixels(keyframe) & near).astype(np.uint8), gap), gap - 1
        )
        on_thing = (painted > 0) & (thing.mask(t) > 0)
        if not on_thing.any() or _detail_correlation(keyframe, on_thing) > STILL_THERE:
            return False
        picture = keyframe.edited.copy()
        if grade:  # the background is filled in below the grade
            picture[near] = grade.inverse(picture[near][:, None], start=picture[near][:, None])[:, 0]
        earlier, where = self.plates.get(t, (picture, painted))
        self.plates[t] = np.where(near[..., None], picture, earlier), painted | where
        self.findings.setdefault(t, []).append(f"what is behind {thing.name}")
        return True

    def _record_colours(self, t: int, keyframe: Keyframe, *, thing: FollowedThing, area: Mask) -> bool:
        """Records the colours of the thing if somebody has coloured it, and returns whether that is so."""
        inside = _core(area, EDGE)
        if _changed_pixels(keyframe)[inside].mean() < COLOURED_SHARE:
            return False
        self._coloured.setdefault(thing.name, []).append((keyframe, inside))
        prefix = "everything but " if thing.settings.invert else ""
        self.findings.setdefault(t, []).append(f"the colours of {prefix}{thing.name}")
        return True

    def _pixels_from_draft(self, t: int, keyframe: Keyframe, *, thing: FollowedThing, area: Mask) -> Area:
        """Returns the pixels that show the blur or the colour of the settings."""
        if thing.settings.do == "colour" and (lut := self._lut(thing)):
            expected = with_lut(keyframe.source, lut, area)
        elif thing.settings.invert:
            expected = blurred_outside(keyframe.source, ~area, thing.settings.strength)
        else:
            expected = blurred_inside(keyframe.source, area, thing.largest_area, thing.settings.strength)
        to_expected, to_source = (cv2.absdiff(keyframe.edited, rgb).max(axis=-1) for rgb in (expected, keyframe.source))
        if np.median(to_expected[area > 0]) >= np.median(to_source[area > 0]):
            return np.zeros(area.shape, bool)
        reach = REACH * max(area.shape)
        is_near = within_distance(area | cv2.absdiff(expected, keyframe.source).max(axis=-1), reach) > 0
        return is_near & ~(_core(area, reach / 2) & (to_expected > PAINTED))


def _grade_outside(keyframe: Keyframe, near_things: Area) -> LUT | None:
    """Returns the LUT that comes nearest to a keyframe that changes the whole picture."""
    if near_things.all() or (keyframe.changed[~near_things] > 0).mean() <= GLOBAL_EDIT_SHARE:
        return None
    return fit_lut([(keyframe, ~near_things)])


def _changed_pixels(keyframe: Keyframe) -> Area:
    return cv2.absdiff(keyframe.edited, keyframe.source).max(axis=-1) > NOISE


def _core(area: Mask, pixels: float) -> Area:
    """Returns the area without its edge, or all of it if it is too thin."""
    core = within_distance(~area, pixels) == 0
    return core if core.any() else area > 0


def _detail_correlation(keyframe: Keyframe, where: Area) -> float:
    """Returns the correlation of the fine detail before and after the edit."""
    greys = (cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY).astype(np.float32) for rgb in (keyframe.source, keyframe.edited))
    before, after = ((grey - cv2.GaussianBlur(grey, (0, 0), 3))[where] for grey in greys)
    return float(before @ after / (np.linalg.norm(before) * np.linalg.norm(after) + 1))


def _usual_brightness(thing: FollowedThing) -> float:
    """Returns the median brightness of the coloured area in the first marked frame.

    One value for all frames avoids flicker.
    """
    t = next((t for t, mask in thing.masks.items() if mask.any()), None)
    if t is None:
        return 128.0
    where = (thing.mask(t) > 0) != thing.settings.invert
    return float(np.median(thing.shot.frame(t)[where] @ LUMA)) if where.any() else 128.0
