"""Finds 68 face landmarks with MediaPipe's face mesh, a network that finds 468 points."""

from math import atan2, cos, sin

import numpy as np
from jaxtyping import Float32, UInt8

from pipeline.vision.face_tracking import FaceBox
from pipeline.weights.networks.mediapipe import Square, network

LANDMARKS = [
    *(127, 234, 93, 132, 58, 136, 149, 148, 152, 377, 378, 365, 288, 361, 323, 454, 356),  # jaw
    *(70, 63, 105, 66, 107, 336, 296, 334, 293, 300),  # brows
    *(168, 197, 5, 4, 98, 97, 2, 326, 327),  # nose
    *(33, 160, 158, 133, 153, 144, 362, 385, 387, 263, 373, 380),  # eyes
    *(61, 40, 37, 0, 267, 270, 291, 321, 314, 17, 84, 91),  # mouth, outside
    *(78, 81, 13, 311, 308, 402, 14, 178),  # mouth, inside
]
"""For each landmark, the number of its point in the mesh. Landmarks are in the order of the 300-W annotation."""

ENLARGE = 1.5
"""Side of the square that the network sees, divided by the size of the face."""

RUNS = 3

EYES = (33, 263)
"""Points of the mesh: the outer corners of the left and the right eye in the image."""


def landmarks(rgb: UInt8[np.ndarray, "h w 3"], face: FaceBox) -> Float32[np.ndarray, "68 2"] | None:
    """Returns (x, y) in pixels, or None if the network sees no face. Points can lie outside the frame.

    The network runs several times, each time on a square around the points of the run before.
    """
    side = ENLARGE * max(face.right - face.left, face.bottom - face.top)
    region = Square((face.left + face.right) / 2, (face.top + face.bottom) / 2, side, face.roll)
    for _ in range(RUNS):
        points, logit = network("face_points").points(rgb, region)
        if logit <= 0:
            return None
        region = _upright_square(points[:, :2])
    return points[LANDMARKS, :2]


def _upright_square(points: Float32[np.ndarray, "468 2"]) -> Square:
    """Returns a square around the points, rotated so that the eyes are level."""
    right, down = points[EYES[1]] - points[EYES[0]]
    roll = atan2(down, right)
    turn = np.array([[cos(roll), sin(roll)], [-sin(roll), cos(roll)]])
    upright = points @ turn.T  # the points, rotated so that the eyes are level
    low, high = upright.min(axis=0), upright.max(axis=0)
    x, y = (low + high) / 2 @ turn  # the centre, rotated back
    return Square(float(x), float(y), ENLARGE * float(max(high - low)), roll)
