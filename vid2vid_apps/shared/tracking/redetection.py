"""Lets SAM look for an object: in one window, or all over the frame while the object is lost."""

from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import cycle

import cv2
import numpy as np
from jaxtyping import Bool, Float

from pipeline.io.images.pixels import Picture
from pipeline.vision.boxes import Box
from vid2vid_apps.shared.tracking import memory_bank
from vid2vid_apps.shared.tracking.coarse_mask import CoarseMask

GROWTH = 1.25
"""A side of a window is this many times the object's side, plus the two margins below."""
OBJECT_MARGIN = 0.2
"""This share of the object's longer side is added to a window's width and height."""
FRAME_MARGIN = 0.08
"""This share of the frame's longer side is added too."""
TILE = 3.0
"""SAM still notices an object in a tile whose sides are this many times those of its own window."""
HINT_SCORE = -1.0
"""From this score, what SAM notices in a tile gets a closer look."""
FOUND_SCORE = 3.0
"""A lost object is found again only with at least this object score.
This and FOUND_IOU are strict, because SAM tends to take whatever is in the middle of a window."""
FOUND_IOU = 0.7
"""The least IoU that SAM must predict for the mask of that object."""
LARGEST_RETURN = 4.0
"""An object comes back with sides of at most this many times their earlier length."""
REJECTED = 8
"""The search by colours leaves out this many places that SAM has rejected last."""
TEMPLATE_SIDE = 16
"""In pixels. That search shrinks the object's longer side to this, and the frame with it."""
LARGEST_SCALE = 0.5
"""Frames are at least halved for that search, which limits the time."""


@dataclass(frozen=True)
class MaskCandidate:
    window: Box
    prediction: memory_bank.Prediction
    pixels: Bool[np.ndarray, "h w"]
    box: Box

    @property
    def confidence(self) -> float:
        return float(min(self.prediction.iou, 1 / (1 + np.exp(-self.prediction.object_score))))

    def as_mask(self, coverage: float) -> CoarseMask:
        return CoarseMask.from_logits(self.window, self.prediction.logits, coverage)


def window_size(box: Box, shape: Sequence[int]) -> Float[np.ndarray, "2"]:
    return GROWTH * box.size + OBJECT_MARGIN * box.size.max() + FRAME_MARGIN * max(shape)


def window_around(box: Box, shape: Sequence[int]) -> Box:
    return Box.around(box.centre, window_size(box, shape), shape)


def detect(
    memory: memory_bank.MemoryBank, rgb: Picture, window: Box, *, least_score: float = 0.0
) -> MaskCandidate | None:
    prediction = memory.predict(rgb[window.slices])
    if prediction.object_score <= least_score:
        return None
    pixels = CoarseMask.from_logits(window, prediction.logits, 1.0).pixels(rgb.shape)
    return MaskCandidate(window, prediction, pixels, Box.around_mask(pixels)) if pixels.any() else None


class Template:
    """Searches a frame for a small object by its colours.

    That is quick but often wrong, so it only tells SAM where to search.
    """

    def __init__(self, rgb: Picture, pixels: Bool[np.ndarray, "h w"]) -> None:
        self.box = Box.around_mask(pixels)
        self._scale = min(TEMPLATE_SIDE / max(self.box.width, self.box.height), LARGEST_SCALE)
        self._colours = self._reduced(rgb[self.box.slices])
        self._weights = self._reduced(pixels[self.box.slices].astype(np.float32))

    def best_place(self, rgb: Picture, rejected: Iterable[np.ndarray]) -> Float[np.ndarray, "2"]:
        """Returns x and y of the centre with the highest normalised correlation, away from the rejected centres."""
        scores = cv2.matchTemplate(self._reduced(rgb), self._colours, cv2.TM_CCOEFF_NORMED, mask=self._weights)
        scores[~(np.abs(scores) <= 1.01)] = -1  # plain areas divide by zero
        for centre in rejected:
            x, y = map(round, (centre - self.box.size / 2) * self._scale)
            cv2.circle(scores, (x, y), TEMPLATE_SIDE, -1, cv2.FILLED)
        return np.array(cv2.minMaxLoc(scores)[3]) / self._scale + self.box.size / 2

    def _reduced(self, image: np.ndarray) -> np.ndarray:
        size = [max(round(side * self._scale), 1) for side in (image.shape[1], image.shape[0])]
        return cv2.resize(image, size, interpolation=cv2.INTER_AREA)


class Redetector:
    """Searches for a lost object. Each frame gets a look at one tile, or at the last place.

    For a small object, it also gets one where the colours fit best.
    """

    def __init__(self, memory: memory_bank.MemoryBank, template: Template, *, last: Box, shape: Sequence[int]) -> None:
        """Plans the search. `memory` and `template` are those of the whole object.

        SAM does not recognise it by the sliver that was seen last.
        """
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

    def find(self, rgb: Picture) -> MaskCandidate | None:
        self.best_confidence = 0.0
        for window in self._likely_windows(rgb):
            candidate = detect(self.memory, rgb, window)
            if candidate and candidate.prediction.object_score >= FOUND_SCORE and candidate.prediction.iou >= FOUND_IOU:
                return candidate
            self.best_confidence = max(self.best_confidence, candidate.confidence if candidate else 0.0)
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
    """Yields tiles that cover the frame, and are about as large as `size`."""
    frame = np.array([shape[1], shape[0]])
    counts = np.maximum(np.round(frame / size), 1).astype(int)
    for index in np.ndindex(*counts):
        yield Box.around((np.array(index) + 0.5) * frame / counts, frame / counts + overlap, shape)
