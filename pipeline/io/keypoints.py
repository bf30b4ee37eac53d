"""The order of a person's keypoints: 25 of the body (OpenPose's BODY_25), 70 of the face, 21 of each hand."""

import numpy as np
from jaxtyping import Float, Float32

BODY, FACE, LEFT_HAND, RIGHT_HAND = slice(0, 25), slice(25, 95), slice(95, 116), slice(116, 137)
"""Where the points of each part are in an array of all 137 keypoints."""

POINTS = 137

PARTS = 24
"""DensePose numbers the parts of the body from 1 to 24."""

HEAD_PARTS = (23, 24)

# Numbers of points of the body. In pairs, the right side of the person comes first.
NOSE = 0
EYES = (15, 16)
EARS = (17, 18)
NECK = 1
MIDDLE_OF_HIPS = 8
SHOULDERS = (2, 5)
HIPS = (9, 12)

COCO_BODY = (0, 16, 15, 18, 17, 5, 2, 6, 3, 7, 4, 12, 9, 13, 10, 14, 11)
"""For each of COCO's 17 keypoints, its number among ours."""


def expand_keypoints(points: Float[np.ndarray, "n 3"], places: tuple[int, ...]) -> Float32[np.ndarray, "137 3"]:
    """Returns all keypoints of a person, with `points` (x, y, score) at the numbers `places`. Others are 0.

    If `places` has no neck or middle of the hips, it is the mean of both shoulders or hips.
    """
    keypoints = np.zeros((POINTS, 3), np.float32)
    keypoints[list(places)] = np.where(points[:, 2:] > 0, points, 0)
    for middle, sides in ((NECK, SHOULDERS), (MIDDLE_OF_HIPS, HIPS)):
        both = keypoints[list(sides)]
        if middle not in places and (both[:, 2] > 0).all():
            keypoints[middle] = [*both[:, :2].mean(axis=0), both[:, 2].min()]
    return keypoints
