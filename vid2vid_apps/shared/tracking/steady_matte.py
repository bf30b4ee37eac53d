"""Temporal consistency for mattes: an edge does not flicker where the picture stands still.

Each pixel is a weighted mean over the frames s around t, where d is the local root mean square of rgb(s) - rgb(t):

    alpha(t) = sum(w(s) * matte(s)) / sum(w(s)),    w(s) = exp(-(d / SAME_COLOUR)^2)

No result depends on another one, so frames can be drawn in any order.
"""

from collections.abc import Callable, Iterator, Sequence
from threading import Lock

import cv2
import numpy as np

from pipeline.io.images.pixels import Picture, round_to_uint8
from pipeline.vision.boxes import Box
from pipeline.vision.masks import Mask
from vid2vid_apps.shared.shots import Shot

NEIGHBOURS = 3
"""The number of frames before a frame, and after it, that count for its matte."""
SAME_COLOUR = 12.0
"""In levels of 255. Noise and compression change a pixel by less."""
NOISE_BLUR = 1.5
"""In pixels: the standard deviation of the area in which colours are compared."""
MOST_SHIFT = 0.002
"""As a share of the longer side.
An edge moves no further, so a white thing that crosses a white wall leaves no trail."""


def frames_around(t: int, shot: Shot) -> range:
    return range(max(t - NEIGHBOURS, shot.frames.start), min(t + NEIGHBOURS + 1, shot.frames.stop))


class SteadyMattes:
    """Keeps the frames around the last one, so that successive frames are read and matted only once."""

    def __init__(self, shot: Shot) -> None:
        self._shot, self._lock = shot, Lock()
        self._kept: dict[int, tuple[Picture, Mask]] = {}
        self._reader: Iterator[Picture] = iter(())
        self._next: int | None = None

    def at(self, t: int, matte_of: Callable[[int, Picture], Mask]) -> Mask:
        """Returns the steady matte of frame t. `matte_of` gives the matte of a single frame."""
        with self._lock:
            kept = self._kept = {s: self._kept.get(s) or self._read(s, matte_of) for s in frames_around(t, self._shot)}
        return _temporal_mean(*kept[t], [other for s, other in kept.items() if s != t])

    def _read(self, t: int, matte_of: Callable[[int, Picture], Mask]) -> tuple[Picture, Mask]:
        if t != self._next:  # a jump in a video takes long
            self._reader = iter(self._shot.read(range(t, self._shot.frames.stop)))
        self._next = None  # in case that reading fails
        rgb = next(self._reader)
        self._next = t + 1
        return rgb, matte_of(t, rgb)


def _temporal_mean(rgb: Picture, matte: Mask, others: Sequence[tuple[Picture, Mask]]) -> Mask:
    result, shift = matte.copy(), max(round(MOST_SHIFT * max(matte.shape)), 1)
    if not matte.any():
        return result
    box = Box.around_mask(matte, 2 * shift).slices
    total, weights = matte[box].astype(np.float32), np.ones(matte[box].shape, np.float32)
    for other_rgb, other_matte in others:
        difference = cv2.absdiff(rgb[box], other_rgb[box]).astype(np.float32)
        mean_square = cv2.GaussianBlur(np.einsum("hwc,hwc->hw", difference, difference) / 3, (0, 0), NOISE_BLUR)
        weight = np.exp(-mean_square / SAME_COLOUR**2)
        total += weight * other_matte[box]
        weights += weight
    square = np.ones((2 * shift + 1, 2 * shift + 1), np.uint8)
    result[box] = np.clip(
        round_to_uint8(total / weights), cv2.erode(matte[box], square), cv2.dilate(matte[box], square)
    )
    return result
