"""Fits the person of another video to the one in the training.

In each shot, the driver is scaled and moved to match the median limb lengths and foot position in the training clips.
"Everybody Dance Now" (arXiv:1808.07371) compares heights instead, which would enlarge a person who bends or sits.
"""

from dataclasses import dataclass, replace

import numpy as np
import scipy  # loads ndimage on first use, which is slow
from jaxtyping import Float, Float32

from pipeline.io.keypoints import BODY

MIN_SEEN_SHARE = 0.7
"""Only points that are found in this share of the frames of both videos are compared.
For example, the legs may be outside the picture."""
LOWER_BODY = (1, 8), (8, 9), (9, 10), (10, 11), (11, 22), (11, 24), (8, 12), (12, 13), (13, 14), (14, 19), (14, 21)
"""Limbs from the neck down to the toes and heels."""
LONG_LIMBS = (1, 8), (9, 10), (10, 11), (12, 13), (13, 14), (2, 3), (3, 4), (5, 6), (6, 7)
"""The torso, legs and arms."""
ANCHORS = (11, 14, *range(19, 25)), (8,), (1,)
"""The feet, the hips and the neck. The first that both videos show is aligned vertically."""


@dataclass(frozen=True)
class BodyFit:
    """x and y become scale * (x, y) + (right, down)."""

    scale: float
    right: float
    down: float

    @property
    def matrix(self) -> Float[np.ndarray, "2 3"]:
        return np.array([[self.scale, 0, self.right], [0, self.scale, self.down]])

    def apply(self, keypoints: Float32[np.ndarray, "*people 137 3"]) -> Float32[np.ndarray, "*people 137 3"]:
        """Scales and moves keypoints. Those that were not found stay 0."""
        places, score = keypoints[..., :2], keypoints[..., 2:]
        moved = np.where(score > 0, places * self.scale + (self.right, self.down), 0)
        return np.concatenate([moved, score], axis=-1).astype(np.float32)


def body_points(keypoints: Float32[np.ndarray, "*t 137 3"]) -> Float[np.ndarray, "*t 25 2"]:
    """Returns x and y of the body; NaN = not found."""
    body = keypoints[..., BODY, :]
    return np.where(body[..., 2:] > 0, body[..., :2], np.nan).astype(np.float64)


def find_fit(person: Float[np.ndarray, "t1 25 2"], trained: Float[np.ndarray, "t2 25 2"]) -> BodyFit | None:
    """Returns the fit that gives `person` the size and place of `trained`, or None if they share too few points."""
    person, trained = _frames_with_person(person), _frames_with_person(trained)
    if not (len(person) and len(trained)):
        return None
    in_person, in_trained = (
        np.isfinite(points).all(axis=2).mean(axis=0) > MIN_SEEN_SHARE for points in (person, trained)
    )
    shared = np.flatnonzero(in_person & in_trained).tolist()
    person, trained = (points[np.isfinite(points[:, shared]).all(axis=(1, 2))] for points in (person, trained))
    if len(shared) < 2 or not (len(person) and len(trained)):
        return None
    scale = _limb_ratio(person, trained, shared)
    anchor = next(filter(None, ([n for n in points if n in shared] for points in ANCHORS)), shared)
    x, trained_x = (np.median(points[:, shared, 0].mean(axis=1)) for points in (person, trained))
    ground, trained_ground = (np.median(points[:, anchor, 1].max(axis=1)) for points in (person, trained))
    return BodyFit(scale, float(trained_x - scale * x), float(trained_ground - scale * ground))


def _frames_with_person(points: Float[np.ndarray, "t 25 2"]) -> Float[np.ndarray, "fewer 25 2"]:
    return points[np.isfinite(points).any(axis=(1, 2))]


def _limb_ratio(
    person: Float[np.ndarray, "t1 25 2"], trained: Float[np.ndarray, "t2 25 2"], shared: list[int]
) -> float:
    """Returns how many times longer the limbs of `trained` are. The median ignores limbs that point at the camera.

    A close-up has no long limbs, so the vertical extent of its `shared` points is compared.
    """
    limbs = [limb for limb in LONG_LIMBS if {*limb} <= {*shared}]
    if not limbs:
        height, trained_height = (np.median(np.ptp(points[:, shared, 1], axis=1)) for points in (person, trained))
        return float(trained_height / max(height, 1.0))
    starts, ends = np.transpose(limbs)
    lengths, trained_lengths = (
        np.median(np.linalg.norm(points[:, ends] - points[:, starts], axis=-1), axis=0) for points in (person, trained)
    )
    return float(np.median(trained_lengths / np.maximum(lengths, 1.0)))


def fit_shots(
    person: Float[np.ndarray, "t1 25 2"], cuts: list[int], trained: Float[np.ndarray, "t2 25 2"], width: int
) -> list[BodyFit] | None:
    """Returns a fit for each frame. A shot without enough points has that of another one."""
    shots = np.split(person, cuts)
    shot_fits = [find_fit(shot, trained) for shot in shots]
    fallback = next(filter(None, shot_fits), None)
    if not fallback:
        return None
    frame_fits = []
    for shot, fit in zip(shots, shot_fits, strict=True):
        frame_fits += _keep_inside(shot, fit or fallback, width)
    return frame_fits


def _keep_inside(person: Float[np.ndarray, "t 25 2"], fit: BodyFit, width: int) -> list[BodyFit]:
    """Shortens the way of somebody who would walk out of the picture."""
    seen = np.flatnonzero(np.isfinite(person).any(axis=(1, 2)))
    x = person[seen, :, 0] * fit.scale + fit.right
    if not len(seen) or np.all((np.nanmin(x, axis=1) >= 0) & (np.nanmax(x, axis=1) < width)):
        return [fit] * len(person)
    middle = scipy.ndimage.gaussian_filter1d(np.nanmean(x, axis=1), 2, mode="nearest")
    margin = min(1.2 * float(np.nanmax(np.abs(x - middle[:, None]))), width / 2)
    ends = np.array([middle.min(), middle.max()])
    shifts = np.interp(range(len(person)), seen, np.interp(middle, ends, ends.clip(margin, width - margin)) - middle)
    return [replace(fit, right=fit.right + shift) for shift in shifts.tolist()]


def add_missing_legs(
    keypoints: Float32[np.ndarray, "*t 137 3"], trained: Float[np.ndarray, "t2 25 2"]
) -> Float32[np.ndarray, "*t 137 3"]:
    """Adds missing hips and legs, as they usually stand in the training. The keypoints must have its size."""
    keypoints, trained = keypoints.copy(), _frames_with_person(trained)
    for upper, lower in LOWER_BODY:
        limbs = trained[:, lower] - trained[:, upper]
        if np.isfinite(limbs).all(axis=1).mean() > MIN_SEEN_SHARE:
            is_missing = (keypoints[..., upper, 2:] > 0) & (keypoints[..., lower, 2:] == 0)
            usual = keypoints[..., upper, :] + (*np.nanmedian(limbs, axis=0), 0)
            keypoints[..., lower, :] = np.where(is_missing, usual, keypoints[..., lower, :])
    return keypoints
