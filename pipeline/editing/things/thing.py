"""A thing is a name, masks of one or more frames, and what is done with it."""

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any

import cv2
import numpy as np

from pipeline import params
from pipeline.editing.layers import Shot
from pipeline.editing.things.outlines import Mask, Outlines
from pipeline.io.images.pixels import Picture, resized
from pipeline.progress import track

ALWAYS = range(-(2**31), 2**31)


@dataclass(frozen=True)
class Thing:
    name: str
    settings: params.Thing
    masks: Mapping[int, Mask]
    """By their frame."""
    thumbnails: Mapping[int, Picture] = field(default_factory=dict)
    """Of these frames, by which a model finds them again: see recognition.py."""
    frames: range = ALWAYS
    """Where something is done with it."""

    def within(self, shot: range) -> "Thing":
        """Returns the thing with only the masks of this shot. If there are none, it is not in the shot."""
        return replace(
            self,
            masks={t: mask for t, mask in self.masks.items() if t in shot},
            thumbnails={t: rgb for t, rgb in self.thumbnails.items() if t in shot},
        )

    def moved(self, places: Mapping[int, int], size: tuple[int, ...]) -> "Thing":
        """Returns the thing in a trimmed or scaled copy of its footage. `places` has the new frame of each mask."""
        offset = places[min(self.masks)] - min(self.masks)
        masks = {places[t]: resized(mask, size) for t, mask in self.masks.items()}
        return Thing(self.name, self.settings, masks, frames=range(self.frames.start + offset, self.frames.stop + offset))


class Followed:
    """A thing in one shot. It is followed when a frame without a mask is first asked for."""

    def __init__(self, thing: Thing, shot: Shot, outlines: Outlines | None = None) -> None:
        """`outlines`: those of the same masks, if the caller has them already."""
        self.thing, self.shot = thing.within(shot.frames), shot
        self.name, self.settings = thing.name, thing.settings
        self.title = f"thing {thing.name}"
        """The name of its coverage."""
        self.outlines = Outlines(self.thing.masks, shot, still=self.settings.still) if outlines is None and self.thing.masks else outlines

    def is_active(self, t: int) -> bool:
        return t in self.thing.frames

    def mask(self, t: int) -> Mask:
        """Returns 255 inside the thing, and 0 outside."""
        if t in self.thing.masks:
            return cv2.compare(self.thing.masks[t], np.array(127.0), cv2.CMP_GT)
        return self.follow(range(t, t + 1)).mask(t) if self.thing.masks else self._nowhere

    def mattes(self, frames: range, pictures: Iterable[Picture]) -> Iterator[tuple[Mask, float]]:
        """Returns the soft mask of each frame, and how sure it is."""
        if not self.thing.masks:
            return ((self._nowhere, 1.0) for _ in pictures)
        outlines = self.follow(frames)
        return zip(outlines.mattes(frames, pictures), map(outlines.coverage, frames), strict=True)

    @cached_property
    def largest_area(self) -> float:
        """Of its masks, in pixels."""
        return float(max(map(cv2.countNonZero, self.thing.masks.values()), default=0))

    def follow(self, frames: range) -> Outlines:
        """Follows the thing through its shot, unless these frames are known. It must have a mask there."""
        assert self.outlines is not None
        if not all(t in self.outlines for t in frames):
            for _ in track(self.outlines.follow(), self.shot.progress and f"following {self.name}", len(self.shot.frames)):
                pass
        return self.outlines

    @cached_property
    def _nowhere(self) -> Mask:
        return np.zeros(self.shot.frame(self.shot.frames.start).shape[:2], np.uint8)


def grown(mask: Mask, pixels: float) -> Mask:
    """Adds all pixels within this distance."""
    return cv2.compare(cv2.distanceTransform(cv2.compare(mask, np.array(0.0), cv2.CMP_EQ), cv2.DIST_L2, 3), np.array(float(pixels)), cv2.CMP_LE)


def described(things: Sequence[Thing]) -> list[dict[str, Any]]:
    """Returns all but the pixels, as JSON values."""
    return [
        {"name": one.name, "settings": one.settings.counted(), "masks": [*one.masks], "frames": [one.frames.start, one.frames.stop]}
        for one in things
    ]


def from_described(descriptions: Sequence[dict[str, Any]], masks: Iterable[Mask], thumbnails: Iterable[Picture]) -> list[Thing]:
    """`masks` and `thumbnails` are those of all things, one thing after the other."""
    masks, thumbnails = iter(masks), iter(thumbnails)
    return [
        Thing(
            one["name"],
            params.Thing.model_validate(one["settings"]),
            {t: next(masks) for t in one["masks"]},
            {t: next(thumbnails) for t in one["masks"]},
            range(*one["frames"]),
        )
        for one in descriptions
    ]


def pixels_of(things: Sequence[Thing]) -> dict[str, list[np.ndarray]]:
    return {
        "masks": [mask for one in things for mask in one.masks.values()],
        "thumbnails": [one.thumbnails[t] for one in things for t in one.masks],
    }


def things_as_arrays(things: Sequence[Thing]) -> dict[str, np.ndarray]:
    """Returns things as a model stores them."""
    if not things:
        return {}
    return {"things": np.array(json.dumps(described(things))), **{name: np.stack(found) for name, found in pixels_of(things).items()}}


def things_from_arrays(stored: Mapping[str, np.ndarray]) -> list[Thing]:
    return from_described(json.loads(str(stored["things"])), stored["masks"], stored["thumbnails"]) if "things" in stored else []
