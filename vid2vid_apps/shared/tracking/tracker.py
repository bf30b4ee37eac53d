"""Follows an object from one mask, frame by frame.

SAM sees only a window around the object, which is many times faster than the whole frame.
A lost object is searched for in the whole frame.
Once it is found, it is followed backwards through the last frames, in which it was only partly visible.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace

import numpy as np
from jaxtyping import Bool, Float

from pipeline.io.images.pixels import Picture
from pipeline.vision.boxes import Box
from vid2vid_apps.shared.shots import LOST
from vid2vid_apps.shared.tracking import memory_bank
from vid2vid_apps.shared.tracking.coarse_mask import CoarseMask
from vid2vid_apps.shared.tracking.redetection import (
    MaskCandidate,
    Redetector,
    Template,
    detect,
    window_around,
    window_size,
)

SHRINKING = 0.93
"""A window keeps at least this share of its size from frame to frame, because the object may be partly hidden."""
SLACK = 0.03
"""A window stays where it is until an edge should move by this share of its side.
Each move makes SAM's outline jitter."""
FORGETTING = 0.98
"""The factor by which the full size of an object shrinks in each frame in which it looks smaller."""
JUMP = 2.5
"""A box that grows by this factor in area within one frame has probably taken in something else."""
LOOK_BACK = 12
"""In frames: how far an object that was found again is followed backwards. These frames stay in memory."""
UNSURE = 0.25
"""The coverage of frames in which the object may have been lost or swapped."""
WHOLE = 0.8
"""An object counts as wholly visible if its box has this share of its full area."""
BORDER = 0.01
"""An object touches the border of the picture if it is nearer than this share of the longer side."""


@dataclass(frozen=True)
class TrackerState:
    """What the tracker knows after a frame in which the object was visible."""

    memory: memory_bank.MemoryBank
    box: Box
    window: Box
    velocity: Float[np.ndarray, "2"]
    """In pixels a frame."""
    full_size: Float[np.ndarray, "2"]
    """The largest recent width and height of the box."""

    def advance(self, candidate: MaskCandidate) -> TrackerState:
        """Returns the state after one more frame.

        Unsure frames are not remembered: they would teach SAM the wrong object.
        """
        memory = self.memory.with_frame(candidate.prediction) if candidate.confidence >= LOST else self.memory
        velocity = (self.velocity + candidate.box.centre - self.box.centre) / 2
        return TrackerState(
            memory,
            candidate.box,
            candidate.window,
            velocity,
            np.maximum(candidate.box.size, FORGETTING * self.full_size),
        )

    def next_window(self, shape: Sequence[int]) -> Box:
        size = np.maximum(window_size(self.box, shape), SHRINKING * self.window.size)
        wanted = Box.around(self.box.centre + self.velocity, size, shape)
        return self.window if (np.abs(wanted.gaps(self.window)) < SLACK * np.tile(wanted.size, 2)).all() else wanted

    def is_leaving(self, frame: Box) -> bool:
        """Returns whether the object is at a border, and most of it will be outside.

        Touching is not enough: a portrait always touches the bottom.
        """
        outwards = np.maximum(np.concatenate([-self.velocity, self.velocity]), 0)
        gaps = self.box.gaps(frame) - 2 * outwards
        is_mostly_outside = gaps + np.tile(self.box.size, 2) <= np.tile(self.full_size, 2) / 2
        return bool((is_mostly_outside & (gaps <= BORDER * frame.size.max())).any())

    def is_jump(self, box: Box) -> bool:
        """Returns whether the box is too far away or too large to be surely the same object."""
        distance = np.abs(box.centre - self.box.centre - self.velocity)
        is_too_far = (distance > (box.size + self.box.size) / 2).any()
        is_too_large = box.size.prod() > JUMP * self.full_size.prod()
        return bool(is_too_far or is_too_large)


class MaskTracker:
    def __init__(self, rgb: Picture, pixels: Bool[np.ndarray, "h w"], device: str) -> None:
        self._shape = pixels.shape
        self._frame = Box(0, 0, pixels.shape[1], pixels.shape[0])
        box = Box.around_mask(pixels)
        window = window_around(box, self._shape)
        memory = memory_bank.MemoryBank(rgb[window.slices], pixels[window.slices], device)
        self._state = TrackerState(memory, box, window, np.zeros(2), box.size)
        self._whole = memory, Template(rgb, pixels)
        self._redetector: Redetector | None = None
        self._waiting: list[tuple[Picture, CoarseMask]] = []

    def step(self, rgb: Picture) -> list[CoarseMask]:
        """Takes the next frame, and returns the next masks. Those of a lost object come up to LOOK_BACK frames late."""
        if self._redetector is None:
            if candidate := self._track(self._state, rgb):
                return [self._accept(rgb, candidate)]
            self._redetector = Redetector(*self._whole, last=self._state.box, shape=self._shape)
        if candidate := self._redetector.find(rgb):
            return self._resume(self._redetector.memory, candidate)
        has_left = self._state.is_leaving(self._frame) and self._redetector.best_confidence < LOST
        self._waiting.append((rgb, CoarseMask.absent(1.0 if has_left else UNSURE)))
        return [self._waiting.pop(0)[1]] if len(self._waiting) > LOOK_BACK else []

    def finish(self) -> list[CoarseMask]:
        """Returns the masks that are still due after the last frame."""
        return [coarse for _, coarse in self._waiting]

    def _track(self, state: TrackerState, rgb: Picture) -> MaskCandidate | None:
        candidate = detect(state.memory, rgb, state.next_window(self._shape))
        # the window cuts it off
        if candidate and ((candidate.box.gaps(candidate.window) == 0) & (candidate.window.gaps(self._frame) > 0)).any():
            return detect(state.memory, rgb, window_around(candidate.box, self._shape)) or candidate
        return candidate

    def _accept(self, rgb: Picture, candidate: MaskCandidate) -> CoarseMask:
        coverage = UNSURE if self._state.is_jump(candidate.box) else candidate.confidence
        self._state = self._state.advance(candidate)
        if coverage >= LOST and candidate.box.size.prod() >= WHOLE * self._state.full_size.prod():
            self._whole = self._state.memory, Template(rgb, candidate.pixels)
        return candidate.as_mask(coverage)

    def _resume(self, memory: memory_bank.MemoryBank, candidate: MaskCandidate) -> list[CoarseMask]:
        """Resumes tracking an object that was found again.

        It may be another one, so the frames in which it comes back are unsure.
        """
        restarted = replace(self._state, memory=memory, box=candidate.box, velocity=np.zeros(2))
        self._state = state = restarted.advance(candidate)
        masks = [*self.finish(), candidate.as_mask(UNSURE)]
        for index in reversed(range(len(self._waiting))):
            earlier = self._track(state, self._waiting[index][0])
            if earlier is None:
                break
            masks[index] = earlier.as_mask(UNSURE)
            state = state.advance(earlier)
        self._redetector, self._waiting = None, []
        return masks
