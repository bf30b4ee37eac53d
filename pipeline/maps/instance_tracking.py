"""Gives each object one id in all frames.

The previous frame's objects are warped by optical flow, and compared with the new ones. Two objects match if their
class is the same and they overlap enough; the largest overlap wins. An object that disappears is assumed to move on
at its last speed for some frames.
"""

from dataclasses import dataclass, field, replace
from itertools import count

import numpy as np
from jaxtyping import Float, Int, UInt16

from pipeline.errors import InputError
from pipeline.maps.regions import DetectedObject, Objects
from pipeline.vision.warping import warped_ids

MIN_OVERLAP = 0.3
"""Minimum intersection over union of the same object in two frames."""

MEMORY_FRAMES = 10
"""An object keeps its id if it is missing for at most this many frames."""

MAX_ID = 65535
"""The largest id that uint16 can store."""


@dataclass(frozen=True)
class LostObject:
    """An object that is not visible at the moment."""

    pixels: Int[np.ndarray, "n 2"]
    """(x, y) of its pixels when it was last seen."""
    speed: Float[np.ndarray, "2"]
    """(dx, dy) in pixels per frame."""
    frames: int
    """Number of frames since then."""

    def expected(self, height: int, width: int) -> tuple[np.ndarray, np.ndarray]:
        """Returns y and x of its expected pixels in the next frame."""
        x, y = (self.pixels + np.rint(self.speed * (self.frames + 1)).astype(int)).T
        inside = (x >= 0) & (x < width) & (y >= 0) & (y < height)
        return y[inside], x[inside]


@dataclass
class InstanceTracker:
    """Assigns ids to objects, frame by frame. Ids start at 1, and are not reused within a clip."""

    things: dict[int, DetectedObject] = field(default_factory=dict)
    """Id -> object, with its highest score so far."""
    _previous: UInt16[np.ndarray, "h w"] | None = None
    """Ids of the previous frame."""
    _visible: set[int] = field(default_factory=set)
    """The ids that occur in it."""
    _previous_flow: Float[np.ndarray, "h w 2"] | None = None
    """Flow from the previous frame to the one before it."""
    _lost: dict[int, LostObject] = field(default_factory=dict)
    """By id."""
    _last_id: int = 0
    _is_continued: bool = False
    """Whether the frames continue an earlier segment. The ids of a backend begin anew in each, so they are ignored."""

    def start_segment(self) -> None:
        """Forgets the objects that are gone, so that neither memory nor ids run out in a long video."""
        self._is_continued = self._previous is not None
        self.things = {id_: thing for id_, thing in self.things.items() if id_ in self._visible or id_ in self._lost}
        if self._last_id > MAX_ID // 2:
            self._last_id = 0

    def update(self, objects: Objects, flow_to_previous: Float[np.ndarray, "h w 2"]) -> UInt16[np.ndarray, "h w"]:
        """Returns the id at each pixel of the next frame, from its objects and its flow to the previous frame.

        The backend numbers the objects of each frame.
        Linked objects have the same number in all frames, so it becomes their id.
        """
        is_linked = objects.linked and not self._is_continued
        if is_linked:
            ids = {number: number for number in objects.things}
            self._last_id = max([self._last_id, *ids])
        else:
            ids = self._match(objects, flow_to_previous)
        for number, id_ in ids.items():
            thing = objects.things[number]
            self.things[id_] = DetectedObject(thing.label, max(thing.score, self.things.get(id_, thing).score))
        if not is_linked:
            self._update_lost(set(ids.values()))
        table = np.zeros(int(objects.instance.max()) + 1, np.uint16)  # number -> id
        table[list(ids)] = list(ids.values())
        self._previous, self._previous_flow = table.take(objects.instance), flow_to_previous
        self._visible = set(np.flatnonzero(np.bincount(self._previous[self._previous > 0])).tolist())
        return self._previous

    def _match(self, objects: Objects, flow_to_previous: np.ndarray) -> dict[int, int]:
        """Returns number -> id for the objects of this frame. Objects without a match get new ids."""
        ids: dict[int, int] = {}
        for _, id_, number in sorted(self._overlaps(objects, flow_to_previous)):
            if number not in ids and id_ not in ids.values():
                ids[number] = id_
        for number in objects.things:
            if number not in ids:
                self._last_id = next(id_ for id_ in count(self._last_id + 1) if id_ not in self.things)
                ids[number] = self._last_id
        if max(ids.values(), default=0) > MAX_ID:
            raise InputError(
                f"instances: a clip has more than {MAX_ID} objects: raise instances.min_pixels to leave out small ones"
            )
        return ids

    def _overlaps(self, objects: Objects, flow_to_previous: np.ndarray) -> list[tuple[float, int, int]]:
        """Returns (-overlap, id, number) of all pairs that can be the same object. The best pair sorts first."""
        if self._previous is None:
            return []
        warped = warped_ids(self._previous, flow_to_previous)
        size = np.bincount(objects.instance[objects.instance > 0])
        is_object = warped > 0
        ids, numbers = warped[is_object], objects.instance[is_object]
        # Id -> the new numbers at the pixels where the object should be now.
        expected = {id_: numbers[ids == id_] for id_ in self._visible}
        expected |= {id_: objects.instance[lost.expected(*warped.shape)] for id_, lost in self._lost.items()}
        overlaps = []
        for id_, at_pixels in expected.items():
            shared = np.bincount(at_pixels)
            for number in (np.flatnonzero(shared[1:]) + 1).tolist():
                overlap = float(shared[number] / (len(at_pixels) + size[number] - shared[number]))
                if overlap >= MIN_OVERLAP and self.things[id_].label == objects.things[number].label:
                    overlaps.append((-overlap, id_, number))
        return overlaps

    def _update_lost(self, visible: set[int]) -> None:
        """Remembers objects of the previous frame that are not visible now."""
        lost = {id_: replace(obj, frames=obj.frames + 1) for id_, obj in self._lost.items() if id_ not in visible}
        if self._previous is not None and self._previous_flow is not None:
            for id_ in self._visible - visible:
                y, x = np.divmod(np.flatnonzero(self._previous == id_), self._previous.shape[1])
                speed = -np.median(self._previous_flow[y, x], axis=0)  # the flow leads back in time
                lost[id_] = LostObject(np.stack([x, y], axis=1), speed, 1)
        self._lost = {id_: obj for id_, obj in lost.items() if obj.frames <= MEMORY_FRAMES}
