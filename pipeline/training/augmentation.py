"""Data augmentation: random scales, crops and flips, and poses without some of their parts.

All frames, maps and optical flow of a sequence get the same transform.
"""

from dataclasses import dataclass

import cv2
import numpy as np
from jaxtyping import Bool, UInt8

from pipeline import params
from pipeline.io.keypoints import PARTS
from pipeline.maps.conditions.transform import Transform
from pipeline.maps.keypoints.pose_map import LIMBS, DroppedBodyParts

GAINS = 0.7, 1.1
INVERTED = 0.15
"""A recoloured sequence has its contrast scaled by a factor in GAINS, and is a negative with this probability."""


def random_transform(random: np.random.Generator, p: params.Augmentation, height: int, width: int) -> Transform:
    """Chooses a scale, a crop and a flip. `height` and `width` are those of the clip."""
    enlarge, top, left, flip = random.random(4).tolist()
    smallest, largest = p.scale_range
    scale = smallest * (largest / smallest) ** enlarge  # its logarithm is evenly distributed
    size = (p.crop[1], p.crop[0]) if p.crop else (height, width)
    rows, columns = (
        _crop_slice(length, round(side / scale), position)
        for length, side, position in zip((height, width), size, (top, left), strict=True)
    )
    return Transform(rows, columns, size, flipped=flip < p.flip)


def random_dropped_parts(random: np.random.Generator, p: params.Augmentation) -> DroppedBodyParts:
    """Chooses the body parts to leave out of all poses of a sequence."""

    def choose(count: int) -> frozenset[int]:
        return frozenset(np.flatnonzero(random.random(count) < p.drop_parts).tolist())

    return DroppedBodyParts(
        parts=frozenset(index + 1 for index in choose(PARTS)),  # DensePose counts from 1
        limbs=choose(len(LIMBS)),
        hands=choose(2),
        face=bool(choose(1)),
    )


def random_edgeless_classes(random: np.random.Generator, p: params.Augmentation, num_labels: int) -> list[int]:
    """Chooses the classes whose edges are left out in all frames of a sequence."""
    return np.flatnonzero(random.random(num_labels) < p.drop_edges).tolist() if p.drop_edges else []


@dataclass(frozen=True)
class Recolouring:
    """Permutes the colour channels, and scales their distance from grey. A negative gain inverts them."""

    order: tuple[int, ...] = (0, 1, 2)
    gain: float = 1.0
    brightness: float = 1.0

    def __call__(self, rgb: UInt8[np.ndarray, "*t h w 3"]) -> UInt8[np.ndarray, "*t h w 3"]:
        if self == Recolouring():
            return rgb
        levels = (
            (self.brightness * (127.5 + self.gain * (np.arange(256) - 127.5))).round().clip(0, 255).astype(np.uint8)
        )
        return np.asarray(levels[rgb.take(self.order, axis=-1)])


def random_recolouring(random: np.random.Generator, p: params.Augmentation) -> Recolouring:
    if random.random() >= p.recolour:
        return Recolouring()
    sign = -1 if random.random() < INVERTED else 1
    return Recolouring(tuple(random.permutation(3).tolist()), sign * random.uniform(*GAINS))


def without_edges(
    edges: UInt8[np.ndarray, "t h w 1"], label: UInt8[np.ndarray, "t h w"], classes: list[int]
) -> UInt8[np.ndarray, "t h w 1"]:
    """Replaces the edges in and at these classes by the borders of classes.

    `vid2vid play` does the same where somebody draws.
    """
    table = np.isin(np.arange(256), classes).astype(np.uint8)
    is_chosen = np.stack([cv2.LUT(frame, table) for frame in label]).view(bool)  # many times as fast as np.isin
    right, below = _neighbours(is_chosen)
    changed = is_chosen | right | below
    return (edges[..., 0] * ~changed + np.uint8(255) * (borders(label) & changed))[..., None]  # faster than np.where


def borders(label: np.ndarray) -> Bool[np.ndarray, "*t h w"]:
    """Returns True where the pixel on the right or the one below has another label."""
    right, below = _neighbours(label)
    return np.asarray((label != right) | (label != below))


def _neighbours(label: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Returns the label on the right of each pixel, and the one below it."""
    following = np.pad(label, [(0, 0)] * (label.ndim - 2) + [(0, 1)] * 2, mode="edge")
    return following[..., :-1, 1:], following[..., 1:, :-1]


def random_spacing(random: np.random.Generator, p: params.Augmentation, clip_frames: int, needed: int) -> int:
    """Chooses a distance between the frames of a sequence at which `needed` frames fit into `clip_frames`.

    If they fit at no distance, returns the smallest.
    """
    fitting = [spacing for spacing in p.spacing if (needed - 1) * spacing < clip_frames] or [min(p.spacing)]
    return fitting[int(random.random() * len(fitting))]


def _crop_slice(length: int, crop_length: int, position: float) -> slice:
    """Returns the rows or columns of a crop.

    `position` moves it from the start (0) to the end (almost 1) of `length`.
    """
    start = int(position * (length - crop_length + 1))
    return slice(start, start + crop_length)
