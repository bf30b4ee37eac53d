"""Searches a frame for a small thing by its colours. That is quick but often wrong, so it only tells SAM where to look."""

from collections.abc import Iterable

import cv2
import numpy as np
from jaxtyping import Bool, Float

from pipeline.io.images.pixels import Picture
from pipeline.vision.boxes import Box

SIDE = 16
"""In pixels: the thing is reduced to this size, and the frame with it."""

LARGEST_SCALE = 0.5
"""Frames are at least halved, which limits the time for tiny things."""


class Template:
    def __init__(self, rgb: Picture, pixels: Bool[np.ndarray, "h w"]) -> None:
        self.box = Box.of(pixels)
        self._scale = min(SIDE / max(self.box.width, self.box.height), LARGEST_SCALE)
        self._colours = self._reduced(rgb[self.box.slices])
        self._weights = self._reduced(pixels[self.box.slices].astype(np.float32))

    def best_place(self, rgb: Picture, rejected: Iterable[np.ndarray]) -> Float[np.ndarray, "2"]:
        """Returns x and y of the centre with the highest normalised correlation, away from the rejected centres."""
        scores = cv2.matchTemplate(self._reduced(rgb), self._colours, cv2.TM_CCOEFF_NORMED, mask=self._weights)
        scores[~(np.abs(scores) <= 1.01)] = -1  # plain areas divide by zero
        for centre in rejected:
            x, y = map(round, (centre - self.box.size / 2) * self._scale)
            cv2.circle(scores, (x, y), SIDE, -1, cv2.FILLED)
        return np.array(cv2.minMaxLoc(scores)[3]) / self._scale + self.box.size / 2

    def _reduced(self, image: np.ndarray) -> np.ndarray:
        size = [max(round(side * self._scale), 1) for side in (image.shape[1], image.shape[0])]
        return cv2.resize(image, size, interpolation=cv2.INTER_AREA)
