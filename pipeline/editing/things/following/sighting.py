"""Where a thing is in one frame: a window, and SAM's logits in it."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

import cv2
import numpy as np
from jaxtyping import Bool, Float, Int8

from pipeline.editing.layers import Track

STEPS = 8
"""Logits are stored in steps of 1/8. So int8 holds up to 16, which is far from any edge."""


class Box(NamedTuple):
    left: int
    top: int
    width: int
    height: int

    @classmethod
    def around(cls, centre: np.ndarray, size: np.ndarray, shape: Sequence[int]) -> "Box":
        """Returns a box of this width and height, moved and cut to fit into a picture of this shape."""
        limit = np.array([shape[1], shape[0]])
        size = np.clip(np.round(size), 1, limit)
        corner = np.clip(np.round(centre - size / 2), 0, limit - size)
        return cls(*map(int, (*corner, *size)))

    @classmethod
    def of(cls, pixels: Bool[np.ndarray, "h w"]) -> "Box":
        return cls(*cv2.boundingRect(pixels.astype(np.uint8)))

    @property
    def slices(self) -> tuple[slice, slice]:
        return slice(self.top, self.top + self.height), slice(self.left, self.left + self.width)

    @property
    def size(self) -> Float[np.ndarray, "2"]:
        return np.array([self.width, self.height], float)

    @property
    def centre(self) -> Float[np.ndarray, "2"]:
        return np.array([self.left, self.top]) + self.size / 2

    def gaps(self, outer: "Box") -> Float[np.ndarray, "4"]:
        """The distances to the left, top, right and bottom edge of a box around this one."""
        before = np.array([self.left - outer.left, self.top - outer.top])
        return np.concatenate([before, outer.size - self.size - before])


@dataclass(frozen=True)
class Sighting:
    window: Box
    logits: Int8[np.ndarray, "_ _"]
    """They cover the window at a low resolution, and are positive in the thing."""
    coverage: float

    @classmethod
    def of(cls, window: Box, logits: Float[np.ndarray, "_ _"], coverage: float) -> "Sighting":
        return cls(window, np.clip(np.round(logits * STEPS), -127, 127).astype(np.int8), coverage)

    @classmethod
    def absent(cls, coverage: float) -> "Sighting":
        return cls(Box(0, 0, 1, 1), np.full((1, 1), -127, np.int8), coverage)

    @property
    def is_visible(self) -> bool:
        return bool(self.logits.max() > 0)

    def enlarged(self) -> Float[np.ndarray, "h w"]:
        """The logit of each pixel of the window."""
        return cv2.resize(self.logits.astype(np.float32) / STEPS, (self.window.width, self.window.height), interpolation=cv2.INTER_CUBIC)

    def pixels(self, shape: Sequence[int]) -> Bool[np.ndarray, "h w"]:
        pixels = np.zeros(shape[:2], bool)
        pixels[self.window.slices] = self.enlarged() > 0
        return pixels


def packed(sightings: Sequence[Sighting]) -> Track:
    return {
        "windows": np.array([one.window for one in sightings], np.int32),
        "shapes": np.array([one.logits.shape for one in sightings], np.int32),
        "logits": np.concatenate([one.logits.ravel() for one in sightings]),
        "coverage": np.array([one.coverage for one in sightings]),
    }


def unpacked(track: Track) -> list[Sighting]:
    logits = np.split(track["logits"], np.cumsum(track["shapes"].prod(axis=1))[:-1])
    rows = zip(track["windows"].tolist(), logits, track["shapes"], track["coverage"].tolist(), strict=True)
    return [Sighting(Box(*window), values.reshape(shape), coverage) for window, values, shape, coverage in rows]
