"""Data augmentation: random scales, crops and flips, and poses without some of their parts.

All frames, maps and optical flow of a sequence get the same transform.
"""

import math
from dataclasses import dataclass

import cv2
import numpy as np
from jaxtyping import Bool, Float, Integer, UInt8

from pipeline import params
from pipeline.extraction import face_sketch
from pipeline.extraction.pose_map import LIMBS, Dropped
from pipeline.io.keypoints import PARTS

FAR = 255
"""Largest distance that a face sketch can store, in pixels. It means this distance or more."""


@dataclass(frozen=True)
class Transform:
    """Crops `rows` and `columns`, resizes them to `size` (height, width), and may flip them horizontally."""

    rows: slice
    columns: slice
    size: tuple[int, int]
    flipped: bool

    def rgb(self, frames: UInt8[np.ndarray, "t h w 3"]) -> UInt8[np.ndarray, "t height width 3"]:
        return self._apply(frames, cv2.INTER_CUBIC)

    def maps(self, maps: Integer[np.ndarray, "t h w *c"]) -> Integer[np.ndarray, "t height width *c"]:
        """For label ids, instance ids, poses and edges."""
        return self._apply(maps, cv2.INTER_NEAREST_EXACT)

    def face_sketches(self, sketches: UInt8[np.ndarray, "t h w c"]) -> UInt8[np.ndarray, "t height width c"]:
        """The first channel has the lines of the face. Each other channel has the distance in pixels to one of these lines.

        Enlarging the image also enlarges the distances. Flipping it swaps the channels of left and right lines.
        """
        changed = self.maps(sketches)
        if (scale := math.sqrt(math.prod(self._scale))) != 1:
            distances = changed[..., 1:]
            grown = np.minimum(distances * scale, FAR).astype(np.uint8)
            changed = np.concatenate([changed[..., :1], np.where(distances == FAR, FAR, grown)], axis=-1)
        return np.take(changed, face_sketch.MIRRORED, axis=-1) if self.flipped else changed

    def optical_flow(self, optical_flow: Float[np.ndarray, "t h w 2"]) -> Float[np.ndarray, "t height width 2"]:
        """Also scales and mirrors the vectors."""
        changed = self._apply(optical_flow, cv2.INTER_LINEAR)
        if (scale := self._scale) != (1, 1):
            changed = changed * np.array(scale, changed.dtype)
        if self.flipped:
            np.negative(changed[..., 0], out=changed[..., 0])  # much faster than a multiplication of float16
        return changed

    def confidence(
        self, confidence: UInt8[np.ndarray, "t h w"], changed_flow: Float[np.ndarray, "t height width 2"]
    ) -> UInt8[np.ndarray, "t height width"]:
        """Also sets the confidence to 0 where the flow points outside the crop. `changed_flow` is the result of `optical_flow`."""
        changed = self._apply(confidence, cv2.INTER_NEAREST_EXACT)
        nothing_cropped = confidence[:, self.rows, self.columns].shape == confidence.shape
        if nothing_cropped:
            return changed
        height, width = self.size
        y, x = np.mgrid[:height, :width]
        x, y = x + changed_flow[..., 0], y + changed_flow[..., 1]
        return changed * ((x >= 0) & (x <= width - 1) & (y >= 0) & (y <= height - 1))

    def points(self, points: Float[np.ndarray, "n 2"]) -> Float[np.ndarray, "n 2"]:
        """Points are (x, y) in pixels. Those outside the crop become NaN."""
        height, width = self.size
        # The centre of the first pixel has the coordinate 0, but lies half a pixel from the border.
        moved = (points + 0.5 - (self.columns.start, self.rows.start)) * self._scale - 0.5
        if self.flipped:
            moved[:, 0] = width - 1 - moved[:, 0]
        pixels = np.rint(moved)
        inside = ((pixels >= 0) & (pixels < (width, height))).all(axis=1, keepdims=True)
        return np.where(inside, moved, np.nan)

    @property
    def _scale(self) -> tuple[float, float]:
        """Scale factors of x and y."""
        height, width = self.size
        return width / (self.columns.stop - self.columns.start), height / (self.rows.stop - self.rows.start)

    def _apply(self, frames: np.ndarray, interpolation: int) -> np.ndarray:
        changed = frames[:, self.rows, self.columns]
        if changed.shape[1:3] != self.size:
            if changed.dtype == np.float16:
                changed = changed.astype(np.float32)  # OpenCV does not support float16
            resized = [cv2.resize(frame, self.size[::-1], interpolation=interpolation) for frame in changed]
            changed = np.stack(resized).reshape(-1, *self.size, *frames.shape[3:]).astype(frames.dtype, copy=False)
        if not self.flipped:
            return np.ascontiguousarray(changed)
        flipped = np.empty(changed.shape, changed.dtype)
        for frame, mirrored in zip(changed, flipped, strict=True):
            cv2.flip(frame, 1, dst=mirrored)  # ten times as fast as NumPy
        return flipped


def random_transform(random: np.random.Generator, p: params.Augmentation, height: int, width: int) -> Transform:
    """`height` and `width` are those of the clip."""
    enlarge, top, left, flip = random.random(4).tolist()
    smallest, largest = p.scale_range
    scale = smallest * (largest / smallest) ** enlarge  # its logarithm is evenly distributed
    size = (p.crop[1], p.crop[0]) if p.crop else (height, width)
    rows, columns = (
        _part(length, round(side / scale), position) for length, side, position in zip((height, width), size, (top, left), strict=True)
    )
    return Transform(rows, columns, size, flipped=flip < p.flip)


def random_dropped_parts(random: np.random.Generator, p: params.Augmentation) -> Dropped:
    """Chooses the body parts to leave out of all poses of a sequence."""

    def chosen(count: int) -> frozenset[int]:
        return frozenset(np.flatnonzero(random.random(count) < p.drop_parts).tolist())

    return Dropped(
        parts=frozenset(index + 1 for index in chosen(PARTS)),  # DensePose counts from 1
        limbs=chosen(len(LIMBS)),
        hands=chosen(2),
        face=bool(chosen(1)),
    )


def random_classes(random: np.random.Generator, p: params.Augmentation, num_labels: int) -> list[int]:
    """Chooses the classes whose edges are left out in all frames of a sequence."""
    return np.flatnonzero(random.random(num_labels) < p.drop_edges).tolist() if p.drop_edges else []


def without_edges(
    edges: UInt8[np.ndarray, "t h w 1"], label: UInt8[np.ndarray, "t h w"], classes: list[int]
) -> UInt8[np.ndarray, "t h w 1"]:
    """Replaces the edges in and at these classes by the borders of classes, as `vid2vid play` does where somebody draws."""
    right, below = _neighbours(label)
    changed = np.isin(label, classes) | np.isin(right, classes) | np.isin(below, classes)
    return np.where(changed, np.uint8(255) * borders(label), edges[..., 0])[..., None]


def borders(label: np.ndarray) -> Bool[np.ndarray, "*t h w"]:
    """True where the pixel on the right or the one below has another label."""
    right, below = _neighbours(label)
    return np.asarray((label != right) | (label != below))


def _neighbours(label: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Returns the label on the right of each pixel, and the one below it."""
    following = np.pad(label, [(0, 0)] * (label.ndim - 2) + [(0, 1)] * 2, mode="edge")
    return following[..., :-1, 1:], following[..., 1:, :-1]


def random_spacing(random: np.random.Generator, p: params.Augmentation, clip_frames: int, needed: int) -> int:
    """Chooses the distance between successive frames of a sequence, so that `needed` frames fit into a clip of `clip_frames`.

    If they fit at no distance, returns the smallest.
    """
    fitting = [spacing for spacing in p.spacing if (needed - 1) * spacing < clip_frames] or [min(p.spacing)]
    return fitting[int(random.random() * len(fitting))]


def _part(length: int, part_length: int, position: float) -> slice:
    """Returns the rows or columns of a crop. `position` moves it from the start (0) to the end (almost 1) of `length`."""
    start = int(position * (length - part_length + 1))
    return slice(start, start + part_length)
