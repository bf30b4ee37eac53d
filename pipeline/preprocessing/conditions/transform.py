"""A crop, scale and flip that is applied to all frames, maps and optical flow of a training sequence."""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

import cv2
import numpy as np
from jaxtyping import Float, Num, UInt8

from pipeline.io import stored_flow
from pipeline.io.images.pixels import Region


@dataclass(frozen=True)
class Transform:
    """Crops `rows` and `columns`, resizes them to `size` (height, width), and may flip them horizontally."""

    rows: slice
    columns: slice
    size: tuple[int, int]
    flipped: bool
    area_interpolation: bool = False
    """Whether it downscales by averaging pixels, also those of maps."""

    def rgb(self, frames: UInt8[np.ndarray, "t h w c"]) -> UInt8[np.ndarray, "t height width c"]:
        return self._apply(frames, cv2.INTER_CUBIC)

    def maps(self, maps: Num[np.ndarray, "t h w *c"]) -> Num[np.ndarray, "t height width *c"]:
        """Transforms maps, without mixing the values of neighbouring pixels."""
        return self._apply(maps, cv2.INTER_NEAREST_EXACT)

    def optical_flow(self, optical_flow: Float[np.ndarray, "t h w 2"]) -> Float[np.ndarray, "t height width 2"]:
        """Transforms the optical flow, and scales and mirrors its vectors."""
        changed = self._apply(optical_flow, cv2.INTER_LINEAR)
        if (scale := self.scale) != (1, 1):
            row = np.tile(np.array(scale, changed.dtype), (self.size[1], 1))  # NumPy is slow with pairs
            changed = _computing_in_float32(lambda flow: flow * row.astype(flow.dtype), changed)
        if self.flipped:
            np.negative(changed[..., 0], out=changed[..., 0])  # much faster than a multiplication of float16
        return changed

    def confidence(
        self, confidence: UInt8[np.ndarray, "t h w"], changed_flow: Float[np.ndarray, "t height width 2"]
    ) -> UInt8[np.ndarray, "t height width"]:
        """Transforms the confidence, and sets it to 0 where the flow points outside the crop.

        `changed_flow` is the result of `optical_flow`.
        """
        changed = self._apply(confidence, cv2.INTER_NEAREST_EXACT)
        nothing_cropped = confidence[:, self.rows, self.columns].shape == confidence.shape
        if nothing_cropped:
            return changed
        height, width = self.size
        x, y = np.arange(width) + changed_flow[..., 0], np.arange(height)[:, None] + changed_flow[..., 1]
        stays_inside = (x >= 0) & (x <= width - 1) & (y >= 0) & (y <= height - 1)
        return changed * stays_inside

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

    def region_before(self, crop: Transform) -> Region:
        """Returns where a crop of the result is in the original frame. The `scale` must be 1."""
        top = self.rows.start + crop.rows.start
        left = self.columns.stop - crop.columns.stop if self.flipped else self.columns.start + crop.columns.start
        return slice(top, top + crop.size[0]), slice(left, left + crop.size[1])

    @property
    def scale(self) -> tuple[float, float]:
        """Scale factors of x and y."""
        height, width = self.size
        return width / (self.columns.stop - self.columns.start), height / (self.rows.stop - self.rows.start)

    def _apply(self, frames: np.ndarray, interpolation: int) -> np.ndarray:
        changed = frames[:, self.rows, self.columns]
        if changed.shape[1:3] != self.size:
            interpolation = cv2.INTER_AREA if self.area_interpolation else interpolation
            resize = partial(cv2.resize, dsize=self.size[::-1], interpolation=interpolation)
            changed = _computing_in_float32(resize, changed).reshape(-1, *self.size, *frames.shape[3:])
        if not self.flipped:
            return np.ascontiguousarray(changed)
        flipped = np.empty(changed.shape, changed.dtype)
        for frame, mirrored in zip(changed, flipped, strict=True):
            cv2.flip(frame, 1, dst=mirrored)  # ten times as fast as NumPy
        return flipped


def _computing_in_float32(change: Callable[[np.ndarray], np.ndarray], frames: np.ndarray) -> np.ndarray:
    """Changes each frame. OpenCV does not resize float16, and NumPy is slow with it."""
    if frames.dtype != np.float16:
        return np.stack([change(frame) for frame in frames])
    return np.stack([stored_flow.as_float16(change(stored_flow.as_float32(frame))) for frame in frames])
