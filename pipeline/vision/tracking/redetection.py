"""Lets SAM look for a thing: in one window, or all over the frame while the thing is lost."""

from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import cycle

import numpy as np
from jaxtyping import Bool, Float

from pipeline.io.images.pixels import Picture
from pipeline.vision.boxes import Box
from pipeline.vision.tracking import memory_bank
from pipeline.vision.tracking.coarse_mask import CoarseMask
from pipeline.vision.tracking.template import Template

GROWTH, ROOM, FRAME_ROOM = 1.25, 0.2, 0.08
"""A side of a window is GROWTH times the thing's, plus ROOM times its longer side, plus FRAME_ROOM times the frame's longer side."""

TILE = 3.0
"""SAM still notices a thing in a tile whose sides are this many times those of its own window."""

HINT_SCORE = -1.0
"""From this score, what SAM notices in a tile gets a closer look."""

FOUND_SCORE, FOUND_IOU = 3.0, 0.7
"""A lost thing is found from these scores. They are strict, because SAM tends to take whatever is in the middle of a window."""

LARGEST_RETURN = 4.0
"""A thing comes back with sides of at most this many times their earlier length."""

REJECTED = 8
"""The search by colours leaves out this many places that SAM has rejected last."""


@dataclass(frozen=True)
class Candidate:
    window: Box
    prediction: memory_bank.Prediction
    pixels: Bool[np.ndarray, "h w"]
    box: Box

    @property
    def confidence(self) -> float:
        return float(min(self.prediction.iou, 1 / (1 + np.exp(-self.prediction.object_score))))

    def as_mask(self, coverage: float) -> CoarseMask:
        return CoarseMask.of(self.window, self.prediction.logits, coverage)


def window_size(box: Box, shape: Sequence[int]) -> Float[np.ndarray, "2"]:
    return GROWTH * box.size + ROOM * box.size.max() + FRAME_ROOM * max(shape)


def window_around(box: Box, shape: Sequence[int]) -> Box:
    return Box.around(box.centre, window_size(box, shape), shape)


def detect(memory: memory_bank.MemoryBank, rgb: Picture, window: Box, *, least_score: float = 0.0) -> Candidate | None:
    prediction = memory.predict(rgb[window.slices])
    if prediction.object_score <= least_score:
        return None
    pixels = CoarseMask.of(window, prediction.logits, 1.0).pixels(rgb.shape)
    return Candidate(window, prediction, pixels, Box.of(pixels)) if pixels.any() else None


class Redetector:
    """Each frame gets a look at one tile, or at the last place. For a small thing, it also gets one where the colours fit best."""

    def __init__(self, memory: memory_bank.MemoryBank, template: Template, *, last: Box, shape: Sequence[int]) -> None:
        """`memory` and `template` are of the whole thing. SAM does not recognise it by the sliver that was seen last."""
        self.memory = memory
        self.best_confidence = 0.0
        """Of the closer looks at the latest frame."""
        self._template = template
        self._size = window_size(template.box, shape)
        tiles = list(_tiles(TILE * self._size, template.box.size, shape))
        self._is_small = len(tiles) > 1
        last_place = Box.around(last.centre, self._size, shape)
        self._windows = cycle([window for n in range(0, len(tiles), 3) for window in (last_place, *tiles[n : n + 3])])
        self._rejected = deque[np.ndarray](maxlen=REJECTED)

    def find(self, rgb: Picture) -> Candidate | None:
        self.best_confidence = 0.0
        for window in self._likely_windows(rgb):
            found = detect(self.memory, rgb, window)
            if found and found.prediction.object_score >= FOUND_SCORE and found.prediction.iou >= FOUND_IOU:
                return found
            self.best_confidence = max(self.best_confidence, found.confidence if found else 0.0)
        return None

    def _likely_windows(self, rgb: Picture) -> Iterator[Box]:
        if self._is_small:
            centre = self._template.best_place(rgb, self._rejected)
            yield Box.around(centre, self._size, rgb.shape)
            self._rejected.append(centre)
        hint = detect(self.memory, rgb, next(self._windows), least_score=HINT_SCORE)
        if hint and hint.box.size.max() <= LARGEST_RETURN * self._template.box.size.max():
            yield Box.around(hint.box.centre, np.maximum(self._size, window_size(hint.box, rgb.shape)), rgb.shape)


def _tiles(size: np.ndarray, overlap: np.ndarray, shape: Sequence[int]) -> Iterator[Box]:
    """They cover the frame, and are about as large as `size`."""
    frame = np.array([shape[1], shape[0]])
    counts = np.maximum(np.round(frame / size), 1).astype(int)
    for index in np.ndindex(*counts):
        yield Box.around((np.array(index) + 0.5) * frame / counts, frame / counts + overlap, shape)
