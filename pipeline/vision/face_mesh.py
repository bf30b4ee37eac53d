"""Detects 68 face landmarks with MediaPipe's face mesh, and eyelids and irises with its iris network."""

from math import atan2, cos, hypot, sin

import numpy as np
from jaxtyping import Float32, UInt8

from pipeline.vision.face_tracking import FaceBox
from pipeline.weights.networks.mediapipe import Square, load_network, network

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

EYE_ENLARGE = 2.3
"""Side of the square that the iris network sees, divided by the width of the eye."""
LEFT_EYE = {36: 0, 37: 11, 38: 13, 39: 8, 40: 5, 41: 3, 68: 71}
RIGHT_EYE = {42: 8, 43: 13, 44: 11, 45: 0, 46: 3, 47: 5, 69: 71}
"""Point of the face -> point of the iris network. The network knows only the left eye, so the right one is mirrored."""


def landmarks(
    rgb: UInt8[np.ndarray, "h w 3"], face: FaceBox, iris_weights: str | None = None
) -> Float32[np.ndarray, "n 2"] | None:
    """Returns (x, y) in pixels, or None if the network sees no face. Points can lie outside the frame.

    The network runs several times, each time on a square around the points of the run before.
    With `iris_weights`, the centres of both irises follow the 68 landmarks.
    """
    side = ENLARGE * max(face.right - face.left, face.bottom - face.top)
    region = Square((face.left + face.right) / 2, (face.top + face.bottom) / 2, side, face.roll)
    for _ in range(RUNS):
        points, logit = network("face_points").points(rgb, region)
        if logit <= 0:
            return None
        region = _upright_square(points[:, :2])
    return _refine_eyes(rgb, points[LANDMARKS, :2], iris_weights) if iris_weights else points[LANDMARKS, :2]


def _refine_eyes(
    rgb: UInt8[np.ndarray, "h w 3"], face: Float32[np.ndarray, "68 2"], weights: str
) -> Float32[np.ndarray, "70 2"]:
    """Adds the irises, and replaces the lids, which the face mesh leaves more than half open in a blink."""
    refined = np.pad(face, ((0, 2), (0, 0)))
    for eye, left, right in ((LEFT_EYE, face[36], face[39]), (RIGHT_EYE, face[42], face[45])):
        x, y = ((left + right) / 2).tolist()
        dx, dy = (right - left).tolist()
        region = Square(x, y, EYE_ENLARGE * hypot(dx, dy), atan2(dy, dx), mirrored=eye is RIGHT_EYE)
        points, _ = load_network(weights).points(rgb, region, point_outputs=2)
        refined[list(eye)] = points[list(eye.values()), :2]
    return refined


def _upright_square(points: Float32[np.ndarray, "468 2"]) -> Square:
    """Returns a square around the points, rotated so that the eyes are level."""
    right, down = points[EYES[1]] - points[EYES[0]]
    roll = atan2(down, right)
    turn = np.array([[cos(roll), sin(roll)], [-sin(roll), cos(roll)]])
    upright = points @ turn.T  # the points, rotated so that the eyes are level
    low, high = upright.min(axis=0), upright.max(axis=0)
    x, y = (low + high) / 2 @ turn  # the centre, rotated back
    return Square(float(x), float(y), ENLARGE * float(max(high - low)), roll)
