"""A thing is a name, masks of one or more frames, and what is done with it."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, reduce
from typing import Any

import cv2
import numpy as np

from pipeline import params
from pipeline.errors import InputError
from pipeline.io.images.pixels import Picture, resized
from pipeline.runtime.frame_lists import format_frames
from pipeline.runtime.progress import track
from pipeline.vision.masks import Mask
from vid2vid_apps.edit.layers import ALWAYS
from vid2vid_apps.shared.shots import Shot
from vid2vid_apps.shared.tracking.mask_track import MaskTrack
from vid2vid_apps.shared.tracking.steady_matte import SteadyMattes, frames_around

WHOLE = 0.9
"""A mask with less than this share of the area that it has in a nearby frame may lack a part, such as a head."""
ADVICE = (
    "where it is in view, even in part, add a mask of all of it beside its other masks, as {name}/frame_NUMBER.png; "
    "list only the frames that show nothing of it in source.things.{name}.absent, as [[FIRST, LAST]], because "
    "nothing is hidden there; `vid2vid edit` does both"
)


@dataclass(frozen=True)
class MarkedThing:
    name: str
    settings: params.Thing
    masks: Mapping[int, Mask]
    """By their frame."""
    frames: range = ALWAYS
    """Where something is done with it."""
    absent: Sequence[range] = ()
    """The frames in which the user says that it cannot be seen."""

    def restrict_to_shot(self, shot: range) -> MarkedThing:
        """Returns the thing with only the masks of this shot.

        Without any masks, the thing is not in the shot. A still mask also holds across cuts.
        """
        masks = {t: mask for t, mask in self.masks.items() if t in shot}
        if self.settings.still and self.masks and not masks:
            nearest_frame = min(self.masks, key=lambda t: min(abs(t - shot[0]), abs(t - shot[-1])))
            masks = {shot.start: self.masks[nearest_frame]}
        return replace(self, masks=masks)

    def moved(self, offset: int, size: tuple[int, ...]) -> MarkedThing:
        """Returns the thing in a copy of its footage that has another start and size."""
        masks = {t + offset: resized(mask, size) for t, mask in self.masks.items()}
        frames = range(self.frames.start + offset, self.frames.stop + offset)
        absent = [range(span.start + offset, span.stop + offset) for span in self.absent]
        return replace(self, masks=masks, frames=frames, absent=absent)

    def anchors(self, shot: range) -> Mapping[int, Mask]:
        """Returns the masks for the tracker in a shot.

        The tracking of a hidden thing stops where it is absent, at empty masks.
        """
        masks = self.restrict_to_shot(shot).masks
        if not masks or self.settings.still or not self.settings.hides_footage:
            return masks
        spans = (range(max(span.start, shot.start), min(span.stop, shot.stop)) for span in self.absent)
        ends = [t for span in spans if span for t in (span[0], span[-1])]
        return dict.fromkeys(ends, np.zeros_like(next(iter(masks.values())))) | dict(masks)


class FollowedThing:
    """A thing in one shot, with its mask in each frame."""

    def __init__(self, thing: MarkedThing, shot: Shot) -> None:
        self.name, self.settings, self.frames, self.shot = thing.name, thing.settings, thing.frames, shot
        self.masks = thing.restrict_to_shot(shot.frames).masks
        """The masks that were given. Without any, the thing is not in this shot."""
        self.absent = {t for span in thing.absent for t in span if t in shot.frames}
        self._anchors = thing.anchors(shot.frames)
        self._steady = SteadyMattes(shot)
        self._is_blurred = self.settings.do == "blur" and not self.settings.invert

    def mask(self, t: int) -> Mask:
        """Returns 255 inside the thing, and 0 outside."""
        if t in self.absent:
            return self._empty_mask
        if t in self.masks:
            return cv2.threshold(self.masks[t], 127, 255, cv2.THRESH_BINARY)[1]
        mask_track = self._track_at(t)
        return self._empty_mask if mask_track is None else mask_track.mask(t)

    def matte(self, t: int, rgb: Picture) -> Mask:
        """Returns the mask with soft edges. `rgb` is frame t."""
        if t in self.absent:
            return self._empty_mask
        return self._steady.at(t, self._single_matte) if self._is_steadied(t) else self._single_matte(t, rgb)

    def _is_steadied(self, t: int) -> bool:
        """Returns whether the matte of frame t is smoothed over time. Masks that were given stay as they are."""
        has_edge = self.settings.do in ("cut_out", "colour") and bool(self.masks)
        return self.settings.steady and has_edge and not self.settings.still and t not in self.masks

    def _single_matte(self, t: int, rgb: Picture) -> Mask:
        mask_track = self._track_at(t)
        return self.mask(t) if mask_track is None else mask_track.matte(t, rgb)

    def coverage(self, t: int) -> float:
        """Returns how sure the outline is."""
        if self.may_reveal(t):
            return 0.0
        mask_track = self._track_at(t)
        return mask_track.coverage(t) if mask_track and t in self.frames and t not in self.absent else 1.0

    def may_reveal(self, t: int) -> bool:
        """Returns whether frame t may show what is to be blurred or removed.

        It is safe if its mask is sure, or if the user says that the thing is absent. The tracker cannot say that.
        """
        is_hiding = self.settings.hides_itself or self.settings.do == "blur"
        fills_holes = self.settings.do == "remove" and bool(self.masks)  # from all frames of the shot
        if not is_hiding or t in self.absent or not (t in self.frames or fills_holes):
            return False
        if (mask_track := self._track_at(t)) is None:
            return self.settings.hides_itself and not self.masks
        # If all but the thing is blurred, an empty mask reveals nothing.
        return not mask_track.is_sure(t) and (self.settings.hides_itself or bool(mask_track.mask(t).any()))

    def safe_matte(self, t: int, matte: Mask) -> Mask:
        """Returns `matte`. That of a blur also gets the parts that the tracker misses in this frame."""
        if self._is_blurred and t not in self.masks and not self.settings.still and matte.any():
            around = [self.mask(other) for other in frames_around(t, self.shot)]
            if cv2.countNonZero(self.mask(t)) < WHOLE * max(map(cv2.countNonZero, around)):
                return reduce(cv2.max, around, matte)
        return matte

    @cached_property
    def largest_area(self) -> float:
        """The area of its largest given mask, in pixels."""
        return float(max(map(cv2.countNonZero, self.masks.values()), default=0))

    def _track_at(self, t: int) -> MaskTrack | None:
        """Returns a track that has frame t, if there is one.

        The first call follows the thing through the whole shot.
        """
        return self._track if self.masks else None

    @cached_property
    def _track(self) -> MaskTrack:
        mask_track = MaskTrack(self._anchors, self.shot, still=self.settings.still)
        for _ in track(mask_track.follow(), self.shot.title(f"tracking {self.name}"), len(self.shot.frames)):
            pass
        return mask_track

    @cached_property
    def _empty_mask(self) -> Mask:
        image = next(iter(self.masks.values())) if self.masks else self.shot.frame(self.shot.frames.start)
        return np.zeros(image.shape[:2], np.uint8)


def require_hidden(things: Iterable[FollowedThing], advice: str = ADVICE) -> None:
    """Raises InputError if a frame may show what is to be hidden. A thing may be listed for each of several shots."""
    revealing = defaultdict[str, list[int]](list)
    for thing in things:
        numbers = thing.shot.numbers or range(thing.shot.frames.stop)
        revealing[thing.name] += [numbers[t] for t in thing.shot.frames if thing.may_reveal(t)]
    problems = [
        f"there is no result, because {name} has no sure mask in frame{'s' * (len(frames) > 1)} "
        f"{format_frames(frames)}: " + advice.format(name=name, number=frames[0])
        for name, frames in revealing.items()
        if frames
    ]
    if problems:
        raise InputError("\n".join(problems))


def joint_mask(things: Sequence[FollowedThing], t: int) -> Mask:
    return reduce(cv2.max, (thing.mask(t) for thing in things))


def to_json(things: Sequence[MarkedThing]) -> list[dict[str, Any]]:
    """Returns all but the pixels, as JSON values."""
    return [
        {
            "name": thing.name,
            "settings": thing.settings.key_fields(),
            "masks": [*thing.masks],
            "frames": [thing.frames.start, thing.frames.stop],
            "absent": [[span.start, span.stop] for span in thing.absent],
        }
        for thing in things
    ]


def masks_of(things: Sequence[MarkedThing]) -> list[Mask]:
    return [mask for thing in things for mask in thing.masks.values()]


def from_json(descriptions: Sequence[dict[str, Any]], masks: Iterable[Mask]) -> list[MarkedThing]:
    """Undoes `to_json` and `masks_of`."""
    masks = iter(masks)
    return [
        MarkedThing(
            entry["name"],
            params.Thing.from_key_fields(entry["settings"]),
            {t: next(masks) for t in entry["masks"]},
            range(*entry["frames"]),
            [range(*ends) for ends in entry.get("absent", ())],
        )
        for entry in descriptions
    ]
