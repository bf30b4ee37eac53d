"""Follows the pixels of a key through the frames around it by optical flow, and says how far that can be trusted.

Everything here works on small grey frames. A flow has (dx, dy) in pixels, and leads from the frame at hand to another one.
"""

from dataclasses import dataclass
from functools import lru_cache

import cv2
import numpy as np
from jaxtyping import Float32, UInt8

from pipeline.io.images.pixels import Picture, fitting_size, resized

Grey = UInt8[np.ndarray, "_ _"]
Flow = Float32[np.ndarray, "_ _ 2"]
Share = Float32[np.ndarray, "_ _"]
SIDE = 480
"""Frames are shrunk until their longer side has this many pixels."""
STRETCH = 0.28
"""At this distortion, a circle becomes 1.8 times as long as it is wide."""
LEAST_UNBROKEN = 0.3
"""A pixel whose path has been lost keeps this much trust, if it still looks as in the key."""


def grey(rgb: Picture) -> Grey:
    return resized(cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY), fitting_size(rgb.shape[1::-1], SIDE))


def flow(start: Grey, end: Grey) -> Flow:
    return cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_MEDIUM).calc(start, end, None)  # type: ignore[call-overload]


def warped(image: np.ndarray, motion: Flow, interpolation: int = cv2.INTER_LINEAR) -> np.ndarray:
    """Takes each pixel from where `motion` leads. The image may be larger than the flow."""
    if motion.shape[:2] != image.shape[:2]:
        scale = np.divide(image.shape[1::-1], motion.shape[1::-1], dtype=np.float32)
        motion = resized(motion * scale, image.shape[1::-1])
    places = motion + pixel_places(*image.shape[:2])
    return cv2.remap(image, places, None, interpolation, borderMode=cv2.BORDER_REPLICATE)  # type: ignore[call-overload]


def similarity(one: Grey, other: Grey, *, blur: float, levels: float) -> Share:
    """1 where the images are equal, and 0.37 where they differ by `levels`."""
    return np.exp(-np.square(cv2.GaussianBlur(cv2.absdiff(one, other).astype(np.float32), (0, 0), blur) / np.float32(levels)))


def unstretched(to_key: Flow) -> Share:
    """1 where warping keeps the shape of strokes, and 0 where it draws them out: beside a moving thing, and on one that turns."""
    (a, c), (b, d) = (cv2.split(cv2.Sobel(cv2.blur(to_key, (5, 5)), cv2.CV_32F, dx, 1 - dx, scale=1 / 8)) for dx in (1, 0))
    distortion = np.hypot(a - d, b + c) / (np.hypot(2 + a + d, c - b) + 1e-6)  # 0 for turning and zooming, 1 for a line
    return cv2.GaussianBlur(np.exp(-((distortion / np.float32(STRETCH)) ** 2)), (0, 0), 3)


@lru_cache(maxsize=4)
def pixel_places(height: int, width: int) -> Flow:
    return np.stack(np.meshgrid(np.arange(width, dtype=np.float32), np.arange(height, dtype=np.float32)), axis=-1)


@dataclass(frozen=True)
class Path:
    """Where the pixels of a frame are in a key."""

    key: Grey
    to_key: Flow
    unbroken: Share
    """Falls where the flows of two neighbouring frames on the way have disagreed."""
    trust: Share
    length: int

    @classmethod
    def at(cls, key: Grey) -> "Path":
        ones = np.ones(key.shape, np.float32)
        return cls(key, np.zeros((*key.shape, 2), np.float32), ones, ones, 0)

    def extended(self, frame: Grey, back: Flow, forth: Flow) -> "Path":
        """Goes on to the next frame. `back` leads from there to this path's frame, and `forth` the other way."""
        to_key = back + warped(self.to_key, back)
        if self.length % 2:  # small errors would add up
            rest = cv2.GaussianBlur(flow(frame, warped(self.key, to_key)), (0, 0), 2)
            to_key = rest + warped(to_key, rest)
        agreement = np.exp(-_squared(back + warped(forth, back)) / (4 + 0.2 * _squared(back)))
        unbroken = warped(self.unbroken, back) * np.where(agreement > 0.8, 1, agreement)
        inside = cv2.inRange(to_key + pixel_places(*frame.shape), (-1, -1), frame.shape[::-1]) > 0  # type: ignore[call-overload]
        trust = np.maximum(unbroken, LEAST_UNBROKEN) * inside * similarity(warped(self.key, to_key), frame, blur=2.5, levels=12)
        return Path(self.key, to_key, unbroken, cv2.GaussianBlur(trust, (0, 0), 1.5), self.length + 1)


def _squared(vectors: Flow) -> Share:
    return np.einsum("hwc,hwc->hw", vectors, vectors)
