"""Follows a thing from one mask, frame by frame.

SAM sees only a window around the thing, which is many times faster than the whole frame. A lost thing is searched for in the
whole frame. Once it is found, it is followed backwards through the last frames, in which it was only partly visible.
"""

from dataclasses import dataclass, replace

import numpy as np
from jaxtyping import Bool, Float

from pipeline.editing.things import sam
from pipeline.editing.things.sighting import Box, Sighting
from pipeline.io.images.pixels import Picture

GROWTH, ROOM, FRAME_ROOM = 1.25, 0.2, 0.08
"""A side of a window is GROWTH times the thing's, plus ROOM times its longer side, plus FRAME_ROOM times the frame's longer side."""

SHRINKING = 0.93
"""A window keeps at least this share of its size from frame to frame, because the thing may be partly hidden."""

LOOK_BACK = 8
"""In frames: how far a thing that was found again is followed backwards. These frames stay in memory."""

FOUND_PRESENCE, FOUND_QUALITY = 2.0, 0.7
"""A lost thing counts as found from these scores. They are strict, because SAM tends to take whatever is in the middle of a window."""

UNSURE = 0.25
"""The coverage of frames in which the thing may have been lost or swapped."""

TEMPLATE_SIDE = 16
"""In pixels: the size to which the thing is reduced for a quick search by its colours."""

BORDER = 0.01
"""A thing touches the border of the picture if it is nearer than this share of the longer side."""


@dataclass(frozen=True)
class State:
    """After a frame in which the thing was visible."""

    memory: sam.Memory
    box: Box
    window: Box
    velocity: Float[np.ndarray, "2"]
    """In pixels a frame."""


@dataclass(frozen=True)
class Candidate:
    window: Box
    guess: sam.Guess
    box: Box


class Tracker:
    def __init__(self, rgb: Picture, pixels: Bool[np.ndarray, "h w"], device: str) -> None:
        self._shape = pixels.shape
        self._frame = Box(0, 0, pixels.shape[1], pixels.shape[0])
        box = Box.of(pixels)
        window = Box.around(box.centre, self._window_size(box), self._shape)
        self._state = State(sam.Memory(rgb[window.slices], pixels[window.slices], device), box, window, np.zeros(2))
        self._template = rgb[box.slices].copy(), pixels[box.slices].copy()
        self._lost_frames = 0
        self._waiting: list[Picture] = []

    def step(self, rgb: Picture) -> list[Sighting]:
        """Takes the next frame, and returns the next sightings. Those of a lost thing come up to LOOK_BACK frames late."""
        found = self._search(rgb) if self._lost_frames else self._track(self._state, rgb)
        if found is None:
            self._lost_frames += 1
            self._waiting.append(rgb)
            if len(self._waiting) <= LOOK_BACK:
                return []
            del self._waiting[0]
            return [self._absent()]
        if not self._lost_frames:
            self._state = self._after(self._state, found)
            return [Sighting.of(found.window, found.guess.logits, _confidence(found.guess))]
        absent = self._absent()
        self._state = replace(self._after(self._state, found), velocity=np.zeros(2))
        earlier = self._look_back()
        sightings = [absent] * (len(self._waiting) - len(earlier))
        sightings += [Sighting.of(one.window, one.guess.logits, UNSURE) for one in [*earlier, found]]
        self._lost_frames, self._waiting = 0, []
        return sightings

    def finish(self) -> list[Sighting]:
        """Returns the sightings that are still due after the last frame."""
        return [self._absent()] * len(self._waiting)

    def _absent(self) -> Sighting:
        has_left = self._state.box.gaps(self._frame).min() <= BORDER * max(self._shape)
        return Sighting.absent(1.0 if has_left else UNSURE)

    def _window_size(self, box: Box) -> Float[np.ndarray, "2"]:
        return GROWTH * box.size + ROOM * box.size.max() + FRAME_ROOM * max(self._shape)

    def _next_window(self, state: State) -> Box:
        size = np.maximum(self._window_size(state.box), SHRINKING * state.window.size)
        return Box.around(state.box.centre + state.velocity, size, self._shape)

    def _look(self, memory: sam.Memory, rgb: Picture, window: Box) -> Candidate | None:
        guess = memory.guess(rgb[window.slices])
        if guess.presence <= 0:
            return None
        box = Box.of(Sighting.of(window, guess.logits, 1.0).pixels(self._shape))
        return Candidate(window, guess, box) if box.width else None

    def _track(self, state: State, rgb: Picture) -> Candidate | None:
        return self._look(state.memory, rgb, self._next_window(state))

    def _after(self, state: State, found: Candidate) -> State:
        velocity = (state.velocity + found.box.centre - state.box.centre) / 2
        return State(state.memory.after(found.guess), found.box, found.window, velocity)

    def _search(self, rgb: Picture) -> Candidate | None:
        found = self._look(self._state.memory, rgb, self._frame)
        if found and found.guess.presence >= FOUND_PRESENCE and found.guess.quality >= FOUND_QUALITY:
            return found
        return None

    def _look_back(self) -> list[Candidate]:
        """Returns the thing in the last waiting frames, as far back as it is visible."""
        state = self._state
        earlier: list[Candidate] = []
        for rgb in reversed(self._waiting):
            found = self._track(state, rgb)
            if found is None:
                break
            earlier.insert(0, found)
            state = self._after(state, found)
        return earlier


def _confidence(guess: sam.Guess) -> float:
    return float(min(guess.quality, 1 / (1 + np.exp(-guess.presence))))
