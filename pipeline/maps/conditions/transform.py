"""A crop, scale and flip that is applied to all frames, maps and optical flow of a training sequence."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import lru_cache, partial

import cv2
import numpy as np
from jaxtyping import Float, Float32, Num, UInt8

from pipeline.io import stored_flow
from pipeline.io.images.pixels import resize_channels

type Frames = np.ndarray | list[np.ndarray]
"""An array `t h w *c`, or a list of its frames. A transform never changes them, and copies what it needs of a list."""


@dataclass(frozen=True)
class Transform:
    """Crops `rows` and `columns`, resizes them to `size` (height, width), and may flip them horizontally."""

    rows: slice
    columns: slice
    size: tuple[int, int]
    flipped: bool
    area_interpolation: bool = False
    """Whether it downscales by averaging pixels, also those of maps."""

    @classmethod
    def whole(cls, size: tuple[int, int], flipped: bool) -> Transform:
        """Returns the transform that neither crops nor scales frames of this height and width."""
        return cls(slice(0, size[0]), slice(0, size[1]), size, flipped)

    def rgb(self, frames: Frames) -> UInt8[np.ndarray, "t height width c"]:
        return self._apply(frames, cv2.INTER_CUBIC)

    def maps(self, maps: Frames) -> Num[np.ndarray, "t height width *c"]:
        """Transforms maps, without mixing the values of neighbouring pixels."""
        return self._apply(maps, cv2.INTER_NEAREST_EXACT)

    def optical_flow(self, optical_flow: Frames) -> Float[np.ndarray, "t height width 2"]:
        """Transforms the optical flow, and scales and mirrors its vectors."""
        changed = self._apply(optical_flow, cv2.INTER_LINEAR)
        if (scale := self.scale) != (1, 1):
            row = np.tile(np.array(scale, changed.dtype), (self.size[1], 1))  # NumPy is slow with pairs
            changed = _computing_in_float32(lambda flow: flow * row.astype(flow.dtype), changed)
        if self.flipped:
            np.negative(changed[..., 0], out=changed[..., 0])  # much faster than a multiplication of float16
        return changed

    def confidence(
        self, confidence: Frames, changed_flow: Float[np.ndarray, "t height width 2"]
    ) -> UInt8[np.ndarray, "t height width"]:
        """Transforms the confidence, and sets it to 0 where the flow points outside the crop.

        `changed_flow` is the result of `optical_flow`.
        """
        changed = self._apply(confidence, cv2.INTER_NEAREST_EXACT)
        nothing_cropped = confidence[0][self.rows, self.columns].shape == confidence[0].shape
        if nothing_cropped:
            return changed
        lowest, highest = _flow_limits(*self.size)
        masked = np.empty_like(changed)
        for frame, flow, out in zip(changed, changed_flow, masked, strict=True):
            stays_inside = cv2.inRange(stored_flow.as_float32(flow), lowest, highest)
            cv2.bitwise_and(frame, stays_inside, dst=out)
        return masked

    def points(self, points: Float[np.ndarray, "n 2"]) -> Float[np.ndarray, "n 2"]:
        """Transforms points (x, y) in pixels. Those outside the crop become NaN."""
        height, width = self.size
        # The centre of the first pixel has the coordinate 0, but lies half a pixel from the border.
        moved = (points + 0.5 - (self.columns.start, self.rows.start)) * self.scale - 0.5
        if self.flipped:
            moved[:, 0] = width - 1 - moved[:, 0]
        pixels = np.rint(moved)
        inside = ((pixels >= 0) & (pixels < (width, height))).all(axis=1, keepdims=True)
        return np.where(inside, moved, np.nan)

    def keeps_all(self, height: int, width: int) -> bool:
        """Returns whether it crops nothing from frames of this size."""
        return (self.rows, self.columns) == (slice(0, height), slice(0, width))

    def then(self, crop: Transform) -> Transform:
        """Returns the transform that gives this crop of the result. Neither may scale, and `crop` may not flip."""
        assert self.scale == crop.scale == (1, 1) and not crop.flipped
        height, width = crop.size
        top = self.rows.start + crop.rows.start
        left = self.columns.stop - crop.columns.stop if self.flipped else self.columns.start + crop.columns.start
        return replace(self, rows=slice(top, top + height), columns=slice(left, left + width), size=crop.size)

    @property
    def scale(self) -> tuple[float, float]:
        """Scale factors of x and y."""
        height, width = self.size
        return width / (self.columns.stop - self.columns.start), height / (self.rows.stop - self.rows.start)

    def _apply(self, frames: Frames, interpolation: int) -> np.ndarray:
        changed: Frames
        if isinstance(frames, list):
            changed = [frame[self.rows, self.columns] for frame in frames]
        else:
            changed = frames[:, self.rows, self.columns]
        shape = len(frames), *self.size, *frames[0].shape[2:]
        if changed[0].shape[:2] != self.size:
            interpolation = cv2.INTER_AREA if self.area_interpolation else interpolation
            resize = partial(resize_channels, size=self.size[::-1], interpolation=interpolation)
            changed = _computing_in_float32(resize, changed).reshape(shape)
        if not self.flipped:
            return np.ascontiguousarray(changed)
        flipped = np.empty(shape, frames[0].dtype)
        for frame, mirrored in zip(changed, flipped, strict=True):
            cv2.flip(frame, 1, dst=mirrored)  # ten times as fast as NumPy
        return flipped


@lru_cache(maxsize=4)
def _flow_limits(height: int, width: int) -> tuple[Float32[np.ndarray, "h w 2"], Float32[np.ndarray, "h w 2"]]:
    """Returns the lowest and the highest (dx, dy) with which each pixel stays inside a frame of this size."""
    pixels = np.dstack(np.meshgrid(np.arange(width), np.arange(height)))
    return (-pixels).astype(np.float32), ((width - 1, height - 1) - pixels).astype(np.float32)


def _computing_in_float32(change: Callable[[np.ndarray], np.ndarray], frames: Frames) -> np.ndarray:
    """Changes each frame. OpenCV does not resize float16, and NumPy is slow with it."""
    if frames[0].dtype != np.float16:
        return np.stack([change(frame) for frame in frames])
    return np.stack([stored_flow.as_float16(change(stored_flow.as_float32(frame))) for frame in frames])
