"""Aligns a keyframe with its frame: image generators stretch a picture by a few percent, or shift it by a few pixels.

Pictures are compared by their edges, which colours and strokes change little.
"""

from dataclasses import dataclass

import cv2
import numpy as np
from jaxtyping import Float32, UInt8

from pipeline.io.images.pixels import Picture, fitting_size, resized, round_to_uint8
from vid2vid_apps.edit.keyframes.keyframe import texture

COMPARED_SIDE = 480
"""Pictures are compared at this size."""
ALIGNED_SIDES = 120, 240, 640
"""The sizes at which a keyframe is aligned, from coarse to fine."""
LEAST_SHIFT = 0.5
"""In pixels. A keyframe that is nearer to its frame everywhere stays as it is."""
LARGEST_SHIFT = 0.06
"""As a share of the side. A keyframe that seems to be further from its frame shows something else."""
LEAST_GAIN = 0.03
"""Aligning must raise the likeness by this much. Strokes of a brush lie a little beside the edges, too."""
AGREEING_SHARE = 0.8
"""The share of a keyframe by which it is aligned."""


def edges(rgb: Picture, side: int = COMPARED_SIDE) -> Float32[np.ndarray, "h w"]:
    """Returns the strength of edges in a smaller copy, with mean 0 and norm 1.

    The square root lets faint edges count.
    """
    strength = np.sqrt(texture(resized(rgb, fitting_size(rgb.shape[1::-1], side)), blur=0.7))
    centred = strength - strength.mean()
    return centred / max(np.linalg.norm(centred), np.float32(1e-3))


def likeness(first: Float32[np.ndarray, "h w"], second: Float32[np.ndarray, "h w"]) -> float:
    """Returns the correlation of two results of `edges`. A plain picture fits all others."""
    return float((first * second).sum()) if first.any() and second.any() else 1.0


@dataclass(frozen=True)
class Misalignment:
    """The pixel (x, y) of a frame is at `scale * (x, y) + shift` in its keyframe."""

    scale: Float32[np.ndarray, "2"]
    shift: Float32[np.ndarray, "2"]

    @classmethod
    def find(cls, saved: Picture, frame: Picture) -> Misalignment | None:
        """Returns how a keyframe is shifted and scaled against its frame, which has the same size.

        Returns None if it lies on its frame, or cannot be aligned with it.
        """
        try:
            fitted = cls(*_fit_scale_and_shift(saved, frame))
        except cv2.error:  # the search does not converge
            return None
        size = np.array(frame.shape[1::-1])
        at_corners = np.array([fitted.shift, fitted.shift + (fitted.scale - 1) * size])
        if np.abs(at_corners).max() < LEAST_SHIFT or (np.abs(at_corners) > LARGEST_SHIFT * size).any():
            return None
        wanted = edges(frame, ALIGNED_SIDES[-1])

        def fit(rgb: Picture) -> float:
            return likeness(edges(rgb, ALIGNED_SIDES[-1]), wanted)

        # A shift by whole pixels keeps the keyframe sharp, so it is preferred.
        whole_pixels = cls(np.ones(2, np.float32), at_corners.mean(axis=0).round().astype(np.float32))
        best = (
            fitted if fit(fitted._warped(saved)) > fit(whole_pixels._warped(saved)) + LEAST_GAIN / 4 else whole_pixels
        )
        return best if fit(best._warped(saved)) > fit(saved) + LEAST_GAIN else None

    @property
    def keeps_pixels(self) -> bool:
        return bool((self.scale == 1).all() and (self.shift == self.shift.round()).all())

    def align(self, saved: Picture, frame: Picture) -> Picture:
        """Returns the keyframe aligned with its frame.

        At borders that the keyframe does not show, the change beside them is continued.
        """
        size = np.array(frame.shape[1::-1])
        left, top = np.ceil(-self.shift / self.scale).clip(0).astype(int)
        right, bottom = np.minimum(np.floor((size - 1 - self.shift) / self.scale) + 1, size).astype(int)
        change = (self._warped(saved).astype(np.float32) - frame)[top:bottom, left:right]
        return round_to_uint8(
            frame + np.pad(change, ((top, size[1] - bottom), (left, size[0] - right), (0, 0)), mode="edge")
        )

    def describe(self, size: tuple[int, ...]) -> str:
        """Returns the shift and the scale in words. `size` is the width and height of the pictures."""
        x, y = (self.shift + (self.scale - 1) * size / 2).round(1) + 0.0
        wider, higher = (100 * (self.scale - 1)).round(1) + 0.0
        phrases = [f"shifted by ({x:.1f}, {y:.1f}) pixels"] if np.hypot(x, y) >= LEAST_SHIFT else []
        phrases += [f"scaled by {wider:+.1f} % in width and {higher:+.1f} % in height"] if wider or higher else []
        return " and ".join(phrases)

    def _warped(self, saved: Picture) -> Picture:
        matrix, flags = np.column_stack([np.diag(self.scale), self.shift]), cv2.INTER_LANCZOS4 | cv2.WARP_INVERSE_MAP
        return cv2.warpAffine(saved, matrix, saved.shape[1::-1], flags=flags, borderMode=cv2.BORDER_REPLICATE)


def _fit_scale_and_shift(saved: Picture, frame: Picture) -> tuple[Float32[np.ndarray, "2"], Float32[np.ndarray, "2"]]:
    """Maximizes the correlation of the edges (ECC), from coarse to fine. Rotation and shear are left out."""
    scale, shift = np.ones(2, np.float32), np.zeros(2, np.float32)
    criteria = cv2.TERM_CRITERIA_COUNT | cv2.TERM_CRITERIA_EPS, 15, 1e-4
    for side in ALIGNED_SIDES:
        wanted, given = edges(frame, side), edges(saved, side)
        shrunk = np.divide(wanted.shape[::-1], frame.shape[1::-1], dtype=np.float32)
        # Whole numbers are the centres of pixels, so the origin moves when a picture is shrunk.
        origin = (shrunk - 1) / 2
        matrix = np.column_stack([np.diag(scale), shift * shrunk + (1 - scale) * origin])
        for _ in range(2):
            unedited = _agreeing_pixels(given, wanted, matrix)
            _, matrix = cv2.findTransformECC(wanted, given, matrix, cv2.MOTION_AFFINE, criteria, unedited, 3)
        centre = np.array(wanted.shape[::-1], np.float32) / 2
        scale = matrix.diagonal().copy()
        small_shift = matrix[:, :2] @ centre + matrix[:, 2] - scale * centre
        shift = ((small_shift - (1 - scale) * origin) / shrunk).astype(np.float32)
        if max(frame.shape) <= side:
            break
    return scale, shift


def _agreeing_pixels(given: np.ndarray, wanted: np.ndarray, matrix: np.ndarray) -> UInt8[np.ndarray, "h w"]:
    """Returns 1 where the edges of the keyframe are most like those of the frame.

    Painted regions would pull the keyframe aside.
    """
    expected = cv2.warpAffine(wanted, matrix, given.shape[::-1], borderMode=cv2.BORDER_REPLICATE)
    error = cv2.GaussianBlur(np.abs(given - expected), (0, 0), 3)
    return (error <= np.quantile(error, AGREEING_SHARE)).astype(np.uint8)
