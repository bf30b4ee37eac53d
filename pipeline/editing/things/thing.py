"""A thing is a name, masks of one or more frames, and what is done with it."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any

import cv2
import numpy as np

from pipeline import params
from pipeline.editing.layers import ALWAYS, Shot
from pipeline.editing.things.following.outlines import Mask, Outlines
from pipeline.io.images.pixels import Picture, resized
from pipeline.progress import track


@dataclass(frozen=True)
class Thing:
    name: str
    settings: params.Thing
    masks: Mapping[int, Mask]
    """By their frame."""
    frames: range = ALWAYS
    """Where something is done with it."""

    def within(self, shot: range) -> "Thing":
        """Returns the thing with only the masks of this shot. Without any, it is not in the shot. A still mask also holds across cuts."""
        masks = {t: mask for t, mask in self.masks.items() if t in shot}
        if self.settings.still and self.masks and not masks:
            masks = {shot.start: self.masks[min(self.masks, key=lambda t: min(abs(t - shot[0]), abs(t - shot[-1])))]}
        return replace(self, masks=masks)

    def moved(self, offset: int, size: tuple[int, ...]) -> "Thing":
        """Returns the thing in a copy of its footage that has another start and size."""
        masks = {t + offset: resized(mask, size) for t, mask in self.masks.items()}
        return replace(self, masks=masks, frames=range(self.frames.start + offset, self.frames.stop + offset))


class Followed:
    """A thing in one shot. It is followed when a frame without a mask is first asked for."""

    def __init__(self, thing: Thing, shot: Shot) -> None:
        self.thing, self.shot = thing.within(shot.frames), shot
        self.name, self.settings = thing.name, thing.settings

    def is_active(self, t: int) -> bool:
        return t in self.thing.frames

    def mask(self, t: int) -> Mask:
        """Returns 255 inside the thing, and 0 outside."""
        if t in self.thing.masks:
            return cv2.threshold(self.thing.masks[t], 127, 255, cv2.THRESH_BINARY)[1]
        return self.follow(range(t, t + 1)).mask(t) if self.thing.masks else self.nowhere

    def matte(self, t: int, rgb: Picture) -> tuple[Mask, float]:
        """Returns the soft mask of a frame, and how sure it is."""
        if not self.thing.masks:
            return self.nowhere, 1.0
        outlines = self.follow(range(t, t + 1))
        return next(outlines.mattes(range(t, t + 1), [rgb])), outlines.coverage(t)

    @cached_property
    def largest_area(self) -> float:
        """Of its masks, in pixels."""
        return float(max(map(cv2.countNonZero, self.thing.masks.values()), default=0))

    def follow(self, frames: range) -> Outlines:
        """Follows the thing through its shot, unless these frames are known. It must have a mask there."""
        if not all(t in self._outlines for t in frames):
            for _ in track(self._outlines.follow(), self.shot.progress and f"following {self.name}", len(self.shot.frames)):
                pass
        return self._outlines

    @cached_property
    def _outlines(self) -> Outlines:
        return Outlines(self.thing.masks, self.shot, still=self.settings.still)

    @cached_property
    def nowhere(self) -> Mask:
        some = next(iter(self.thing.masks.values())) if self.thing.masks else self.shot.frame(self.shot.frames.start)
        return np.zeros(some.shape[:2], np.uint8)


def grown(mask: Mask, pixels: float) -> Mask:
    """Adds all pixels within this distance."""
    distance = cv2.distanceTransform((mask == 0).astype(np.uint8), cv2.DIST_L2, 3)
    return (distance <= pixels) * np.uint8(255)


def to_json(things: Sequence[Thing]) -> list[dict[str, Any]]:
    """Returns all but the pixels, as JSON values."""
    return [
        {"name": one.name, "settings": one.settings.counted(), "masks": [*one.masks], "frames": [one.frames.start, one.frames.stop]}
        for one in things
    ]


def masks_of(things: Sequence[Thing]) -> list[Mask]:
    return [mask for one in things for mask in one.masks.values()]


def from_json(descriptions: Sequence[dict[str, Any]], masks: Iterable[Mask]) -> list[Thing]:
    """Undoes `to_json` and `masks_of`."""
    masks = iter(masks)
    return [
        Thing(one["name"], params.Thing.model_validate(one["settings"]), {t: next(masks) for t in one["masks"]}, range(*one["frames"]))
        for one in descriptions
    ]
