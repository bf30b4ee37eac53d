"""Follows a thing from one mask, frame by frame.

SAM sees only a window around the thing, which is many times faster than the whole frame. A lost thing is searched for in the
whole frame. Once it is found, it is followed backwards through the last frames, in which it was only partly visible.
"""

from dataclasses import dataclass, replace

import numpy as np
from jaxtyping import Bool, Float

from pipeline.editing.layers import LOST
from pipeline.editing.things import sam
from pipeline.editing.things.sighting import Box, Sighting
from pipeline.io.images.pixels import Picture

GROWTH, ROOM, FRAME_ROOM = 1.25, 0.2, 0.08
"""A side of a window is GROWTH times the thing's, plus ROOM times its longer side, plus FRAME_ROOM times the frame's longer side."""

SHRINKING = 0.93
"""A window keeps at least this share of its size from frame to frame, because the thing may be partly hidden."""

SLACK = 0.03
"""A window stays where it is until an edge should move by this share of its side. Each move makes SAM's outline jitter."""

FORGETTING = 0.98
"""The factor by which the full size of a thing shrinks in each frame in which it looks smaller."""

JUMP = 2.5
"""A box that grows by this factor in area within one frame has probably taken in something else."""

LOOK_BACK = 8
"""In frames: how far a thing that was found again is followed backwards. These frames stay in memory."""

FOUND_PRESENCE, FOUND_QUALITY = 2.0, 0.7
"""A lost thing counts as found from these scores. They are strict, because SAM tends to take whatever is in the middle of a window."""

UNSURE = 0.25
"""The coverage of frames in which the thing may have been lost or swapped."""

TEMPLATE_SIDE = 16
"""In pixels: the size to which the thing is reduced for a quick search by its colours."""

DEBUG = False
SMALL = 0.15
"""A thing is small if its window has less than this share of the frame's area."""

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
    full_size: Float[np.ndarray, "2"]
    """The largest recent width and height of the box."""

    def after(self, found: "Candidate") -> "State":
        """Unsure frames are not remembered: they would teach SAM the wrong thing."""
        memory = self.memory.after(found.guess) if found.confidence >= LOST else self.memory
        velocity = (self.velocity + found.box.centre - self.box.centre) / 2
        return State(memory, found.box, found.window, velocity, np.maximum(found.box.size, FORGETTING * self.full_size))

    def is_leaving(self, frame: Box) -> bool:
        """Whether it is at a border, and most of it will be outside. Touching is not enough: a portrait always touches the bottom."""
        outwards = np.maximum(np.concatenate([-self.velocity, self.velocity]), 0)
        gaps = self.box.gaps(frame) - 2 * outwards
        is_mostly_outside = gaps + np.tile(self.box.size, 2) <= np.tile(self.full_size, 2) / 2
        return bool((is_mostly_outside & (gaps <= BORDER * frame.size.max())).any())

    def is_jump(self, box: Box) -> bool:
        """Whether the box is too far away or too large to be surely the same thing."""
        distance = np.abs(box.centre - self.box.centre - self.velocity)
        return bool((distance > (box.size + self.box.size) / 2).any() or box.size.prod() > JUMP * self.full_size.prod())


@dataclass(frozen=True)
class Candidate:
    window: Box
    guess: sam.Guess
    box: Box

    @property
    def confidence(self) -> float:
        return float(min(self.guess.quality, 1 / (1 + np.exp(-self.guess.presence))))


class Template:
    """The colours of the thing, for a search that is quick but often wrong."""

    def __init__(self, rgb: Picture, pixels: Bool[np.ndarray, "h w"]) -> None:
        self.box = Box.of(pixels)
        self._scale = min(TEMPLATE_SIDE / max(self.box.width, self.box.height), 1.0)
        size = [max(round(side * self._scale), 1) for side in self.box.size]
        self._colours = cv2.resize(rgb[self.box.slices], size, interpolation=cv2.INTER_AREA)
        self._weights = cv2.resize(pixels[self.box.slices].astype(np.float32), size, interpolation=cv2.INTER_AREA)

    def best_place(self, rgb: Picture) -> Float[np.ndarray, "2"]:
        """Returns x and y of the centre."""
        size = [max(round(side * self._scale), 1) for side in (rgb.shape[1], rgb.shape[0])]
        errors = cv2.matchTemplate(cv2.resize(rgb, size, interpolation=cv2.INTER_AREA), self._colours, cv2.TM_SQDIFF, mask=self._weights)
        return np.array(cv2.minMaxLoc(errors)[2]) / self._scale + self.box.size / 2


class Tracker:
    def __init__(self, rgb: Picture, pixels: Bool[np.ndarray, "h w"], device: str) -> None:
        self._shape = pixels.shape
        self._frame = Box(0, 0, pixels.shape[1], pixels.shape[0])
        box = Box.of(pixels)
        window = Box.around(box.centre, self._window_size(box), self._shape)
        self._state = State(sam.Memory(rgb[window.slices], pixels[window.slices], device), box, window, np.zeros(2), box.size)
        self._template = Template(rgb, pixels)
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
            coverage = UNSURE if self._state.is_jump(found.box) else found.confidence
            self._state = self._state.after(found)
            return [Sighting.of(found.window, found.guess.logits, coverage)]
        absent = self._absent()
        self._state = replace(self._state.after(found), velocity=np.zeros(2))
        earlier = self._look_back()
        sightings = [absent] * (len(self._waiting) - len(earlier))
        sightings += [Sighting.of(one.window, one.guess.logits, UNSURE) for one in [*earlier, found]]
        self._lost_frames, self._waiting = 0, []
        return sightings

    def finish(self) -> list[Sighting]:
        """Returns the sightings that are still due after the last frame."""
        return [self._absent()] * len(self._waiting)

    def _absent(self) -> Sighting:
        return Sighting.absent(1.0 if self._state.is_leaving(self._frame) else UNSURE)

    def _window_size(self, box: Box) -> Float[np.ndarray, "2"]:
        return GROWTH * box.size + ROOM * box.size.max() + FRAME_ROOM * max(self._shape)

    def _next_window(self, state: State) -> Box:
        size = np.maximum(self._window_size(state.box), SHRINKING * state.window.size)
        wanted = Box.around(state.box.centre + state.velocity, size, self._shape)
        return state.window if (np.abs(wanted.gaps(state.window)) < SLACK * np.tile(wanted.size, 2)).all() else wanted

    def _look(self, memory: sam.Memory, rgb: Picture, window: Box) -> Candidate | None:
        guess = memory.guess(rgb[window.slices])
        if guess.presence <= 0:
            return None
        box = Box.of(Sighting.of(window, guess.logits, 1.0).pixels(self._shape))
        return Candidate(window, guess, box) if box.width else None

    def _track(self, state: State, rgb: Picture) -> Candidate | None:
        found = self._look(state.memory, rgb, self._next_window(state))
        if found and ((found.box.gaps(found.window) == 0) & (found.window.gaps(self._frame) > 0)).any():  # the window cuts it off
            return self._look_again(state.memory, rgb, found) or found
        return found

    def _search(self, rgb: Picture) -> Candidate | None:
        """Looks where the colours fit best, and in turns at the last place and at the whole frame, in which SAM misses a small thing."""
        state = self._state
        size = self._window_size(self._template.box)
        windows = [self._frame if self._lost_frames % 2 else Box.around(state.box.centre, 1.5 * size, self._shape)]
        if size.prod() < SMALL * self._frame.size.prod():
            windows.append(Box.around(self._template.best_place(rgb), size, self._shape))
        for window in windows:
            found = self._look(state.memory, rgb, window)
            if DEBUG: print(self._lost_frames, window, found and (found.box, round(found.guess.presence,1), round(found.guess.quality,2)))
            if found and found.guess.presence >= FOUND_PRESENCE and found.guess.quality >= FOUND_QUALITY:
                return self._look_again(state.memory, rgb, found)
        return None

    def _look_again(self, memory: sam.Memory, rgb: Picture, found: Candidate) -> Candidate | None:
        return self._look(memory, rgb, Box.around(found.box.centre, self._window_size(found.box), self._shape))

    def _look_back(self) -> list[Candidate]:
        """Returns the thing in the last waiting frames, as far back as it is visible."""
        state = self._state
        earlier: list[Candidate] = []
        for rgb in reversed(self._waiting):
            found = self._track(state, rgb)
            if found is None:
                break
            earlier.insert(0, found)
            state = state.after(found)
        return earlier
