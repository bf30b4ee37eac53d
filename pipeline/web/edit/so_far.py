"""Stand-ins for what has not been computed yet, so that each frame can be drawn at any time."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from copy import copy
from dataclasses import dataclass
from functools import reduce
from typing import ClassVar

import cv2
import numpy as np

from pipeline.editing.decal import Arrays
from pipeline.editing.layers import Drawn, Shot, Track
from pipeline.editing.look import Look
from pipeline.editing.things.following.outlines import Mask, Outlines
from pipeline.editing.things.pixels import mixed
from pipeline.editing.things.removal.background import Filled
from pipeline.editing.things.thing import Followed, Thing
from pipeline.io.images.pixels import Picture, fitting_size, resized
from pipeline.web.edit.jobs import Job

ROUGH_SIDE = 240
"""In pixels: the longer side at which a hole is filled until its background is known."""


class FollowedSoFar(Followed):
    """A thing that a job follows. It is nowhere in the frames that the job has not reached."""

    def __init__(self, thing: Thing, shot: Shot, job: Job | None) -> None:
        """There is no job if it has no mask in this shot."""
        super().__init__(thing, shot)
        self.job = job
        self.version = thing.name, thing.settings.model_dump_json(), job.key if job else None
        self._caller: Job | None = None

    @property
    def is_done(self) -> bool:
        return self.job is None or self.job.is_done

    def is_known(self, t: int) -> bool:
        return self.job is None or t in self.thing.masks or self._outlines_at(t) is not None

    def cancellable_by(self, job: Job) -> "FollowedSoFar":
        """Returns a copy. Each call of its `mask` lets another job pause or end."""
        other = copy(self)
        other._caller = job
        return other

    def mask(self, t: int) -> Mask:
        if self._caller:
            self._caller.checkpoint()
        if t in self.thing.masks:
            return super().mask(t)
        outlines = self._outlines_at(t)
        return self.nowhere if outlines is None else outlines.mask(t)

    def coverage(self, t: int) -> float:
        outlines = self._outlines_at(t)
        return 1.0 if outlines is None or not self.is_active(t) else outlines.coverage(t)

    def matte(self, t: int, rgb: Picture) -> tuple[Mask, float]:
        """Soft edges take time, so they are only computed where they are seen."""
        outlines = None if self.settings.do in ("remove", "mask", "blur") else self._outlines_at(t)
        return self.mask(t) if outlines is None else next(outlines.mattes(range(t, t + 1), [rgb])), self.coverage(t)

    def _outlines_at(self, t: int) -> Outlines | None:
        outlines: Outlines | None = self.job.result if self.job else None
        return outlines if outlines is not None and t in outlines else None


@dataclass(frozen=True)
class RoughBackground:
    """Fills each hole from its own frame. It has the interface of `Background`."""

    things: Sequence[Followed]

    def fill(self, frames: range, pictures: Iterable[Picture]) -> Iterator[Filled]:
        for t, rgb in zip(frames, pictures, strict=True):
            size = rgb.shape[1::-1]
            small = fitting_size(size, ROUGH_SIDE)
            hole = resized(reduce(cv2.max, (thing.mask(t) for thing in self.things)), small)
            hole = cv2.dilate((hole > 0) * np.uint8(255), np.ones((3, 3), np.uint8))
            filled = cv2.inpaint(resized(rgb, small), hole, 2, cv2.INPAINT_TELEA)
            yield Filled(mixed(rgb, resized(filled, size), resized(hole, size)) if hole.any() else rgb, 0.0)


@dataclass(frozen=True)
class LookSoFar:
    """Shows the frames of the look that have been drawn."""

    picture_at: Callable[[int], Picture | None]

    kind: ClassVar[str] = Look.kind

    def follow(self, shot: Shot) -> Track:
        return {}

    def draw(self, track: Track, shot: Shot, frames: range, below: Iterable[Drawn]) -> Iterator[Drawn]:
        for rgb, frame in zip(map(self.picture_at, frames), below, strict=True):
            yield frame if rgb is None else frame.with_layer(rgb, {})


def padded(so_far: tuple[range, Arrays], frames: range) -> Arrays:
    """Extends the track of a painted place to all frames of its shot. The paint is not seen in the new ones."""
    known, track = so_far
    if known == frames:
        return track
    wanted = np.arange(frames.start, frames.stop) - known.start
    nearest = wanted.clip(0, len(known) - 1)
    return {name: values[nearest] for name, values in track.items()} | {"opacity": track["opacity"][nearest] * (wanted == nearest)}
