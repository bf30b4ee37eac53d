"""Finds the main person's face in stored poses, so that the face discriminator can crop it."""

from collections.abc import Sequence

import numpy as np
from jaxtyping import Float

from pipeline.io import arrays
from pipeline.io.keypoints import EARS, EYES, FACE, HEAD_PARTS, NOSE
from pipeline.maps.keypoints.pose_map import LEAST_FACE_SCORE, LEAST_SCORE


def face_positions(pose: arrays.ArrayFile, frames: Sequence[int]) -> Float[np.ndarray, "t 2"]:
    """Returns (x, y) in pixels of the face in each of `frames`.

    NaN if no face is visible, or if the pose was copied from another frame.
    """
    copied = pose.attributes.get("carried", [])
    return np.stack([np.full(2, np.nan) if t in copied else _face_centre(pose, t) for t in frames])


def _face_centre(pose: arrays.ArrayFile, t: int) -> Float[np.ndarray, " 2"]:
    """Returns the middle of the box around the keypoints of head and face, or else around DensePose's head.

    `pose` has keypoints (x, y, score) and DensePose's maps, or only one of them.
    The main person is the first one in both.
    """
    points = np.zeros((0, 2))
    if "keypoints" in pose:
        keypoints = pose["keypoints"][t][0]
        head, face = keypoints[[NOSE, *EYES, *EARS]], keypoints[FACE]
        head_points, face_points = head[head[:, 2] > LEAST_SCORE, :2], face[face[:, 2] > LEAST_FACE_SCORE, :2]
        points = np.concatenate([head_points, face_points]).astype(np.float64)
    if not len(points) and "iuv" in pose:  # the first channel of `iuv` has the number of the body part
        rows, columns = np.nonzero(np.isin(pose["iuv"][t][..., 0], HEAD_PARTS) & (pose["person"][t] == 1))
        points = np.stack([columns, rows], axis=-1).astype(np.float64)
    return (points.min(axis=0) + points.max(axis=0)) / 2 if len(points) else np.full(2, np.nan)
