"""Tells one person from the others in a video, also in frames that are minutes apart.

Poses in successive frames are linked to tracks.
The person's first track is the marked one, or else that of the clothes which are seen most and largest.
Other tracks join it if their clothes are alike, and the person could have walked there.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
from jaxtyping import Float, Float32

from pipeline.errors import InputError
from pipeline.io.images.pixels import Picture
from pipeline.io.keypoints import MIDDLE_OF_HIPS, NECK
from pipeline.preprocessing.clips.sources import Footage
from pipeline.runtime.frame_lists import consecutive_ranges
from pipeline.runtime.prefetch import read_ahead
from pipeline.runtime.progress import track
from pipeline.vision import tracking
from pipeline.vision.body_tracking import MIN_SCORE, People
from pipeline.vision.masks import Mask
from vid2vid_apps.person.figure import skeleton
from vid2vid_apps.person.figure.skeleton import END, RADIUS, START, USED_POINTS, Skeleton

SURVEYED = 30
"""The number of frames in a first look at a video."""
NEAR_ENDS = 30, 60, 120, 180, 240, 360, 480
"""It also takes the frames at these distances from both ends of a long one, where people walk in and out."""
MAX_JUMP = 0.15
"""Relative to the person's height: how far the torso may be from its last position."""
MAX_SPEED = 0.05
"""Relative to the person's height: how much further the torso may be for each frame in between."""
ALIKE = 0.25
"""The largest mean difference between the logarithms of the colours of the same clothes."""
NEIGHBOUR_FRAMES = 30
"""A frame is compared with this many frames before it, and as many after it."""
OUTLIER_FACTOR = 2.2
"""A frame is left out if it differs from these neighbours by this many times the median difference."""
SMALLEST_OUTLIER = 0.18
"""A frame that differs less than this from its neighbours is never left out."""
SIZE_COST = 0.2
"""The logarithm of the ratio of two heights counts this much towards ALIKE. Bystanders are mostly further away."""
PLACE_COST = 0.3
"""The same for a distance of one height. It only decides between people who are dressed alike."""
LIGHT = 0.7
"""The share of a change of the whole brightness that is put down to the light."""
DARK = 20.0
"""In levels. It is added before the logarithm, because dark colours are noisy."""


class Marked(NamedTuple):
    """A frame, and the mask of the person in it."""

    frame: int
    mask: Mask


@dataclass(frozen=True)
class Sighting:
    """Somebody in a frame."""

    keypoints: Float32[np.ndarray, "137 3"]
    body: Skeleton
    clothes: Float32[np.ndarray, "bones 3"]
    """The logarithm of the colour at each bone."""

    @classmethod
    def from_keypoints(cls, keypoints: np.ndarray, rgb: Picture) -> Sighting:
        (body,) = skeleton.smooth_skeletons(keypoints[None])
        return cls(keypoints, body, np.log(np.median(body.colours(rgb), axis=1) + np.float32(DARK)))

    @property
    def points(self) -> Float[np.ndarray, "n 2"]:
        """See `tracking.DetectedPoints`."""
        places = self.keypoints[USED_POINTS, :2]
        return np.stack([places.min(axis=0), places.max(axis=0), *places])

    @property
    def weights(self) -> Float32[np.ndarray, " bones"]:
        """Thick bones count more, and those outside the picture not at all."""
        is_inside = self.keypoints[:, 2] >= MIN_SCORE
        return RADIUS**2 * (is_inside[START] & is_inside[END])


Track = dict[int, Sighting]
"""By the number of the frame."""


def find_sightings(
    footage: Footage, frames: Sequence[int], title: str
) -> Iterator[tuple[int, Picture, list[Sighting]]]:
    """Yields each of these frames with its picture and everybody in it."""
    people = People(guess_outside=True)
    for t, rgb in zip(frames, track(read_ahead(footage.pictures_at(frames)), title, len(frames)), strict=True):
        yield t, rgb, [Sighting.from_keypoints(keypoints, rgb) for keypoints, _ in people.find(rgb)]


def survey(footage: Footage, marked: Marked | None) -> Track:
    """Finds the person in a few frames from all over the video, including the first and the last."""
    frames = set(np.linspace(0, footage.num_frames - 1, SURVEYED).astype(int).tolist())
    near_ends = [t for t in NEAR_ENDS if t < footage.num_frames / SURVEYED]
    frames.update(near_ends, (footage.num_frames - t for t in near_ends))
    if marked:
        frames.add(marked.frame)
    return identify_person(
        {t: people for t, _, people in find_sightings(footage, sorted(frames), "looking for the person")}, marked
    )


def identify_person(everybody: Mapping[int, Sequence[Sighting]], marked: Marked | None) -> Track:
    """Returns the track of the person, given everybody in each frame. Frames that show only others are left out."""
    # then other colours only come from a turn, or from what they hold
    is_alone = all(len(people) < 2 for people in everybody.values())
    tracks = _link_tracks(everybody, is_alone=is_alone)
    if not tracks:
        return {}
    differences = _differences(tracks)
    sizes = _heights(tracks) * [len(candidate) for candidate in tracks]
    first = _marked_track(tracks, marked) if marked else int(np.argmax((1 - differences / ALIKE).clip(0) @ sizes))
    costs = np.where(differences <= ALIKE, differences + PLACE_COST * _distances(tracks), np.inf)
    person, to_person = dict(tracks[first]), costs[first]
    remaining = set(range(len(tracks))) - {first}
    while remaining:
        nearest = min(remaining, key=to_person.__getitem__)
        if np.isinf(to_person[nearest]):
            break
        remaining.remove(nearest)
        if not _is_too_far(person, tracks[nearest]):
            person = tracks[nearest] | person
            to_person = np.minimum(to_person, costs[nearest])
    person = dict(sorted(person.items()))
    return person if is_alone else _without_outliers(person)


def _without_outliers(person: Track) -> Track:
    """Drops the frames in which the clothes differ from those around that time.

    Where two people overlap, the pose can slide onto the other one for a while.
    """
    differences = {}
    for t, sighting in person.items():
        neighbours = range(t - NEIGHBOUR_FRAMES, t + NEIGHBOUR_FRAMES + 1)
        around = {other: person[other] for other in neighbours if other in person}
        differences[t] = _differences([around, {t: sighting}])[0, 1]
    limit = max(SMALLEST_OUTLIER, OUTLIER_FACTOR * np.median([*differences.values()]))
    return {t: sighting for t, sighting in person.items() if differences[t] <= limit}


def _link_tracks(everybody: Mapping[int, Sequence[Sighting]], *, is_alone: bool) -> list[Track]:
    """Links the sightings of successive frames to tracks.

    A track ends at a gap, and where the clothes change at once. Somebody else may be there after that.
    """
    linked = (
        chain for frames in consecutive_ranges(everybody) for chain in tracking.track({t: everybody[t] for t in frames})
    )
    tracks = list[Track]()
    for chain in linked:
        for t, now in chain.items():
            if t - 1 not in chain or (not is_alone and _differences([{t: chain[t - 1]}, {t: now}])[0, 1] > ALIKE):
                tracks.append({})
            tracks[-1][t] = now
    return tracks


def _differences(tracks: Sequence[Track]) -> Float[np.ndarray, "n n"]:
    """Compares the clothes and the height of each track with those of each other one."""
    clothes = np.stack(
        [np.median([sighting.clothes for sighting in candidate.values()], axis=0) for candidate in tracks]
    )
    weights = np.stack([np.mean([sighting.weights for sighting in candidate.values()], axis=0) for candidate in tracks])
    rows = []
    for own, own_weights in zip(clothes, weights, strict=True):
        change, shared = clothes - own, np.minimum(weights, own_weights) + 1e-9
        light = np.average(change.mean(axis=2), axis=1, weights=shared)
        rows.append(np.average(np.abs(change - LIGHT * light[:, None, None]).mean(axis=2), axis=1, weights=shared))
    heights = np.log(_heights(tracks))
    return np.stack(rows) + SIZE_COST * np.abs(heights - heights[:, None])


def _distances(tracks: Sequence[Track]) -> Float[np.ndarray, "n n"]:
    """Returns how far each later track starts from the end of each earlier one, relative to the height."""
    starts, ends = (
        np.array([candidate[end(candidate)].body.points[NECK] for candidate in tracks]) for end in (min, max)
    )
    times, gaps = np.array([min(candidate) for candidate in tracks]), np.abs(ends[:, None] - starts)
    return np.where(times[:, None] < times, gaps, gaps.T) / _heights(tracks)


def _heights(tracks: Sequence[Track]) -> Float[np.ndarray, " n"]:
    return np.array([np.median([sighting.body.height for sighting in candidate.values()]) for candidate in tracks])


def _marked_track(tracks: Sequence[Track], marked: Marked) -> int:
    bodies = {n: candidate[marked.frame].body for n, candidate in enumerate(tracks) if marked.frame in candidate}
    fitting = [n for n, body in bodies.items() if body.fits(marked.mask > 127)]
    if not fitting:
        raise InputError(
            "no person was found inside source.mask: "
            "check the frame's number in its name, or paint it for another frame"
        )
    return max(fitting, key=lambda n: bodies[n].colours(marked.mask[..., None]).mean())


def _is_too_far(person: Track, other: Track) -> bool:
    """Returns whether the other track is ever too far from where the person was last seen, or is seen next."""
    known, torso = np.array(list(person)), [NECK, MIDDLE_OF_HIPS]
    for t, sighting in other.items():
        nearest = int(known[np.abs(known - t).argmin()])
        body = person[nearest].body
        distance = np.abs(body.points[torso] - sighting.body.points[torso]).mean()  # points are complex numbers
        allowed = (MAX_JUMP + MAX_SPEED * abs(nearest - t)) * body.height
        if distance > allowed:
            return True
    return False
