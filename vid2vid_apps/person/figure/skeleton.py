"""A person as bones with a thickness. It says which limb a pixel belongs to, and where that pixel is in another pose.

Points and pixels are complex numbers x + iy, so that a product turns and scales them.
"""

from dataclasses import dataclass
from typing import NamedTuple

import cv2
import numpy as np
import scipy  # loads ndimage on first use, which is slow
from jaxtyping import Complex64, Float32, UInt8

from pipeline.io.keypoints import BODY, EARS, EYES, MIDDLE_OF_HIPS, NECK, NOSE
from pipeline.vision.body_tracking import MIN_SCORE
from pipeline.vision.masks import Area
from pipeline.vision.warping import sample_at

HEAD, TORSO, RIGHT_ARM, LEFT_ARM, RIGHT_LEG, LEFT_LEG = PARTS = range(6)
HEAD_POINTS = [NOSE, *EYES, *EARS]
FEET = [21, 19, 24, 22]
"""The heel and the big toe of each foot."""
MIRRORED = [0, 1, 5, 6, 7, 2, 3, 4, 8, 12, 13, 14, 9, 10, 11, 16, 15, 18, 17, 22, 23, 24, 19, 20, 21]
"""The number of each point on the other side of the body."""


class Bone(NamedTuple):
    part: int
    start: int
    end: int
    radius: float
    """Relative to the height of the person."""
    beyond: float = 0.0
    """How far it goes on after its end, as a share of its length.
    A forearm includes the hand, and the neck ends early."""


BONES = (
    Bone(HEAD, *EARS, 0.085),
    Bone(TORSO, NECK, MIDDLE_OF_HIPS, 0.07),
    *(Bone(part, shoulder, shoulder + 1, 0.032) for part, shoulder in ((RIGHT_ARM, 2), (LEFT_ARM, 5))),
    *(Bone(part, elbow, elbow + 1, 0.032, beyond=0.6) for part, elbow in ((RIGHT_ARM, 3), (LEFT_ARM, 6))),
    *(Bone(part, hip, hip + 1, 0.05) for part, hip in ((RIGHT_LEG, 9), (LEFT_LEG, 12))),
    *(Bone(part, knee, knee + 1, 0.038) for part, knee in ((RIGHT_LEG, 10), (LEFT_LEG, 13))),
    *(Bone(part, ankle, toe, 0.038) for part, ankle, toe in ((RIGHT_LEG, 11, 22), (LEFT_LEG, 14, 19))),
    *(Bone(TORSO, NECK, shoulder, 0.032) for shoulder in (2, 5)),
    *(Bone(TORSO, NECK, ear, 0.022, beyond=-0.35) for ear in EARS),
)
PART, START, END, RADIUS, BEYOND = (
    np.array(column, np.float32 if n > 2 else int) for n, column in enumerate(zip(*BONES, strict=True))
)
USED_POINTS = sorted({*START.tolist(), *END.tolist(), *HEAD_POINTS, *FEET})
PARENTS = {
    NECK: NECK,
    **dict.fromkeys([*HEAD_POINTS, 2, 5, MIDDLE_OF_HIPS], NECK),
    9: MIDDLE_OF_HIPS,
    12: MIDDLE_OF_HIPS,
}
PARENTS |= {bone.end: bone.start for bone in BONES[2:]} | {21: 14, 24: 11}
"""A missing point moves with its parent. Each comes after its own parent."""

TORSO_AND_LEG = 0.72
"""Their length, relative to the height of a person."""
JITTER = 1.3
"""In frames: the standard deviation of the Gaussian that smooths the points."""
SOFTNESS = 0.15
"""In radii of a bone: within about this distance, a pixel moves with two bones."""
CHIN = 0.35
"""In radii of a bone: the head counts as this much nearer, because the chin is often before the torso."""
NOD = 0.3
"""In radians. A head is turned by at most this. More comes from another view, and not from a tilt."""
SHORT = 0.04
"""Relative to the height: a bone that looks shorter points at the camera, so its direction says little."""

LEAST_COVERED = 0.3
SPOTS = np.array([along + 1j * across for along in (0.1, 0.3, 0.5, 0.7, 0.9) for across in (-0.45, 0.45)])
"""Along a bone as a share of its length, and across it as a share of its radius."""
SPOT_SIZE = 0.025
"""Relative to the height."""
STEP = 4
"""Smooth values are computed for every fourth row and column."""

Pixels = Complex64[np.ndarray, "h w"]


@dataclass(frozen=True)
class Skeleton:
    points: Complex64[np.ndarray, "25"]
    """In pixels, as x + iy."""
    height: float
    """The height of the person if they stood upright, in pixels."""

    def moved(self, factor: float, offset: complex) -> Skeleton:
        return Skeleton((self.points * factor + offset).astype(np.complex64), float(self.height * factor))

    def mirrored(self, width: int) -> Skeleton:
        return Skeleton(width - 1 - self.points[MIRRORED].conj(), self.height)

    @property
    def on_ground(self) -> complex:
        """Between the feet, and as low as the lower one."""
        return complex(self.points[FEET].real.mean(), self.points[FEET].imag.max())

    def distances(self, pixels: Pixels) -> Float32[np.ndarray, "bones h w"]:
        """Returns each pixel's distance from each bone's surface, relative to the height; negative inside."""
        start, along = self._bones()
        nearest = start + along * self._position(pixels).clip(0, 1 + BEYOND[:, None, None])
        return np.abs(pixels - nearest) / np.float32(self.height) - RADIUS[:, None, None]

    def bone_distance(self, shape: tuple[int, ...]) -> Float32[np.ndarray, "_ _"]:
        """Returns each pixel's distance from the nearest bone in a picture of this shape: see `distances`."""
        return enlarged(self.distances(pixel_centres(shape, STEP)).min(axis=0), shape)

    def bone_weights(self, pixels: Pixels) -> Float32[np.ndarray, "bones h w"]:
        """Returns how much each pixel belongs to each bone. The shares of a pixel add up to 1."""
        distances = self.distances(pixels) / RADIUS[:, None, None]
        distances[HEAD] -= CHIN
        weights = np.exp((distances.min(axis=0) - distances) / np.float32(SOFTNESS))
        return weights / weights.sum(axis=0)

    def colours(self, image: UInt8[np.ndarray, "h w c"]) -> Float32[np.ndarray, "bones spots c"]:
        """Samples a picture at spots along both sides of each bone."""
        start, along = self._bones()
        direction = np.where(along == 0, 1j, along / (np.abs(along) + 1e-6))
        spots = start + along * SPOTS.real + direction * 1j * SPOTS.imag * RADIUS[:, None, None] * self.height
        smooth = cv2.blur(image, (round(SPOT_SIZE * self.height) | 1,) * 2)
        places = np.dstack([spots[:, 0].real, spots[:, 0].imag]).astype(np.float32)
        return np.atleast_3d(sample_at(smooth, places)).astype(np.float32)

    def fits(self, outline: Area) -> bool:
        """Returns whether an outline has a part of the head and of the torso. Limbs may be hidden."""
        covered = self.colours(outline[..., None] * np.uint8(255)).mean(axis=(1, 2)) / 255
        return bool(covered[[HEAD, TORSO]].min() >= LEAST_COVERED)

    def transfer(self, pixels: Pixels, other: Skeleton) -> Complex64[np.ndarray, "bones h w"]:
        """Returns where each bone takes the pixels in the other pose.

        Bones stretch, but keep their thickness. The head is rigid.
        """
        (start, along), (other_start, other_along) = self._bones(), other._bones()
        position = self._position(pixels).clip(0, 1)
        turn = other_along * along.conj() / (self.height * other.height) + SHORT**2
        turn[HEAD] = np.vdot(self._around_head(), other._around_head()) + SHORT**2 / 10
        turn[HEAD] = np.exp(1j * np.angle(turn[HEAD]).clip(-NOD, NOD))
        turn *= other.height / self.height / np.abs(turn)
        return other_start + other_along * position + (pixels - start - along * position) * turn

    def _around_head(self) -> Complex64[np.ndarray, " n"]:
        return (self.points[HEAD_POINTS] - self.points[HEAD_POINTS].mean()) / self.height

    def _bones(self) -> tuple[Complex64[np.ndarray, "bones 1 1"], Complex64[np.ndarray, "bones 1 1"]]:
        """Returns the start of each bone, and the vector to its end. The head is a point."""
        start, along = self.points[START], self.points[END] - self.points[START]
        start[HEAD], along[HEAD] = (self.points[HEAD_POINTS].mean() + self.points[list(EARS)].mean()) / 2, 0
        return start[:, None, None], along[:, None, None]

    def _position(self, pixels: Pixels) -> Float32[np.ndarray, "bones h w"]:
        """Returns where each pixel lies along each bone: 0 at its start, and 1 at its end."""
        start, along = self._bones()
        return ((pixels - start) * along.conj()).real / (np.abs(along) ** 2 + 1e-6)


def smooth_skeletons(keypoints: Float32[np.ndarray, "t 137 3"]) -> list[Skeleton]:
    """Returns skeletons that move smoothly, also through frames in which points are missing."""
    places, is_seen = keypoints[:, BODY, 0] + 1j * keypoints[:, BODY, 1], keypoints[:, BODY, 2] > 0

    def in_all_frames(values: np.ndarray, known: np.ndarray) -> np.ndarray:
        return np.interp(range(len(values)), np.flatnonzero(known), values[known]) if known.any() else 0 * values

    points = np.zeros_like(places)
    centres = (places * is_seen).sum(axis=1) / is_seen.sum(axis=1).clip(1)
    points[:] = in_all_frames(centres, is_seen.sum(axis=1) > 0)[:, None]
    for n, parent in PARENTS.items():  # a point that is never seen stays at its parent
        points[:, n] = points[:, parent] + in_all_frames(places[:, n] - points[:, parent], is_seen[:, n])
    points = scipy.ndimage.gaussian_filter1d(points, JITTER, axis=0, mode="nearest")
    legs = [np.abs(np.diff(points[:, hip : hip + 3])).sum(axis=1) for hip in (9, 12)]
    torso = np.abs(points[:, NECK] - points[:, MIDDLE_OF_HIPS])
    heights = (torso + np.max([*legs, torso], axis=0)) / TORSO_AND_LEG
    heights = scipy.ndimage.percentile_filter(heights, 80, 45, mode="nearest")
    heights = scipy.ndimage.gaussian_filter1d(heights, 10, mode="nearest")
    return list(map(Skeleton, points, heights.clip(8).tolist()))


def sum_by_body_part(values: Float32[np.ndarray, "bones h w"]) -> Float32[np.ndarray, "parts h w"]:
    """Adds up the bones of each part."""
    return np.stack([values[part == PART].sum(axis=0) for part in PARTS])


def unusualness(colours: Float32[np.ndarray, "t bones spots c"]) -> Float32[np.ndarray, "t bones"]:
    """Returns how much more than usual a spot of each bone differs from its median, in levels.

    That is high when something, such as a ball, is before the bone.
    """
    differences = np.abs(colours - np.median(colours, axis=0)).max(axis=-1)
    return (differences - 2 * np.median(differences, axis=0)).clip(0).max(axis=-1)


def share_seen(keypoints: Float32[np.ndarray, "137 3"]) -> float:
    """Returns the share of the points that are inside the picture: 1 if the person is seen from head to feet."""
    return float((keypoints[USED_POINTS, 2] >= MIN_SCORE).mean())


def pixel_centres(shape: tuple[int, ...], step: int = 1) -> Pixels:
    """Returns the centres of squares of `step` pixels that cover a picture."""
    y, x = (np.arange(0, side, step) + (step - 1) / 2 for side in shape[:2])
    return (x + 1j * y[:, None]).astype(np.complex64)


def enlarged(values: np.ndarray, shape: tuple[int, ...]) -> np.ndarray:
    """Interpolates values at `pixel_centres(shape, STEP)` for all pixels."""
    return cv2.resize(values, None, fx=STEP, fy=STEP)[: shape[0], : shape[1]]
