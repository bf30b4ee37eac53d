"""The layer of paint: a word, a logo or a patch, drawn on its surface.

A region in two keyframes fades from one to the other.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import combinations, permutations

import cv2
import numpy as np

from pipeline.io.images.pixels import Picture, round_to_uint8
from pipeline.vision.boxes import Box
from pipeline.vision.masks import Weight
from pipeline.vision.warping import is_inside, sample_at
from vid2vid_apps.edit.layers import Drawn
from vid2vid_apps.edit.paint.decal import Decal, Region, grey, pixel_coordinates, ramp
from vid2vid_apps.edit.paint.mesh import Mesh, Warp, blurred
from vid2vid_apps.edit.things.thing import FollowedThing
from vid2vid_apps.shared.shots import Shot, Track

SAME_REGION = 0.4
"""Regions of two keyframes are the same if more than this share of the smaller one lies on the other."""
SAME_PAINT = 0.7
"""Two such regions have the same paint if their correlation is higher than this."""
ON_THING = 0.05
"""If more than this share of a region lies on a thing in its keyframe, the thing's mask does not hide it."""


@dataclass(frozen=True)
class Link:
    """Leads from a decal to the same region in another keyframe."""

    other: Decal
    nodes: Mesh
    """Where the decal's nodes lie in the other keyframe."""
    shown: Weight
    """1 at the pixels of the decal that the other keyframe shows, and so replaces."""


def _find_links(early: Decal, late: Decal) -> tuple[Link, Link] | None:
    """Returns the links in both directions if two decals have the same region."""
    for decal, other in ((early, late), (late, early)):
        warp, t = decal.warp(other.region.t), other.region.t
        points = warp.to_keyframe(other.pixels)
        landed = (
            decal.sample(_convex_hull(decal.mask), points)
            * decal.visibility(t, other.region.source[other.box], points, warp.scales[1])[0]
        )
        smaller = min(_convex_hull(decal.mask).sum() * abs(np.prod(warp.scales)), _convex_hull(other.mask).sum())
        if decal.at("opacity", t) > 0.5 and (landed * _convex_hull(other.mask)).sum() > SAME_REGION * smaller:
            warp = Warp(decal.patch, _aligned_mesh(decal, other, warp))
            links = (
                _make_link(decal, other, warp),
                _make_link(other, decal, Warp(other.patch, warp.to_keyframe(other.patch.nodes))),
            )
            return links if decal is early else (links[1], links[0])
    return None


def _convex_hull(mask: Weight) -> Weight:
    return cv2.fillConvexPoly(np.zeros_like(mask), cv2.convexHull(cv2.findNonZero(mask)), (1,))


def _aligned_mesh(decal: Decal, other: Decal, warp: Warp) -> Mesh:
    """Moves the mesh of a decal in another keyframe onto that keyframe's paint, if that is the same paint."""
    carried, wanted = (
        grey(np.abs(decal.sample(decal.change, warp.to_keyframe(other.pixels)))),
        grey(np.abs(other.change)),
    )
    affine = np.eye(2, 3, dtype=np.float32)
    affine[:, 2] = cv2.phaseCorrelate(blurred(carried, 1), blurred(wanted, 1))[0]
    try:
        for sigma in (3, 1):
            score, affine[:] = cv2.findTransformECC(
                blurred(carried, sigma), blurred(wanted, sigma), affine, cv2.MOTION_AFFINE
            )
    except cv2.error:  # it does not converge for different paint
        return warp.mesh
    corner = other.pixels[0, 0]
    return cv2.transform(warp.mesh - corner, affine) + corner if score > SAME_PAINT else warp.mesh


def _make_link(decal: Decal, other: Decal, warp: Warp) -> Link:
    points, source = warp.to_frame(decal.pixels), other.region.source
    visible = (
        decal.visibility(other.region.t, sample_at(source, points), decal.pixels, 1.0)[0]
        if decal.at("opacity", other.region.t) > 0.5
        else 1
    )
    return Link(other, warp.mesh, (is_inside(points, source.shape) * visible).astype(np.float32))


def _blend_keyframes(decal: Decal, links: Sequence[Link], t: int) -> tuple[Warp, Weight, float]:
    """Returns the warp of a decal, the weight of each of its pixels, and its coverage.

    They pass linearly from one keyframe to the next.
    """
    mesh, weight, coverage = decal.at("mesh", t), np.ones_like(decal.mask), float(decal.at("coverage", t))
    on_the_way = [link for link in links if (link.other.region.t - decal.region.t) * (t - decal.region.t) > 0]
    start, trust = decal.region.t, _trust(decal, t)
    for link in sorted(on_the_way, key=lambda link: abs(link.other.region.t - decal.region.t)):
        other = link.other
        if other.region.t == start:  # another region of a keyframe that has been counted
            continue
        passed = float(ramp(t, start, other.region.t))
        share = passed * _trust(other, t) / (passed * _trust(other, t) + (1 - passed) * trust)
        mesh = mesh + share * (other.warp(t).to_frame(link.nodes) - mesh)
        weight *= 1 - share * link.shown
        coverage += share * (float(other.at("coverage", t)) - coverage)
        start, trust = other.region.t, _trust(other, t)
        if passed < 1:
            break
    return Warp(decal.patch, mesh), weight, coverage


def _trust(decal: Decal, t: int) -> float:
    """Returns how much a decal's track counts in frame t. One that is lost leaves its frames to the other keyframe."""
    return float(decal.at("coverage", t) * decal.at("opacity", t)) + 1e-3


def _things_in_front(region: Region, things: Sequence[FollowedThing]) -> list[str]:
    """Returns the names of the things that can hide a region.

    A still mask is an area of the picture, and no object.
    """
    limit = ON_THING * cv2.countNonZero(region.mask)
    return [
        thing.name
        for thing in things
        if not thing.settings.still and cv2.countNonZero(thing.mask(region.t) & region.mask) <= limit
    ]


class Paint:
    """All painted regions of one shot."""

    def __init__(
        self, regions: Sequence[Region], tracks: Mapping[str, Track], shot: Shot, things: Sequence[FollowedThing] = ()
    ) -> None:
        """Cuts out the regions, and links those that are the same in two keyframes.

        `tracks` are by the name of their region: see tracks.py.

        The mattes of `things` hide paint that is not on them.
        """
        decals = [
            Decal(region, tracks[region.name], shot.frames.start, _things_in_front(region, things))
            for region in regions
        ]
        self._strokes = [decal for decal in decals if decal.region.is_stroke]
        self._of_keyframes = [decal for decal in decals if not decal.region.is_stroke]
        shown = [decal for decal in self._of_keyframes if decal.region.frames]
        self._repeated = {piece: whole for piece, whole in permutations(shown, 2) if piece.repeats(whole)}
        self._links: dict[Decal, list[Link]] = {decal: [] for decal in shown if decal not in self._repeated}
        for first, second in combinations(self._links, 2):
            if first.region.t != second.region.t and (pair := _find_links(first, second)):
                self._links[first].append(pair[0])
                self._links[second].append(pair[1])

    def draw(self, t: int, frame: Drawn) -> Drawn:
        rgb, coverage = frame.rgb.copy(), {decal.region.name: 1.0 for decal in self._of_keyframes}
        for decal, links in self._links.items():
            if t in decal.region.frames:
                warp, weight, coverage[decal.region.name] = _blend_keyframes(decal, links, t)
                _add_paint(rgb, frame, t, decal=decal, warp=warp, weight=weight)
        for piece, whole in self._repeated.items():
            coverage[piece.region.name] = (
                float(whole.at("coverage", t)) if whole in self._repeated else coverage[whole.region.name]
            )
        for region in (decal.region for decal in self._of_keyframes):
            if region.t == t and t in region.frames:
                np.copyto(rgb, region.edited, where=region.mask[..., None] > 0)
        painted = frame.with_layer(rgb, coverage)
        for decal in self._strokes:
            _add_stroke(painted, t, decal)
        return painted


def _add_stroke(frame: Drawn, t: int, decal: Decal) -> None:
    """Draws a stroke into the frame itself, and sets its coverage."""
    region = decal.region
    frame.coverage[region.name] = float(decal.at("coverage", t)) if t in region.frames else 1.0
    if t == region.t and t in region.frames:
        frame.rgb[decal.box] = round_to_uint8(decal.over(frame.rgb[decal.box]))
    elif t in region.frames:
        _add_paint(frame.rgb, frame, t, decal=decal, warp=decal.warp(t), weight=np.ones_like(decal.mask))


def _add_paint(rgb: Picture, frame: Drawn, t: int, *, decal: Decal, warp: Warp, weight: Weight) -> None:
    box = Box.around_points(warp.to_frame(decal.pixels[::4, ::4].copy()), rgb.shape).slices
    if min(rgb[box].shape[:2]) > 1 and weight.any() and decal.at("opacity", t) > 0:
        points = warp.to_keyframe(pixel_coordinates(box))
        change = decal.change_in(frame, t, box=box, points=points, scale=warp.scales[1])
        rgb[box] = round_to_uint8(
            rgb[box] + change * decal.sample(weight, points, border=cv2.BORDER_REPLICATE)[..., None]
        )
