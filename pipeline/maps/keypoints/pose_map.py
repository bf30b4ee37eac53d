"""Turn poses into the networks' input: DensePose's body surface, a drawing of OpenPose's keypoints, or both.

Most of a pose is empty, so more channels tell the networks where a pixel is.
Without them, they could not learn a background.
"""

from dataclasses import dataclass
from functools import cache
from itertools import pairwise

import cv2
import numpy as np
from jaxtyping import Float, Float32, UInt8

from pipeline.io import arrays
from pipeline.io.keypoints import BODY, FACE, LEFT_HAND, PARTS, RIGHT_HAND

LEAST_SCORE = 0.01
"""Keypoints of the body and hands are drawn if their score is higher than this, as in NVIDIA's vid2vid."""
LEAST_FACE_SCORE = 0.1
"""Keypoints of the face are drawn if their score is higher than this, as in NVIDIA's vid2vid."""

LIMBS = (
    *((1, 8), (1, 2), (2, 3), (3, 4), (1, 5), (5, 6), (6, 7), (8, 9), (9, 10), (10, 11), (8, 12), (12, 13), (13, 14)),
    *((1, 0), (0, 15), (15, 17), (0, 16), (16, 18)),
    *((14, 19), (19, 20), (14, 21), (11, 22), (22, 23), (11, 24)),
)
"""Pairs of BODY_25 keypoints: trunk, arms and legs; head; feet."""

FINGERS = tuple((0, *range(first, first + 4)) for first in (1, 5, 9, 13, 17))
"""Hand keypoints of each finger. All begin at the wrist, which is point 0."""

FACE_LINES = (
    *(tuple(range(0, 17)), tuple(range(17, 22)), tuple(range(22, 27)), tuple(range(27, 31)), tuple(range(31, 36))),
    *((*range(36, 42), 36), (*range(42, 48), 42), (*range(48, 60), 48), (*range(60, 68), 60)),
)
"""Face keypoints of the jaw, brows, nose, eyes and mouth."""

OCTAVES = 6
"""Number of waves along each side of the frame."""

POSITION_CHANNELS = 2 * OCTAVES


@dataclass(frozen=True)
class DroppedBodyParts:
    """Body parts that augmentation removes from all poses of a frame."""

    parts: frozenset[int] = frozenset()
    """DensePose's numbers, 1 to 24."""
    limbs: frozenset[int] = frozenset()
    """Indices in LIMBS."""
    hands: frozenset[int] = frozenset()
    """0 is the left hand, 1 the right one."""
    face: bool = False


NOTHING = DroppedBodyParts()


def pose_map(pose: arrays.ArrayFile, t: int, dropped: DroppedBodyParts = NOTHING) -> UInt8[np.ndarray, "h w c"]:
    """Returns frame t: 3 channels with the body surface, 3 with the drawing of the keypoints, and those of `position`.

    The surface or the keypoints may be missing.
    """
    layers = []
    if "iuv" in pose:
        layers.append(surface_map(pose["iuv"][t], dropped))
    if "keypoints" in pose:
        layers.append(
            draw_keypoints(pose["keypoints"][t], pose.attributes["height"], pose.attributes["width"], dropped)
        )
    return np.concatenate([*layers, position(*layers[0].shape[:2])], axis=-1)


def pictures(pose: UInt8[np.ndarray, "h w c"]) -> list[UInt8[np.ndarray, "h w 3"]]:
    """Returns the pictures in a `pose_map` that people can read: body surface, keypoints."""
    return [pose[..., first : first + 3] for first in range(0, pose.shape[-1] - POSITION_CHANNELS, 3)]


@cache
def position(height: int, width: int) -> UInt8[np.ndarray, "h w c"]:
    """Returns waves of different lengths from top to bottom, then from left to right.

    They are the Fourier features of Tancik et al. (2020).
    """

    def waves(length: int) -> Float[np.ndarray, "length octaves"]:
        place = (np.arange(length) + 0.5) / length
        return 127.5 * (1 + np.cos(np.pi * place[:, None] * 2 ** np.arange(OCTAVES)))

    size = (height, width, OCTAVES)
    sides = np.broadcast_to(waves(height)[:, None], size), np.broadcast_to(waves(width), size)
    return np.rint(np.concatenate(sides, axis=-1)).astype(np.uint8)


def surface_map(iuv: UInt8[np.ndarray, "h w 3"], dropped: DroppedBodyParts = NOTHING) -> UInt8[np.ndarray, "h w 3"]:
    """Scales the number of the body part to 0..255, as NVIDIA's vid2vid does.

    U and V, the position on the part, stay as they are.
    """
    if dropped.parts:
        iuv = np.where(np.isin(iuv[..., :1], list(dropped.parts)), np.uint8(0), iuv)
    part = np.rint(iuv[..., :1] * (255 / PARTS)).astype(np.uint8)
    return np.concatenate([part, iuv[..., 1:]], axis=-1)


def draw_keypoints(
    keypoints: Float32[np.ndarray, "person 137 3"], height: int, width: int, dropped: DroppedBodyParts = NOTHING
) -> UInt8[np.ndarray, "h w 3"]:
    """Draws limbs and fingers in different colours, and faces in white. Lines are thicker in larger pictures."""
    picture = np.zeros((height, width, 3), np.uint8)
    thick = max(1, round(min(height, width) / 128))
    thin = max(1, thick // 2)
    for points in keypoints[::-1]:  # the main person comes first, and is drawn last
        for number, (limb, colour) in enumerate(zip(LIMBS, _colours(len(LIMBS)), strict=True)):
            if number not in dropped.limbs:
                _draw_line(picture, points[BODY][list(limb)], LEAST_SCORE, colour, thick)
        for number, hand in enumerate((LEFT_HAND, RIGHT_HAND)):
            for finger, colour in zip(FINGERS, _colours(len(FINGERS)), strict=True):
                if number not in dropped.hands:
                    _draw_line(picture, points[hand][list(finger)], LEAST_SCORE, colour, thin)
        if not dropped.face:
            for line in FACE_LINES:
                _draw_line(picture, points[FACE][list(line)], LEAST_FACE_SCORE, (255, 255, 255), thin)
    return picture


def _draw_line(
    picture: UInt8[np.ndarray, "h w 3"],
    points: Float32[np.ndarray, "n 3"],
    least: float,
    colour: tuple[int, int, int],
    thickness: int,
) -> None:
    """Connects neighbouring points (x, y, score) if the scores of both are higher than `least`."""
    for start, end in pairwise(points):
        if min(start[2], end[2]) > least:
            # OpenCV rejects very large coordinates.
            ends = [tuple(int(value) for value in np.rint(point[:2]).clip(-30_000, 30_000)) for point in (start, end)]
            cv2.line(picture, ends[0], ends[1], colour, thickness)


def _colours(count: int) -> list[tuple[int, int, int]]:
    """Returns RGB colours, evenly spaced around the colour circle."""
    # OpenCV counts hues from 0 to 179
    hues = np.array([[(180 * n // count, 255, 255) for n in range(count)]], np.uint8)
    return [(int(r), int(g), int(b)) for r, g, b in cv2.cvtColor(hues, cv2.COLOR_HSV2RGB)[0]]
