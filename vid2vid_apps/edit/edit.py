"""Builds the layers of a shot from its things and keyframes.
Each change in a keyframe gets the simplest layer that reproduces it.

A grade is a LUT. A local change is paint if it can be followed as a surface. Only the rest needs the look's network.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

import cv2
import numpy as np

from pipeline.io.images.pixels import Picture, round_to_uint8
from pipeline.vision.boxes import Box
from pipeline.vision.masks import Mask
from vid2vid_apps.edit.grade import LUT, Grade
from vid2vid_apps.edit.keyframes.keyframe import GLOBAL_EDIT_SHARE, Keyframe, Keyframes, Limit, with_margin
from vid2vid_apps.edit.keyframes.splitting import SplitKeyframe, find_regions, fit_lut, pixels_outside, split
from vid2vid_apps.edit.keyframes.strokes import with_strokes
from vid2vid_apps.edit.layers import Drawn, Layer, render
from vid2vid_apps.edit.look.layer import Look, Network
from vid2vid_apps.edit.paint.decal import Region
from vid2vid_apps.edit.paint.layer import Paint
from vid2vid_apps.edit.paint.tracks import follow_regions, is_surface
from vid2vid_apps.edit.removal.background import Background, Fill
from vid2vid_apps.edit.things.effects import Blur, Colour, CutOutLayer, Mattes, Remove
from vid2vid_apps.edit.things.in_keyframes import Things
from vid2vid_apps.edit.things.thing import FollowedThing, require_hidden
from vid2vid_apps.shared.shots import Shot, Track

SAME_GRADE = 0.5
"""In levels of 255.
Keyframes share one LUT if its mean error on each is at most this much above that of its own LUT."""
MAX_INVERSE_ERROR = 6.0
"""In levels.
The grade is applied after the look, so the look cannot produce every colour, such as red on black and white.

A region whose colours it would miss by more is paint.
"""
SAME_PAINT = 12.0
"""In levels. A keyframe of the look shows the paint of another keyframe if it differs from it by less, on average."""
OVERLAP = 0.2
"""If more than this share of a region lies on a thing, the paint moves with that thing."""
ON_REMOVED = "paint on a removed thing moves with it: paint in a frame in which the thing is elsewhere"
LIMIT_REACH = 2
"""In pixels. The point of a limit may miss the paint by this much, as in a scaled copy of the footage."""


@dataclass
class ShotEdit:
    """The keyframes of a shot, taken apart, and its things."""

    shot: Shot
    luts: dict[int, LUT] = field(default_factory=dict)
    regions: list[Region] = field(default_factory=list)
    look_keyframes: dict[int, Keyframe] = field(default_factory=dict)
    """What the grade and the paint do not explain. The network is trained on these, and on nothing else."""
    has_look: bool = False
    """Also true if the keyframes of the look are in frames that have been cut off."""
    incomplete: set[int] = field(default_factory=set)
    """The keyframes of which a setting drops some changes."""
    things: Things = field(default_factory=Things)

    @classmethod
    def from_keyframes(
        cls, keyframes: Keyframes, shot: Shot, cut_off: Sequence[Keyframe] = (), things: Sequence[FollowedThing] = ()
    ) -> ShotEdit:
        """Splits keyframes into layers. Local changes are followed through the shot, to see which are paint.

        `cut_off`: keyframes of this shot whose frames are missing in a trimmed copy.
        Their grade and their look still apply.
        """
        edited = {
            t: keyframe for t, keyframe in keyframes.items() if keyframe.strokes is None or keyframe.changed.any()
        }
        return cls._without_strokes(edited, shot, cut_off, Things(things)).with_strokes(keyframes)

    @classmethod
    def _without_strokes(
        cls, keyframes: Keyframes, shot: Shot, cut_off: Sequence[Keyframe], things: Things
    ) -> ShotEdit:
        keyframes = things.extract_from(keyframes)
        # Keyframes that are cut off have no frame here, so they get negative ones.
        trimmed = {-1 - n: keyframe for n, keyframe in enumerate(cut_off) if keyframe.changed.any()}
        splits, looks = _split_all({**trimmed, **keyframes})
        own_splits = {t: split_keyframe for t, split_keyframe in splits.items() if t in keyframes}
        edit = cls(shot, luts=_fit_luts(own_splits) or _fit_luts(splits), things=things)
        edit.look_keyframes = {t: keyframe for t, keyframe in looks.items() if t in keyframes}
        edit.incomplete = {
            t
            for t, split_keyframe in own_splits.items()
            if not split_keyframe.is_explained or (split_keyframe.regions and split_keyframe.keyframe.carry == "grade")
        }
        candidates = [
            region for t, split_keyframe in own_splits.items() for region in edit._paint_candidates(t, split_keyframe)
        ]
        tracks = follow_regions(candidates, shot)
        for region in candidates:
            ungraded = edit._colours_before_grade(region)
            if (
                keyframes[region.t].carry == "paint"
                or ungraded is None
                or is_surface(region, tracks[region.name], shot)
            ):
                edit.regions.append(region)
            else:
                edit._add_to_look(region, ungraded)
        edit.look_keyframes = {
            t: edit._without_paint(t, keyframe, tracks) for t, keyframe in sorted(edit.look_keyframes.items())
        }
        edit.has_look = bool(looks or edit.look_keyframes)
        return edit

    def with_strokes(self, keyframes: Keyframes) -> ShotEdit:
        """Adds the strokes of the keyframes as regions, and applies their limits. It follows nothing."""
        regions = [*self.regions]
        for t, keyframe in keyframes.items():
            if keyframe.strokes is not None:
                below = keyframe.edited if keyframe.changed.any() else keyframe.source
                if self.luts and t not in self.luts:
                    below = round_to_uint8(Grade(self.luts).lut_at(t)(below))
                edited = with_strokes(below, keyframe.strokes)
                for mask in find_regions(keyframe.strokes[..., 3] > 0):
                    name = _region_name(mask, t, self.shot, regions)
                    alpha = keyframe.strokes[..., 3]
                    regions.append(Region(name, t, keyframe.source, below, edited, mask, is_stroke=True, alpha=alpha))
        limited = [
            _with_limit(region, keyframes[region.t].limits) if region.t in keyframes else region for region in regions
        ]
        return replace(self, regions=limited)

    @property
    def is_only_look(self) -> bool:
        return not self.luts and not self.regions and not self.things.followed

    def render(self, network: Network, frames: range) -> Iterator[Drawn]:
        """Does the slow steps, or finds their results in the store, and yields these frames.

        `network` is only called for a look. Raises InputError if a frame may show what is to be hidden.
        """
        require_hidden(self.things.followed)
        layers = self.layers(
            fill=Background(self.things.hole(), self.shot).fill if self.things.removed else None,
            look=Look(network, self.look_keyframes, self.shot) if self.has_look else None,
            tracks=follow_regions(self.regions, self.shot),
        )
        return render(layers, self.shot, frames)

    def layers(self, *, fill: Fill | None, look: Layer | None, tracks: Mapping[str, Track]) -> list[Layer]:
        """Returns the layers from the bottom to the top.
        The arguments come from slow steps; the page passes what it has so far.

        `fill` puts in the background behind removed things. `tracks` are those of the paint.
        Paint without one is left out.
        """
        layers: list[Layer | None] = [
            Mattes(self.things.followed),
            Remove(self.things.removed, fill) if fill else None,
            look,
            Grade(self.luts) if self.luts else None,
            Colour(self.things.luts),
            Paint([region for region in self.regions if region.name in tracks], tracks, self.shot, self.things.staying),
            Blur(self.things.with_action("blur")),
            CutOutLayer(self.things.with_action("cut_out")),
        ]
        return [layer for layer in layers if layer]

    def describe_keyframe(self, t: int) -> str:
        """Says what was found in the keyframe at frame t."""
        count = sum(region.t == t for region in self.regions)
        contents = [*self.things.findings.get(t, []), *(["a grade"] if t in self.luts else [])]
        if count:
            contents.append("paint in 1 region" if count == 1 else f"paint in {count} regions")
        if t in self.look_keyframes:
            contents.append("a look, which needs a training")
        sentence = " and ".join(contents) or "nothing to carry"
        if any(region.t == t and self.is_on_removed(region) for region in self.regions):
            return f"{sentence}; {ON_REMOVED}"
        if t in self.incomplete:
            return f"{sentence}; your setting drops its other changes"
        is_painted_without_look = (
            count and t not in self.look_keyframes and any(map(_is_global, self.look_keyframes.values()))
        )
        if is_painted_without_look:
            return f"{sentence}, which keeps its own colours and does not get the look"
        return sentence

    def is_on_removed(self, region: Region) -> bool:
        overlaps = (cv2.countNonZero(thing.mask(region.t) & region.mask) for thing in self.things.removed)
        return max(overlaps, default=0) > OVERLAP * cv2.countNonZero(region.mask)

    def _paint_candidates(self, t: int, split_keyframe: SplitKeyframe) -> list[Region]:
        """Returns the local changes of a keyframe as regions. Each becomes paint, or joins the look."""
        if split_keyframe.keyframe.carry == "grade":
            return []
        source, edited, below = split_keyframe.keyframe.source, split_keyframe.keyframe.edited, split_keyframe.graded
        if self.luts:
            lut = Grade(self.luts).lut_at(t)
            below = round_to_uint8(lut(source))
            if not split_keyframe.lut:  # this keyframe has no grade, so its paint gets that of the shot
                edited = round_to_uint8(lut(edited))
        regions = list[Region]()
        for mask in split_keyframe.regions:
            regions.append(Region(_region_name(mask, t, self.shot, regions), t, source, below, edited, mask))
        return regions

    def _without_paint(self, t: int, keyframe: Keyframe, tracks: Mapping[str, Track]) -> Keyframe:
        """Returns a keyframe of the look without the paint of other keyframes, which a corrected draft shows.

        The look must not learn that paint, so the look around it is continued there.
        """
        others = [region for region in self.regions if region.t != t]
        if not others or not _is_global(keyframe):
            return keyframe
        paint = Paint(others, tracks, self.shot)
        drawn = paint.draw(t, Drawn(keyframe.source, rgb=keyframe.edited))
        alone = paint.draw(t, Drawn(keyframe.source, rgb=keyframe.source))
        is_paint = (alone.rgb != keyframe.source).any(axis=-1)
        if not is_paint.any() or cv2.absdiff(drawn.rgb, keyframe.edited)[is_paint].mean() > SAME_PAINT:
            return keyframe
        return replace(keyframe, edited=cv2.inpaint(keyframe.edited, with_margin(is_paint), 3, cv2.INPAINT_TELEA))

    def _colours_before_grade(self, region: Region) -> Picture | None:
        """Returns the colours that the grade turns into those of the region, or None if there are none."""
        if not self.luts:
            return region.edited
        lut, inside = Grade(self.luts).lut_at(region.t), region.mask > 0
        box = Box.around_mask(region.mask).slices
        ungraded = region.source.copy()
        ungraded[box] = lut.inverse(region.edited[box], start=region.source[box])
        error = np.abs(lut(ungraded[box]) - region.edited[box])[inside[box]].mean()
        return ungraded if error < MAX_INVERSE_ERROR else None

    def _add_to_look(self, region: Region, ungraded: Picture) -> None:
        earlier = self.look_keyframes[region.t].edited if region.t in self.look_keyframes else region.source
        edited = np.where(region.mask[..., None] > 0, ungraded, earlier)
        self.look_keyframes[region.t] = Keyframe(
            region.source, edited, with_margin((edited != region.source).any(axis=-1))
        )


def lut_for_other_footage(keyframes: Keyframes) -> LUT | None:
    """Returns the first grade of these keyframes. Unlike paint, it needs no frame of theirs."""
    splits, _ = _split_all({t: keyframe for t, keyframe in keyframes.items() if keyframe.changed.any()})
    return next(iter(_fit_luts(splits).values()), None)


def _split_all(keyframes: Keyframes) -> tuple[dict[int, SplitKeyframe], dict[int, Keyframe]]:
    """Returns the keyframes that can be taken apart, and those that are a look as a whole."""
    splits = {t: split(keyframe) for t, keyframe in keyframes.items() if keyframe.carry != "look"}
    splits = {
        t: split_keyframe
        for t, split_keyframe in splits.items()
        if split_keyframe.is_explained or split_keyframe.keyframe.carry != "auto"
    }
    if any(_is_global(keyframe) for t, keyframe in keyframes.items() if t not in splits):
        # That look has its own colours, and a LUT on top of it would change them twice.
        splits = {
            t: split_keyframe
            for t, split_keyframe in splits.items()
            if not split_keyframe.lut or split_keyframe.keyframe.carry != "auto"
        }
    looks = {
        t: Keyframe(keyframe.source, keyframe.edited, keyframe.changed)
        for t, keyframe in keyframes.items()
        if t not in splits
    }
    return splits, looks


def _is_global(keyframe: Keyframe) -> bool:
    return bool((keyframe.changed > 0).mean() > GLOBAL_EDIT_SHARE)


def _fit_luts(splits: Mapping[int, SplitKeyframe]) -> dict[int, LUT]:
    """Returns the LUT of each keyframe that has a grade.

    Keyframes with the same grade get one LUT, which has seen the colours of all of them.
    """
    graded = {t: result for t, result in splits.items() if result.lut or result.keyframe.carry == "grade"}
    unpainted = {
        t: (
            result.keyframe,
            pixels_outside(result.regions if result.lut and result.is_explained else [], result.keyframe),
        )
        for t, result in graded.items()
    }
    luts = {t: result.lut or fit_lut([unpainted[t]]) for t, result in graded.items()}
    if len(luts) < 2:
        return luts
    shared = fit_lut([*unpainted.values()])

    def error(lut: LUT, t: int) -> float:
        keyframe, where = unpainted[t]
        return float(np.abs(lut(keyframe.source) - keyframe.edited)[where].mean())

    is_same = all(error(shared, t) < error(own_lut, t) + SAME_GRADE for t, own_lut in luts.items())
    return dict.fromkeys(luts, shared) if is_same else luts


def _region_name(mask: Mask, t: int, shot: Shot, others: Sequence[Region]) -> str:
    left, top, width, height = Box.around_mask(mask)
    name = f"paint at ({left + width // 2}, {top + height // 2}) in frame {shot.numbers[t] if shot.numbers else t}"
    return f"{name}, number {len(others) + 1}" if any(region.name == name for region in others) else name


def has_paint_at(region: Region, x: int, y: int) -> bool:
    rows = slice(max(y - LIMIT_REACH, 0), y + LIMIT_REACH + 1)
    columns = slice(max(x - LIMIT_REACH, 0), x + LIMIT_REACH + 1)
    return bool(region.mask[rows, columns].any())


def _with_limit(region: Region, limits: Sequence[Limit]) -> Region:
    """Returns the region with the frames of the first limit at whose point it has paint."""
    height, width = region.mask.shape
    for limit in limits:
        if limit.is_stroke == region.is_stroke and has_paint_at(region, int(limit.x * width), int(limit.y * height)):
            return replace(region, frames=range(region.t + limit.start, region.t + limit.stop))
    return region
