"""Keeps what is known about each frame on disk, so that memory does not grow with the length of a shot."""

import pickle
from collections.abc import Iterator
from pathlib import Path

import cv2
import numpy as np
from jaxtyping import Float32
from numcodecs.blosc import Blosc

from pipeline.io.images.pixels import Picture
from pipeline.vision.boxes import Box
from pipeline.vision.warping import Flow, sample_at
from vid2vid_apps.edit.removal.source_map import NOWHERE

CODEC = Blosc(cname="lz4", clevel=1, shuffle=Blosc.NOSHUFFLE)
ROW_LENGTH = 256
"""Points are sampled in rows of this length, because OpenCV limits the sides of an image."""


class PerFrame[T]:
    """Like a dict from frame numbers to values, in a new private folder."""

    def __init__(self, folder: Path) -> None:
        folder.mkdir()
        self._folder = folder

    def __setitem__(self, t: int, value: T) -> None:
        (self._folder / str(t)).write_bytes(CODEC.encode(pickle.dumps(value)))

    def __getitem__(self, t: int) -> T:
        return pickle.loads(CODEC.decode((self._folder / str(t)).read_bytes()))

    def __contains__(self, t: int) -> bool:
        return (self._folder / str(t)).exists()


class Crops:
    """A region of each frame at full size. Only the pixels that are asked for are read."""

    def __init__(self, folder: Path) -> None:
        folder.mkdir()
        self._folder = folder
        self._boxes: dict[int, Box] = {}
        self._lights: dict[int, np.ndarray] = {}

    def add(self, t: int, crop: Picture, *, box: Box, light: Float32[np.ndarray, "3"]) -> None:
        crop.tofile(self._folder / str(t))
        self._boxes[t], self._lights[t] = box, light

    def colours(self, frame: np.ndarray, points: Flow, light: Float32[np.ndarray, "3"]) -> Float32[np.ndarray, "_ _ 3"]:
        """Samples each point in its own frame, and brings it into this light.

        Points whose frame is NOWHERE are black.
        """
        colours = np.zeros((frame.size, 3), np.uint8)
        for t, group in _pixels_by_frame(frame):
            samples = self._sample(t, points.reshape(-1, 2).take(group, axis=0))
            colours[group] = cv2.transform(samples, np.diag(light / self._lights[t])).reshape(-1, 3)[: len(group)]
        return colours.reshape(*frame.shape, 3).astype(np.float32)

    def _sample(self, t: int, points: np.ndarray) -> np.ndarray:
        """Returns an image of the colours, row by row. Its last row is padded."""
        box = self._boxes[t]
        crop = np.memmap(self._folder / str(t), np.uint8, "r", shape=(box.height, box.width, 3))
        rows = np.resize(points, (-(-len(points) // ROW_LENGTH), ROW_LENGTH, 2))
        return sample_at(crop, cv2.subtract(rows, (box.left, box.top)), cv2.INTER_CUBIC)


def _pixels_by_frame(frame: np.ndarray) -> Iterator[tuple[int, np.ndarray]]:
    """Yields each source frame, and the flat indices of the pixels that come from it."""
    pixels = np.flatnonzero(frame != NOWHERE)
    pixels = pixels[np.argsort(frame.take(pixels), kind="stable")]
    numbers, starts = np.unique(frame.take(pixels), return_index=True)
    return zip(map(int, numbers), np.split(pixels, starts[1:]), strict=False)
