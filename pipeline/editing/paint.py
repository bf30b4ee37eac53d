"""The layer of paint: a word, a logo or a patch from a key, followed through the shot and drawn on its surface.

The track of a place has these arrays, with one entry for each frame of the shot:
    mesh       where the nodes of the patch lie
    light      log(brightness / brightness in the key) for red, green and blue, on a grid over the patch
    shadow     the same for shadows that pass over it, in grey, on a finer grid
    hidden     bits on a grid over the patch: where something may hide the surface
    agreement  the correlation with the key of all that lies under the paint; NaN outside the picture
    opacity    falls to 0 where the surface is lost or turns away
    coverage   how sure the paint is
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import combinations, permutations
from typing import ClassVar

import cv2
import numpy as np

from pipeline import progress
from pipeline.editing.decal import Arrays, Decal, Place, dilated, edges, grey, log_grey, pixels_of, ramp
from pipeline.editing.layers import Drawn, Shot, Track
from pipeline.editing.mesh import Mesh, Warp, blurred, bounds, grid, is_inside, sampled
from pipeline.editing.surface import MATCH, Follower, Frame, correlation
from pipeline.editing.tracks import pixel_hash, stored_tracks
from pipeline.io.images.pixels import Picture, as_levels
from pipeline.prefetch import ahead
from pipeline.warping import Weight

__all__ = ["Paint", "Place", "follow_places", "is_surface"]

TRACK_VERSION = 1
"""Raise it when a change of the code changes tracks, so that stored ones are not used."""
LIGHT_GRID, SHADOW_GRID, HIDDEN_GRID = 12, 32, 64
"""Points along each side of the patch."""
FADE, PATIENCE = 3, 50
"""In frames: how fast lost paint fades out, and how long a surface that never shows again counts as hidden."""
CLEAR_MATCH = (0.75, 0.9)
"""A surface behind a real thing has more than the second; one that falls apart has less."""
STILL = 1.0
"""In pixels for each frame. A slower surface can be carried by the camera's motion alone."""
STRETCH = (2.5, 5.0)
"""Magnifications: above the first, paint starts to look drawn out."""
EDGE_ON = (0.16, 0.08)
"""Ratios of the smallest to the largest magnification, between which paint fades as its surface turns away."""
HOLDS, TEST_FRAMES = 0.8, range(6, 49)
"""A surface has at least this agreement in a quarter of the frames at these distances from its key. Walking animals have less."""
LARGE, KEEPS_EDGES = 0.02, 0.6
"""An edit may belong to a thing if it covers this share of the frame, or if its edges correlate this well with the footage's."""
SAME_PLACE, SAME_PAINT = 0.4, 0.7
"""Two keys have the same place if this share of the smaller one lies on the other; the same paint at this correlation."""


def follow_places(places: Sequence[Place], shot: Shot) -> list[Arrays]:
    """Returns the track of each place. It depends only on the footage, and on the place's frame and mask."""
    if not places:
        return []
    keys = [place.t for place in places]
    backwards = _followed(places, shot, range(max(keys), shot.frames.start - 1, -1))
    forwards = _followed(places, shot, range(min(keys), shot.frames.stop))
    return [{name: np.concatenate([one[name][:0:-1], other[name]]) for name in one} for one, other in zip(backwards, forwards, strict=True)]


def is_surface(place: Place, track: Arrays, shot: Shot) -> bool:
    """False for an edit of a thing that changes its shape. Small paint with shapes of its own is always on a surface."""
    decal = Decal(place, track, shot.frames.start)
    before, after = (edges(one)[decal.mask > 0] for one in (decal.below, decal.below + decal.change))
    before, after = before - before.mean(), after - after.mean()
    keeps_edges = before @ after > KEEPS_EDGES * np.linalg.norm(before) * np.linalg.norm(after)
    if not keeps_edges and decal.mask.sum() < LARGE * place.mask.size:
        return True
    is_known, distance = ~np.isnan(track["agreement"]), np.abs(np.array(shot.frames) - place.t)
    nearest = min(TEST_FRAMES.start, distance[is_known].max() // 2)
    return bool(np.quantile(track["agreement"][is_known & (distance >= nearest) & (distance < TEST_FRAMES.stop)], 0.75) > HOLDS)


def _followed(places: Sequence[Place], shot: Shot, frames: range) -> list[Arrays]:
    """Returns the tracks in one direction of time. Each starts at its key."""
    followers = [Follower(place.source, place.mask) for place in places]
    records, before = [[_record(follower)] for follower in followers], None
    for frame in progress.track(ahead(map(Frame, frames, shot.in_order(frames))), shot.progress, len(frames)):
        camera = np.eye(3) if before is None else frame.camera_motion(before)
        for place, follower, record in zip(places, followers, records, strict=True):
            if (frame.t - place.t) * frames.step > 0:
                follower.step(frame, camera)
                record.append(_record(follower))
        before = frame
    return [_with_hindsight({name: np.stack([one[name] for one in record]) for name in record[0]}) for record in records]


def _record(follower: Follower) -> Arrays:
    now, patch, painted = follower.last, follower.patch, follower.painted
    hidden = dilated(now.inside - now.visible, 2) if now.is_seen else np.ones_like(now.inside)
    is_outside = is_inside(now.warp.to_frame(patch.pixels), follower.source.shape)[painted > 0].mean() < 0.5
    return {
        "mesh": now.warp.mesh,
        "light": _on_grid(now.light, LIGHT_GRID).astype(np.float16),
        "shadow": _on_grid(now.shadow, SHADOW_GRID).astype(np.float16),
        "hidden": np.packbits(_on_grid(hidden, HIDDEN_GRID) > 0, axis=-1),
        "agreement": np.array(
            np.nan if is_outside else correlation(follower.log_key, log_grey(now.shown), painted * now.inside), np.float32
        ),
        "match": np.array(now.match if now.is_seen else 0.0),
        "visible": np.array((now.visible * painted).sum() / max((now.inside * painted).sum(), 1)),
        "speed": np.array(np.linalg.norm(follower.velocity)),
        "scales": np.array(now.warp.scales),
    }


def _on_grid(image: np.ndarray, side: int) -> np.ndarray:
    return sampled(image, grid(np.linspace(0, image.shape[1] - 1, side), np.linspace(0, len(image) - 1, side)))


def _with_hindsight(track: Arrays) -> Arrays:
    """Judges each gap in which the surface was not seen: hidden, outside the picture, or lost."""
    match, visible, speed = (track.pop(name) for name in ("match", "visible", "speed"))
    larger, smaller = track.pop("scales").T
    is_outside = np.isnan(track["agreement"])
    sure = ramp(match, MATCH, 2 * MATCH) * _really_hidden(visible, match)
    last_inside = np.maximum.accumulate(np.arange(len(match)) * ~is_outside)
    has_left = is_outside & (np.maximum(match[last_inside], match[np.maximum(last_inside - FADE, 0)]) > 2 * MATCH)
    coverage = np.where(is_outside, has_left, sure * ramp(larger, *STRETCH[::-1]))
    opacity = ramp(match, MATCH, 1.4 * MATCH)
    for start, stop in np.flatnonzero(np.diff(np.r_[True, match > 0, True])).reshape(-1, 2):
        gap, age = slice(start, stop), np.arange(stop - start)
        was_covered = visible[start - 1] < 0.5 and sure[start - 1] > 0.9 and speed[start - 1] < STILL and not is_outside[start]
        opacity[gap] = _bridge(track["mesh"], gap) if stop < len(match) else opacity[start - 1] * ramp(age, FADE - 1, -1)
        coverage[gap] = np.max([opacity[gap], has_left[gap], was_covered * ramp(age, 2 * PATIENCE, PATIENCE)], axis=0)
    opacity *= ramp(smaller / larger, *EDGE_ON[::-1])
    return track | {"opacity": opacity, "coverage": coverage.astype(np.float32)}


def _really_hidden(visible: np.ndarray, match: np.ndarray) -> np.ndarray:
    """Paint that never shows again may have been lost. It counts as hidden only while the rest of its surface matches clearly."""
    shows_again = np.maximum.accumulate(visible[::-1])[::-1]
    has_started = visible[:2].min() > 0.3  # else the track has kept to the surroundings from its first step
    return np.maximum(ramp(shows_again, 0.2, 0.7), has_started * ramp(match, *CLEAR_MATCH))


def _bridge(meshes: np.ndarray, gap: slice) -> float:
    """Leads the meshes of a gap to where the surface was found again. Returns 1 if that is near where it was expected, else 0."""
    found = meshes[gap.stop]
    error = found - (2 * meshes[gap.stop - 1] - meshes[max(gap.stop - 2, 0)])
    meshes[gap] += np.linspace(0, 1, gap.stop - gap.start + 2)[1:-1, None, None, None] * error
    return float(ramp(float(np.linalg.norm(error.mean(axis=(0, 1))) / np.linalg.norm(found[-1, -1] - found[0, 0])), 0.4, 0.2))


@dataclass(frozen=True)
class Link:
    """Leads from a decal to the same place in another key."""

    other: Decal
    nodes: Mesh
    """Where the decal's nodes lie in the other key."""
    shown: Weight
    """1 at the pixels of the decal that the other key shows, and so replaces."""


def _links(early: Decal, late: Decal) -> tuple[Link, Link] | None:
    """Returns the links in both directions if two decals have the same place."""
    for one, other in ((early, late), (late, early)):
        warp, t = one.warp(other.place.t), other.place.t
        points = warp.to_key(other.pixels)
        landed = one.taken(_hull(one.mask), points) * one.visible(t, other.place.source[other.box], points, warp.scales[1])
        smaller = min(_hull(one.mask).sum() * abs(np.prod(warp.scales)), _hull(other.mask).sum())
        if one.at("opacity", t) > 0.5 and (landed * _hull(other.mask)).sum() > SAME_PLACE * smaller:
            warp = Warp(one.patch, _registered(one, other, warp))
            links = _link(one, other, warp), _link(other, one, Warp(other.patch, warp.to_key(other.patch.nodes)))
            return links if one is early else (links[1], links[0])
    return None


def _hull(mask: Weight) -> Weight:
    return cv2.fillConvexPoly(np.zeros_like(mask), cv2.convexHull(cv2.findNonZero(mask)), (1,))


def _registered(one: Decal, other: Decal, warp: Warp) -> Mesh:
    """Moves the mesh of a decal in another key onto that key's paint, if that is the same paint."""
    carried, wanted = grey(np.abs(one.taken(one.change, warp.to_key(other.pixels)))), grey(np.abs(other.change))
    affine = np.eye(2, 3, dtype=np.float32)
    affine[:, 2] = cv2.phaseCorrelate(blurred(carried, 1), blurred(wanted, 1))[0]
    try:
        for sigma in (3, 1):
            score, affine[:] = cv2.findTransformECC(blurred(carried, sigma), blurred(wanted, sigma), affine, cv2.MOTION_AFFINE)
    except cv2.error:  # it does not converge for different paint
        return warp.mesh
    corner = other.pixels[0, 0]
    return cv2.transform(warp.mesh - corner, affine) + corner if score > SAME_PAINT else warp.mesh


def _link(one: Decal, other: Decal, warp: Warp) -> Link:
    points, source = warp.to_frame(one.pixels), other.place.source
    visible = one.visible(other.place.t, sampled(source, points), one.pixels, 1.0) if one.at("opacity", other.place.t) > 0.5 else 1
    return Link(other, warp.mesh, (is_inside(points, source.shape) * visible).astype(np.float32))


def _blended(decal: Decal, links: Sequence[Link], t: int) -> tuple[Warp, Weight, float]:
    """Returns the warp of a decal, the weight of each of its pixels, and its coverage. They pass linearly from one key to the next."""
    mesh, weight, coverage = decal.at("mesh", t), np.ones_like(decal.mask), float(decal.at("coverage", t))
    on_the_way = [link for link in links if (link.other.place.t - decal.place.t) * (t - decal.place.t) > 0]
    start, trust = decal.place.t, _trust(decal, t)
    for link in sorted(on_the_way, key=lambda link: abs(link.other.place.t - decal.place.t)):
        other = link.other
        if other.place.t == start:  # another place of a key that has been counted
            continue
        passed = float(ramp(t, start, other.place.t))
        share = passed * _trust(other, t) / (passed * _trust(other, t) + (1 - passed) * trust)
        mesh = mesh + share * (other.warp(t).to_frame(link.nodes) - mesh)
        weight *= 1 - share * link.shown
        coverage += share * (float(other.at("coverage", t)) - coverage)
        start, trust = other.place.t, _trust(other, t)
        if passed < 1:
            break
    return Warp(decal.patch, mesh), weight, coverage


def _trust(decal: Decal, t: int) -> float:
    """A track that is lost leaves its frames to the other key."""
    return float(decal.at("coverage", t) * decal.at("opacity", t)) + 1e-3


@dataclass(frozen=True)
class Paint:
    """All painted places of one shot."""

    kind: ClassVar[str] = "paint"
    places: Sequence[Place]

    def follow(self, shot: Shot) -> Track:
        def describe(place: Place) -> dict[str, object]:
            return {"paint": TRACK_VERSION, "key": place.t - shot.frames.start, "mask": pixel_hash(place.mask)}

        tracks = stored_tracks(shot, self.places, describe, follow_places)
        return {place.name: track for place, track in zip(self.places, tracks, strict=True)}

    def draw(self, track: Track, shot: Shot, frames: range, below: Iterable[Drawn]) -> Iterator[Drawn]:
        decals = [Decal(place, track[place.name], shot.frames.start) for place in self.places]
        repeated = {part: whole for part, whole in permutations(decals, 2) if part.repeats(whole)}
        links: dict[Decal, list[Link]] = {decal: [] for decal in decals if decal not in repeated}
        for one, other in combinations(links, 2):
            if one.place.t != other.place.t and (pair := _links(one, other)):
                links[one].append(pair[0])
                links[other].append(pair[1])
        for t, frame in zip(frames, below, strict=True):
            rgb, coverage = frame.rgb.copy(), {}
            for decal in links:
                warp, weight, coverage[decal.place.name] = _blended(decal, links[decal], t)
                _add_paint(rgb, frame, t, decal=decal, warp=warp, weight=weight)
            for part, whole in repeated.items():
                coverage[part.place.name] = coverage.get(whole.place.name, float(whole.at("coverage", t)))
            for place in self.places:
                if place.t == t:
                    np.copyto(rgb, place.edited, where=place.mask[..., None] > 0)
            yield frame.with_layer(rgb, coverage)


def _add_paint(rgb: Picture, frame: Drawn, t: int, *, decal: Decal, warp: Warp, weight: Weight) -> None:
    box = bounds(warp.to_frame(decal.pixels[::4, ::4].copy()), rgb.shape, 0)
    if min(rgb[box].shape[:2]) > 1 and weight.any() and decal.at("opacity", t) > 0:
        points = warp.to_key(pixels_of(box))
        change = decal.change_in(frame, t, box=box, points=points, scale=warp.scales[1])
        rgb[box] = as_levels(rgb[box] + change * decal.taken(weight, points, border=cv2.BORDER_REPLICATE)[..., None])
