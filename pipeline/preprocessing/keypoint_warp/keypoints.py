"""Completes and smooths the keypoints of a person, so that each frame has a trunk and both arms."""

from itertools import pairwise

import numpy as np
from jaxtyping import Complex, Float32

from pipeline.io.keypoints import EARS, EYES, FACE, HIPS, LEFT_HAND, MIDDLE_OF_HIPS, NECK, NOSE, RIGHT_HAND, SHOULDERS
from pipeline.preprocessing.keypoint_warp.geometry import Points, as_complex, as_xy
from pipeline.vision.frame_gaps import fill_gaps, smooth_over_time

Poses = Complex[np.ndarray, "t 137"]

ARMS = [2, 3, 4], [5, 6, 7]
LEGS = [9, 10, 11], [12, 13, 14]
"""The joints of the right and the left limb, from the trunk outwards."""
HANDS = RIGHT_HAND, LEFT_HAND
FEET = [22, 23, 24], [19, 20, 21]
"""The big toe, the small toe and the heel."""
LEGS_AND_TOES = [[*leg, foot[0]] for leg, foot in zip(LEGS, FEET, strict=True)]
HEAD = [NOSE, *EYES, *EARS]
TRUNK = [*SHOULDERS, *HIPS]

MISSING = complex(np.nan, np.nan)
MIN_SCORE = 0.1
"""A hand or a face with a lower mean score counts as missing, and so does a joint."""
MIN_FACE_WIDTH = 40
"""In pixels. The landmarks of a smaller face are too inexact to move it."""
MAX_GAP = 6
"""In frames. Longer gaps of a limb or a hand are not interpolated, because it has probably left the frame."""
TRUNK_SMOOTHING, LIMB_SMOOTHING = 2.0, 0.5
"""Standard deviations, in frames."""
MIN_LEG_LENGTH = 0.9
"""Relative to the trunk. A standing leg is about 1.5 times as long."""
EXTENSION = 1.2
"""A missing forearm continues the upper arm, and is this much longer, because it usually leaves the frame."""
TRUNK_LENGTH, BONE_LENGTH = 1.55, 0.8
"""In shoulder widths: the usual distance from neck to hips, and the length of an upper arm."""


def body_size(points: Points) -> float:
    """Returns the width of the shoulders, in pixels. For a person who turns, it is estimated from the trunk."""
    width, length = abs(points[SHOULDERS[0]] - points[SHOULDERS[1]]), abs(points[NECK] - points[MIDDLE_OF_HIPS])
    return float(max(width, 0.9 * length / TRUNK_LENGTH, 4.0))


def has_all(points: Points | complex) -> bool:
    return bool(np.isfinite(points).all())


def has_guessed_wrist(arm: Points) -> bool:
    """Returns whether `completed` has made up the forearm. `arm`: shoulder, elbow and wrist."""
    upper_arm, forearm = np.diff(arm)
    return bool(abs(forearm - EXTENSION * upper_arm) < 1e-3 * abs(upper_arm))


def completed(keypoints: Float32[np.ndarray, "t 137 3"]) -> Poses:
    """Returns the points of one shot. All are NaN if no frame shows both shoulders."""
    places = as_complex(keypoints[..., :2])
    points = np.where(keypoints[..., 2] > MIN_SCORE, places, MISSING)
    for part in (FACE, *HANDS):
        scores = keypoints[:, part, 2]
        is_found = (scores.min(axis=1) > 0) & (scores.mean(axis=1) > MIN_SCORE)
        if part == FACE and is_found.any():
            is_found &= np.median(np.ptp(places[is_found, FACE].real, axis=1)) >= MIN_FACE_WIDTH
        points[:, part] = np.where(is_found[:, None], places[:, part], MISSING)

    def follow(part: slice | list[int], parent: Points | complex, max_gap: int, smoothing: float) -> None:
        """Fills the gaps of a part relative to its parent, and smooths it."""
        origin = np.reshape(parent, (-1, 1))
        filled = as_complex(fill_gaps(as_xy(points[:, part] - origin), max_gap)) + origin
        points[:, part] = as_complex(smooth_over_time(as_xy(filled), smoothing))

    follow([*SHOULDERS], 0, len(points), TRUNK_SMOOTHING)
    neck = points[:, NECK] = points[:, SHOULDERS].mean(axis=1)
    if not has_all(neck):
        return np.full_like(points, MISSING)
    across = points[:, SHOULDERS[1]] - points[:, SHOULDERS[0]]
    down = 1j * np.abs(across)
    follow([*HIPS], neck, len(points), TRUNK_SMOOTHING)
    if not has_all(points[:, HIPS]):
        points[:, HIPS] = (neck + TRUNK_LENGTH * down)[:, None] + across[:, None] * (-0.3, 0.3)
    points[:, MIDDLE_OF_HIPS] = points[:, HIPS].mean(axis=1)
    for joint in HEAD:
        follow([joint], neck, len(points), LIMB_SMOOTHING)
    follow(FACE, neck, len(points), LIMB_SMOOTHING)
    for arm in ARMS:
        guess = BONE_LENGTH * down
        for parent, joint in pairwise(arm):
            follow([joint], points[:, parent], MAX_GAP, LIMB_SMOOTHING)
            points[:, joint] = np.where(np.isnan(points[:, joint]), points[:, parent] + guess, points[:, joint])
            guess = EXTENSION * (points[:, joint] - points[:, parent])
    if not _shows_legs(points):
        points[:, [joint for _, *joints in LEGS for joint in joints]] = MISSING
    for (hip, knee, ankle), foot in zip(LEGS, FEET, strict=True):
        for parent, joint in ((hip, knee), (knee, ankle), *((ankle, point) for point in foot)):
            follow([joint], points[:, parent], MAX_GAP, LIMB_SMOOTHING)
    for (_, _, wrist), hand in zip(ARMS, HANDS, strict=True):
        follow(hand, points[:, wrist], MAX_GAP, LIMB_SMOOTHING)
        error = np.nan_to_num(points[:, hand.start] - points[:, wrist])  # the hand's own wrist is more exact
        points[:, wrist] += as_complex(smooth_over_time(as_xy(error[:, None]), LIMB_SMOOTHING))[:, 0]
    return points


def _shows_legs(points: Poses) -> bool:
    """Returns whether most frames have a whole leg. If the frame cuts them off, a detector invents short ones."""
    lengths = np.nan_to_num(np.abs(np.diff(points[:, np.array(LEGS)])).sum(axis=-1)).max(axis=1)
    return bool(np.median(lengths - MIN_LEG_LENGTH * np.abs(points[:, NECK] - points[:, MIDDLE_OF_HIPS])) > 0)


def as_keypoints(points: Poses, shape: tuple[int, ...]) -> Float32[np.ndarray, "t 137 3"]:
    """Returns x, y and the score. Joints outside a frame of this shape are missing, as for the backends."""
    is_shown = np.isfinite(points)
    x, y = points[:, : FACE.start].real, points[:, : FACE.start].imag
    is_shown[:, : FACE.start] &= (x > 0) & (x < shape[1]) & (y > 0) & (y < shape[0])
    return np.dstack([as_xy(np.where(is_shown, points, 0)), is_shown]).astype(np.float32)
