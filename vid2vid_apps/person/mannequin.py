"""A soft person who can take any pose: for each bone, the mean of the references around it.

A network that has seen a few hundred frames paints second heads and third legs in new poses. The mannequin cannot.

Points and `Pixels` are complex numbers x + iy.
"""

from functools import reduce

import cv2
import numpy as np
from jaxtyping import Complex64, Float32

from pipeline.io.images.pixels import resized
from pipeline.vision.inpainting import smooth_fill
from pipeline.vision.warping import sample_at
from vid2vid_apps.person.figure.skeleton import (
    END,
    HEAD,
    PART,
    RADIUS,
    START,
    STEP,
    TORSO,
    Pixels,
    Skeleton,
    pixel_centres,
    sum_by_body_part,
)
from vid2vid_apps.person.references import PersonReferences

Layer = Float32[np.ndarray, "_ _ 4"]
"""Colours that are multiplied by the matte, and the matte, in levels."""

SAMPLES = 40
"""The number of references in the mean."""
CORE = -0.35
"""In radii from the surface of a bone, negative inside: the mannequin is solid within this distance."""
RIM = 0.6
"""In radii from the surface of a bone: the mannequin ends at this distance."""
OVERLAPPED = 0.01
"""How much a pixel counts if another part is there, too."""
ORDER = [8, 6, 10, 9, 7, 11, 14, 15, 12, 13, TORSO, HEAD, 2, 4, 3, 5]
"""The bones from back to front: legs, neck, shoulders, torso, head and arms."""


class Mannequin:
    def __init__(self, references: PersonReferences) -> None:
        self._pose = max(references.filmed, key=_length_of_bones)
        pixels = pixel_centres(references.size[::-1], STEP)
        numbers = np.unique(np.linspace(0, len(references) - 1, SAMPLES).astype(int)).tolist()
        sums = reduce(np.add, (self._around_bones(references, n, pixels) for n in numbers)) / len(numbers)
        self._bones = []
        distances = self._pose.distances(pixels) / RADIUS[:, None, None]
        for part, total, distance in zip(PART, sums, distances, strict=True):
            # For the channels of `total`, see `_around_bones`.
            colours = smooth_fill(total[..., :3] / (total[..., 3:4] + np.float32(1e-9)), total[..., 3] > 1e-4)
            is_near = distance < (CORE if part == HEAD else RIM)  # the head of a reference hides this one
            is_solid = (distance < CORE) & (total[..., 5] > 0.5)
            soft_matte = 4 * total[..., 4] - 1  # 0 where the bone's share of the matte is a quarter, and 1 at a half
            matte = np.maximum(soft_matte * is_near, is_solid).clip(0, 1)[..., None]
            self._bones.append(np.dstack([colours * matte, 255 * matte]))

    def _around_bones(self, references: PersonReferences, n: int, pixels: Pixels) -> Float32[np.ndarray, "bones _ _ 6"]:
        """Returns reference n around each bone, moved to the mannequin's pose.

        The channels are the weighted colours, their weight, the bone's share of the matte, and the matte.
        """
        person, rgba = references.filmed[n], resized(references.picture(n), pixels.shape[::-1]).astype(np.float32)
        owned = person.bone_weights(pixels)
        inside = sum_by_body_part((person.distances(pixels) < 0).astype(np.float32)) > 0
        matte, bones = rgba[..., 3] / 255, []
        for part, own, source in zip(PART, owned, self._pose.transfer(pixels, person), strict=True):
            in_other_body_part = np.delete(inside, part, axis=0).any(axis=0)
            weight = own * np.where(in_other_body_part, np.float32(OVERLAPPED), np.float32(1))
            weighted = np.dstack([rgba[..., :3], matte]) * weight[..., None]
            bones.append(np.dstack([_sample_at(weighted, source), _sample_at(np.dstack([matte * own, matte]), source)]))
        return np.stack(bones)

    def posed(self, person: Skeleton, pixels: Pixels, mirrored: float) -> Layer:
        """Draws the mannequin in the pose of `person`.

        `mirrored`, from 0 to 1: how much it faces the other way than it was filmed.
        """
        as_filmed = self._drawn(person, pixels)
        flipped = self._drawn(person.mirrored(1), -pixels.conj())  # both turn x into -x
        return (1 - mirrored) * as_filmed + mirrored * flipped

    def _drawn(self, person: Skeleton, pixels: Pixels) -> Layer:
        sources, layer = person.transfer(pixels, self._pose), np.zeros((*pixels.shape, 4), np.float32)
        for n in ORDER:
            bone = _sample_at(self._bones[n], sources[n])
            layer = bone + layer * (1 - bone[..., 3:] / 255)
        return layer


def _length_of_bones(pose: Skeleton) -> float:
    """Returns the sum of the lengths of all bones in the picture, relative to the person's height."""
    return float(np.abs(pose.points[END] - pose.points[START]).sum() / pose.height)


def _sample_at(small: np.ndarray, pixels: Complex64[np.ndarray, "_ _"]) -> np.ndarray:
    """Samples an image that has the values at `pixel_centres(shape, STEP)`."""
    points = (np.dstack([pixels.real, pixels.imag]) - np.float32((STEP - 1) / 2)) / STEP
    return sample_at(small, points, border=cv2.BORDER_CONSTANT)
