"""Finds the keypoints of body, hands and face in the frames of a video, with MediaPipe's networks."""

from math import atan2, hypot
from operator import itemgetter

import numpy as np
from jaxtyping import Float32, UInt8

from pipeline.io.keypoints import FACE, LEFT_HAND, RIGHT_HAND, expand_keypoints
from pipeline.vision import face_mesh
from pipeline.vision.face_tracking import FaceBox
from pipeline.weights.networks.mediapipe import Detector, Square, network

DETECTOR = Detector("person_detector", layers=((28, 2), (14, 2), (7, 6)), min_score=0.3)

MIN_SCORE = 0.5
"""People and hands with a lower score are ignored, and points with a lower probability of being inside the frame."""
GUESSED = 0.05
"""The score of a point that is guessed to lie outside the frame."""

BODY_25 = {
    0: 0,
    2: 16,
    5: 15,
    7: 18,
    8: 17,
    11: 5,
    12: 2,
    13: 6,
    14: 3,
    15: 7,
    16: 4,
    23: 12,
    24: 9,
    25: 13,
    26: 10,
    27: 14,
    28: 11,
}
BODY_25 |= {29: 21, 30: 24, 31: 19, 32: 22}
"""MediaPipe's number of a point -> its number in BODY_25. MediaPipe has no small toes."""

SAME_PERSON = 0.2
"""Regions show the same person if their centres are closer than this, relative to their size."""

HEAD = slice(0, 11)
"""MediaPipe's points of the head."""
EYES = (5, 2)
"""MediaPipe's points of the right and the left eye."""
HANDS = ((LEFT_HAND, [15, 17, 19]), (RIGHT_HAND, [16, 18, 20]))
"""Wrist, base of the little finger and base of the index finger."""

HIPS = 33
"""An additional point: the middle of the hips."""
CIRCLE = 34
"""An additional point: the top of a circle around the whole person."""

BODY_MARGIN = 1.25
"""The size of the body network's input region, relative to a circle around the body."""
HAND_MARGIN = 2.7
"""The size of the hand network's input region, relative to a circle around the palm."""


class People:
    """Finds the people in successive frames."""

    def __init__(self, *, guess_outside: bool = False) -> None:
        """Starts without any people.

        With `guess_outside`, points of the body beyond the picture are kept, with the score GUESSED.
        """
        self._outside = GUESSED if guess_outside else 0.0
        self._last: list[Square] = []  # around the people in the frame before

    def find(self, rgb: UInt8[np.ndarray, "h w 3"]) -> list[tuple[Float32[np.ndarray, "137 3"], float]]:
        """Returns the keypoints and the score of each person in the next frame."""
        bodies = [
            network("person_points").points(rgb, region, values=5) for region in _find_person_regions(rgb, self._last)
        ]
        bodies = [(points, score) for points, score in bodies if score >= MIN_SCORE]
        self._last = [
            Square.from_centre_and_edge(points[HIPS, :2], points[CIRCLE, :2], BODY_MARGIN) for points, _ in bodies
        ]
        return [(all_keypoints(rgb, points, self._outside), score) for points, score in bodies]


def _find_person_regions(rgb: UInt8[np.ndarray, "h w 3"], last: list[Square]) -> list[Square]:
    """Returns a square around each person.

    People whom the detector misses are searched where they were in the frame before (`last`). Wide frames are searched
    in overlapping tiles, because the detector misses people who are small.
    """
    height, width = rgb.shape[:2]
    num_tiles = 1 + max(0, round(2 * (width / height - 1)))
    tile_width = width if num_tiles == 1 else height
    detected: list[tuple[float, Square]] = []  # with the distance from the middle of the part
    for left in map(int, np.linspace(0, width - tile_width, num_tiles)):
        offset = np.array([left, 0], np.float32)
        for _, _, hips, circle, *_ in DETECTOR.detect(np.ascontiguousarray(rgb[:, left : left + tile_width])):
            region = Square.from_centre_and_edge(hips + offset, circle + offset, BODY_MARGIN)
            detected.append((abs(region.x - left - tile_width / 2), region))
    regions: list[Square] = []
    for region in [*(region for _, region in sorted(detected, key=itemgetter(0))), *last]:
        if all(hypot(region.x - other.x, region.y - other.y) > SAME_PERSON * other.side for other in regions):
            regions.append(region)
    return regions


def all_keypoints(
    rgb: UInt8[np.ndarray, "h w 3"], points: Float32[np.ndarray, "39 5"], outside: float
) -> Float32[np.ndarray, "137 3"]:
    """Converts the points of a body to our order, and adds those of hands and face.

    `points` have x, y, depth, and logits of being visible and of being inside the frame.
    `outside`: the score if they are not.
    """
    inside = 1 / (1 + np.exp(-points[:, 4].clip(-50, 50)))
    body = np.column_stack([points[:, :2], np.where(inside >= MIN_SCORE, inside, outside)])
    keypoints = expand_keypoints(body[list(BODY_25)], tuple(BODY_25.values()))
    for place, palm in HANDS:
        if body[palm, 2].min() >= MIN_SCORE:
            keypoints[place] = _find_hand_keypoints(rgb, *body[palm, :2])
    x, y = (body[EYES[1], :2] - body[EYES[0], :2]).tolist()
    left, top = body[HEAD, :2].min(axis=0).tolist()
    right, bottom = body[HEAD, :2].max(axis=0).tolist()
    face = face_mesh.landmarks(rgb, FaceBox(left, top, right, bottom, atan2(y, x)))
    if face is not None:
        # the middle of each eye, because the mesh has no pupils
        pupils = face[36:42].mean(axis=0), face[42:48].mean(axis=0)
        keypoints[FACE] = np.column_stack([np.stack([*face, *pupils]), np.ones(70)])
    return keypoints


def _find_hand_keypoints(
    rgb: UInt8[np.ndarray, "h w 3"],
    wrist: Float32[np.ndarray, "2"],
    little: Float32[np.ndarray, "2"],
    index: Float32[np.ndarray, "2"],
) -> Float32[np.ndarray, "21 3"]:
    """Returns the keypoints of the hand at these points of the body, or zeros if no hand is visible."""
    middle = (2 * index + little) / 3  # the base of the middle finger
    palm = Square.from_centre_and_edge(
        middle, 2 * middle - wrist, HAND_MARGIN
    )  # its upper side is where the fingers are
    (centre, lower), _ = network("hand_region").points(rgb, palm, values=2)
    points, score = network("hand_points").points(rgb, Square.from_centre_and_edge(centre, 2 * centre - lower))
    if score < MIN_SCORE:
        return np.zeros((21, 3), np.float32)
    return np.column_stack([points[:, :2], np.full(21, score, np.float32)])
