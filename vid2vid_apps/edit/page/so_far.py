"""Stand-ins for what has not been computed yet, so that each frame can be drawn at any time."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import cv2
import numpy as np

from pipeline.io.images.pixels import Picture, fitting_size, resized
from pipeline.vision.masks import Mask, composited
from vid2vid_apps.edit.keyframes.keyframe import Keyframes
from vid2vid_apps.edit.layers import Drawn
from vid2vid_apps.edit.page.jobs import PageJob
from vid2vid_apps.edit.things.thing import FollowedThing, MarkedThing, joint_mask
from vid2vid_apps.shared.shots import Shot, Track
from vid2vid_apps.shared.tracking.mask_track import MaskTrack
from vid2vid_apps.shared.tracking.steady_matte import frames_around

ROUGH_SIDE = 240
"""In pixels: the longer side at which a hole is filled until its background is known."""


class FollowedSoFar(FollowedThing):
    """A thing that a job follows. It is nowhere in the frames that the job has not reached."""

    def __init__(self, thing: MarkedThing, shot: Shot, job: PageJob | None) -> None:
        """Takes the job that follows the thing, or None if it has no mask in this shot."""
        super().__init__(thing, shot)
        self.job = job
        self.version = thing.name, thing.settings.model_dump_json(), job.id if job else None

    @property
    def is_done(self) -> bool:
        return self.job is None or self.job.is_done

    def is_known(self, t: int) -> bool:
        """Returns whether the job has reached frame t, and for a steady edge or a blur the frames around it."""
        needed = frames_around(t, self.shot) if super()._is_steadied(t) or self._is_blurred else [t]
        return self.job is None or all(other in self.masks or self._track_at(other) is not None for other in needed)

    def shown_mask(self, t: int) -> Mask:
        """Returns the mask whose outline the page shows. That of a blur has the parts that the tracker misses."""
        return self.masks[t] if t in self.masks else self.safe_matte(t, self.mask(t))

    def matte(self, t: int, rgb: Picture) -> Mask:
        """Returns the matte, or only the mask for a thing whose edge is not seen.

        Soft edges take time, so they are only computed where they are seen.
        """
        return self.mask(t) if self.settings.do in ("remove", "mask", "blur") else super().matte(t, rgb)

    def _is_steadied(self, t: int) -> bool:
        return super()._is_steadied(t) and self.is_known(t)

    def _track_at(self, t: int) -> MaskTrack | None:
        track: MaskTrack | None = self.job.result if self.job else None
        return track if track is not None and t in track else None


def rough_fill(things: Sequence[FollowedThing], t: int, rgb: Picture) -> tuple[Picture, float]:
    """Fills the hole of these things from its own frame, until the `Background` is known."""
    size = rgb.shape[1::-1]
    small = fitting_size(size, ROUGH_SIDE)
    hole = cv2.dilate((resized(joint_mask(things, t), small) > 0) * np.uint8(255), np.ones((3, 3), np.uint8))
    filled = cv2.inpaint(resized(rgb, small), hole, 2, cv2.INPAINT_TELEA)
    return composited(rgb, resized(filled, size), resized(hole, size)) if hole.any() else rgb, 0.0


@dataclass(frozen=True)
class LookSoFar:
    """Shows the frames of the look that have been drawn. Where there is none, only the keyframes show it."""

    folder: Path | None
    keyframes: Keyframes

    def file(self, t: int) -> Path | None:
        return file if self.folder and (file := self.folder / f"{t}.png").is_file() else None

    def draw(self, t: int, frame: Drawn) -> Drawn:
        if file := self.file(t):
            return replace(frame, rgb=cv2.cvtColor(np.asarray(cv2.imread(str(file))), cv2.COLOR_BGR2RGB))
        return replace(frame, rgb=self.keyframes[t].edited) if t in self.keyframes else frame


def pad_track(so_far: tuple[range, Track], frames: range) -> Track:
    """Extends the track of a painted region to all frames of its shot. The paint is not seen in the new ones."""
    known, track = so_far
    if known == frames:
        return track
    wanted = np.arange(frames.start, frames.stop) - known.start
    nearest = wanted.clip(0, len(known) - 1)
    extended = {name: values[nearest] for name, values in track.items()}
    return extended | {"opacity": track["opacity"][nearest] * (wanted == nearest)}
