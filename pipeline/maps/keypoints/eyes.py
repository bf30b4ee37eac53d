"""The eyelids and irises of a face: how far the eyes are open, and how they are smoothed and transferred.

A face with irises has 70 points: the 68 landmarks, and the centres of the left and the right iris in the image.
"""

from collections.abc import Sequence

import numpy as np
from jaxtyping import Bool, Complex, Float

from pipeline.io import arrays
from pipeline.vision.frame_gaps import has_all_points, smooth_over_time

NUM_LANDMARKS = 68
CORNERS = np.array([[36, 39], [42, 45]])
UPPER_LIDS = np.array([[37, 38], [43, 44]])
LOWER_LIDS = np.array([[41, 40], [47, 46]])
IRISES = np.array([[68], [69]])
MOVING = np.hstack([UPPER_LIDS, LOWER_LIDS, IRISES])
"""The indices of points, with one row for each eye."""

MAX_JITTER = 0.012
"""In eye widths. Smoothing moves a lid or an iris by at most this, which keeps short blinks and saccades."""
MIN_USUAL_OPENING = 0.2
"""In eye widths. An eye with a smaller median opening is taken to be closed in most frames, and not narrow."""
CLOSING = 0.6
"""A frame belongs to a blink if an eye has less than this share of its usual opening."""
TRANSFERRED_OPENING = {0.0: 0.0, 0.5: 0.2, 0.8: 0.8, 1.5: 1.5}
"""A curve from the driver's relative opening to the result's. With dark lashes, a closed eye measures up to 0.5."""
UPPER_LID_SHARE = 0.85
"""The share of the opening that the upper lid covers in a blink."""


def has_irises(points: Float[np.ndarray, "*t n 2"]) -> bool:
    return points.shape[-2] > NUM_LANDMARKS


def as_arrays(points: Float[np.ndarray, "*t n 2"]) -> dict[str, np.ndarray]:
    """Returns the arrays in which edges.zip stores the points."""
    landmarks, irises = np.split(points, [NUM_LANDMARKS], axis=-2)
    return {"landmarks": landmarks, "irises": irises} if has_irises(points) else {"landmarks": landmarks}


def read_points(file: arrays.ArrayFile, frames: Sequence[int] | None = None) -> Float[np.ndarray, "t n 2"]:
    """Reverses `as_arrays` for these frames; by default for all."""
    views = [file[name] for name in ("landmarks", "irises") if name in file]
    return np.concatenate([view[:] if frames is None else view.take(frames) for view in views], axis=1)


def centred_irises(landmarks: Float[np.ndarray, "t 68 2"]) -> Float[np.ndarray, "t 2 2"]:
    return np.asarray(landmarks[:, np.hstack([UPPER_LIDS, LOWER_LIDS])].mean(axis=2))


def relative_opening(
    points: Float[np.ndarray, "t n 2"], usual: Float[np.ndarray, "_ n 2"] | None = None
) -> Float[np.ndarray, "t 2"]:
    """Returns the opening of each eye, divided by its median in the frames `usual`; by default in the same frames."""
    median = np.nanmedian(_opening(points if usual is None else usual), axis=0)
    return np.asarray(_opening(points) / np.maximum(median, MIN_USUAL_OPENING))


def is_blinking(points: Float[np.ndarray, "t n 2"]) -> Bool[np.ndarray, " t"]:
    return np.asarray(relative_opening(points).min(axis=1) < CLOSING)


def smooth_face(points: Float[np.ndarray, "t n 2"], deviation: float) -> Float[np.ndarray, "t n 2"]:
    """Applies `smooth_over_time`. In a face with irises, it removes only the jitter of the lids and irises."""
    smoothed = smooth_over_time(points, deviation)
    if not (deviation and has_irises(points)):
        return smoothed
    raw = _to_eye_space(points, MOVING)
    change = _to_eye_space(smoothed, MOVING) - raw
    return _place_eyes(smoothed, raw + change * (MAX_JITTER / np.maximum(np.abs(change), MAX_JITTER)))


def transfer_eyes(
    face: Float[np.ndarray, "t 70 2"], *, driver: Float[np.ndarray, "t 70 2"], trained: Float[np.ndarray, "n 70 2"]
) -> Float[np.ndarray, "t 70 2"]:
    """Gives `face` the usual eyes of `trained`, with the relative opening and the gaze of each eye of `driver`."""
    trained, usual = _open_frames(trained), _open_frames(driver)
    upper, lower, iris = (_median(_to_eye_space(trained, part)) for part in (UPPER_LIDS, LOWER_LIDS, IRISES))
    closed = upper + UPPER_LID_SHARE * (lower - upper)
    opening = np.interp(relative_opening(driver, usual), [*TRANSFERRED_OPENING], [*TRANSFERRED_OPENING.values()])
    lids = [closed + opening[..., None] * (lid - closed) for lid in (upper, lower)]
    gaze = _to_eye_space(driver, IRISES) - _median(_to_eye_space(usual, IRISES))
    return _place_eyes(face, np.concatenate([*lids, iris + gaze], axis=-1))


def _opening(points: Float[np.ndarray, "t n 2"]) -> Float[np.ndarray, "t 2"]:
    """Returns the distance between the lids, in eye widths."""
    return np.asarray(
        (_to_eye_space(points, LOWER_LIDS) - _to_eye_space(points, UPPER_LIDS)).imag.mean(axis=-1).clip(0)
    )


def _open_frames(points: Float[np.ndarray, "t n 2"]) -> Float[np.ndarray, "_ n 2"]:
    """Returns the frames with open eyes, or all frames if there are none."""
    is_open = has_all_points(points) & ~is_blinking(points)
    return points[is_open] if is_open.any() else points


def _to_eye_space(points: Float[np.ndarray, "t n 2"], indices: np.ndarray) -> Complex[np.ndarray, "t 2 k"]:
    """Returns points as complex numbers, for which the left corner of their eye is 0 and the right corner is 1."""
    positions = points @ (1, 1j)
    left, right = np.split(positions[:, CORNERS], 2, axis=-1)
    with np.errstate(invalid="ignore", divide="ignore"):  # frames without a face stay NaN
        return np.asarray((positions[:, indices] - left) / (right - left))


def _place_eyes(
    points: Float[np.ndarray, "t 70 2"], moving: Complex[np.ndarray, "t 2 5"]
) -> Float[np.ndarray, "t 70 2"]:
    """Returns a copy of the points with other lids and irises, which are given in eye space."""
    left, right = np.split(points[:, CORNERS] @ (1, 1j), 2, axis=-1)
    positions = left + moving * (right - left)
    placed = points.copy()
    placed[:, MOVING] = np.stack([positions.real, positions.imag], axis=-1)
    return placed


def _median(positions: Complex[np.ndarray, "t 2 k"]) -> Complex[np.ndarray, "2 k"]:
    return np.asarray(np.nanmedian(positions.real, axis=0) + 1j * np.nanmedian(positions.imag, axis=0))
