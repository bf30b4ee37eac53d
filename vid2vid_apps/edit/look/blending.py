"""Combines the network's change with the keyframes before and after a frame.
It follows equation 4 of the paper, with a real keyframe:

    result = frame + the network's change + trust * warp(residual of the keyframe)

The residual is what the network misses in a keyframe.
Its fine part has the size of the footage, and so keeps all detail of the keyframe.

The footage itself is never resampled, so wrong flow can misplace the edit, but cannot distort the footage.
"""

from dataclasses import dataclass

import cv2
import numpy as np
from jaxtyping import Float32, Int16

from pipeline.io.images.pixels import Picture, change_strength, resized, round_to_uint8
from pipeline.vision.masks import Weight
from pipeline.vision.warping import small_grey, warped
from vid2vid_apps.edit.keyframes.keyframe import Keyframe
from vid2vid_apps.edit.look.motion import Correspondence, shape_preservation

Change = Float32[np.ndarray, "_ _ 3"]
"""What is added to a frame, in levels of 255."""

TRUST_GAIN = 1.5
"""Trust is multiplied by it, so that a keyframe that fits fairly well is used in full."""
DETAIL_GAIN = 3
"""The same for fine detail. It stays until a keyframe fits badly, because the network has none to offer."""
DETAIL_EXPONENT = 8
"""The weights of the keyframes get this exponent for fine detail.
So it comes almost only from the better one: a mixture would blur it."""
LEAST_WEIGHT = 0.02
"""Fine detail whose weight is lower everywhere is not warped, which saves time."""
VISIBLE_CHANGE = 4
"""In levels. A pixel that changes this much counts fully for the coverage."""
UNCHANGED_WEIGHT = 1e-3
"""How much a pixel that does not change counts for the coverage. It needs no keyframe."""


@dataclass(frozen=True)
class Residual:
    """What the network misses in a keyframe."""

    coarse: Change
    """At the size of the optical flow."""
    fine: Int16[np.ndarray, "h w 3"]
    """The rest, at the size of the footage. Integers are faster to warp."""
    unedited: Weight
    """1 far from the edit."""

    @classmethod
    def from_keyframe(cls, keyframe: Keyframe, network_change: Change) -> Residual:
        size, small_size = keyframe.source.shape[1::-1], small_grey(keyframe.source).shape[::-1]
        residual = keyframe.edited.astype(np.float32) - keyframe.source - resized(network_change, size)
        coarse = cv2.GaussianBlur(resized(residual, small_size), (0, 0), 2)
        fine = np.rint(residual - resized(coarse, size)).astype(np.int16)
        is_near_edit = cv2.dilate(resized(keyframe.changed, small_size), np.ones((9, 9), np.uint8)) > 0
        return cls(coarse, fine, cv2.blur(1 - is_near_edit.astype(np.float32), (5, 5)))


@dataclass(frozen=True)
class FollowedKeyframe:
    """A keyframe, as it reaches one frame."""

    residual: Residual
    correspondence: Correspondence
    nearness: float
    """1 at this keyframe, and 0 at the other one."""

    def warped(self, image: np.ndarray, interpolation: int = cv2.INTER_LINEAR) -> np.ndarray:
        """Moves an image from the keyframe to the frame."""
        return warped(image, self.correspondence.to_keyframe, interpolation)


def blend(rgb: Picture, change: Change, keyframes: list[FollowedKeyframe]) -> tuple[Picture, float]:
    """Returns the edited frame, and its coverage: the mean trust of the pixels that change.

    `change` is that of the network.
    """
    size = rgb.shape[1::-1]
    if not keyframes:
        return round_to_uint8(rgb + resized(change, size)), 0.0
    trust = np.minimum(TRUST_GAIN * np.max([keyframe.correspondence.trust for keyframe in keyframes], axis=0), 1)
    weights = list(zip(_coarse_weights(keyframes), keyframes, strict=True))

    # Where a trusted keyframe is not edited, the frame stays as it is, whatever the network says.
    may_change = 1 - trust * sum(weight * keyframe.warped(keyframe.residual.unedited) for weight, keyframe in weights)
    coarse = sum(
        multiply_by_weight(keyframe.warped(keyframe.residual.coarse), trust * weight) for weight, keyframe in weights
    )
    smooth_change = multiply_by_weight(change + resized(np.asarray(coarse), change.shape[1::-1]), may_change)
    result = cv2.add(resized(smooth_change, size), rgb, dtype=cv2.CV_32F)

    for weight, keyframe in zip(_fine_weights(keyframes) * may_change, keyframes, strict=True):
        if weight.max() > LEAST_WEIGHT:
            result += multiply_by_weight(keyframe.warped(keyframe.residual.fine, cv2.INTER_CUBIC), weight)

    changes = np.minimum(resized(change_strength(smooth_change), trust.shape[::-1]) / VISIBLE_CHANGE, 1)
    return round_to_uint8(result), float(np.average(trust, weights=changes + UNCHANGED_WEIGHT))


def _coarse_weights(keyframes: list[FollowedKeyframe]) -> Float32[np.ndarray, "keyframes h w"]:
    """Returns (nearness * trust)^2, scaled to a sum of 1."""
    weights = np.stack([np.square(keyframe.nearness * keyframe.correspondence.trust) + 1e-9 for keyframe in keyframes])
    return weights / weights.sum(axis=0)


def _fine_weights(keyframes: list[FollowedKeyframe]) -> Float32[np.ndarray, "keyframes h w"]:
    """Returns the weight of each keyframe's fine detail.

    It is nearly 1 for the nearest keyframe whose strokes are trusted and keep their shape, and nearly 0 for the other.
    """
    quality = np.stack(
        [
            keyframe.correspondence.trust * shape_preservation(keyframe.correspondence.to_keyframe)
            for keyframe in keyframes
        ]
    )
    nearness = np.array([keyframe.nearness for keyframe in keyframes])[:, None, None]
    weights = (nearness * quality + 1e-4) ** DETAIL_EXPONENT
    return (weights / weights.sum(axis=0) * np.minimum(DETAIL_GAIN * quality, 1)).astype(np.float32)


def multiply_by_weight(image: np.ndarray, weight: Weight) -> Change:
    """Multiplies an image by a weight, which may be smaller. OpenCV is several times as fast as NumPy at that."""
    return cv2.multiply(image, cv2.merge([resized(weight, image.shape[1::-1])] * 3), dtype=cv2.CV_32F)
