"""Draws keypoints as DWPose does (Yang et al. 2023). Pose-controlled diffusion models have learned this drawing.

It has 17 limbs, without feet or a spine. Its lines and dots have the same width in frames of any size.
"""

import colorsys
from itertools import pairwise
from math import atan2, degrees, hypot

import cv2
import numpy as np
from jaxtyping import Float, Float32, UInt8

from pipeline.io.keypoints import FACE, LEFT_HAND, MIDDLE_OF_HIPS, NECK, NOSE, RIGHT_HAND, SHOULDERS
from pipeline.maps.keypoints.pose_map import FINGERS

JOINTS = [point for point in range(19) if point != MIDDLE_OF_HIPS]
ARMS = ((NECK, 2), (NECK, 5), (2, 3, 4), (5, 6, 7))
LEGS = ((NECK, 9, 10, 11), (NECK, 12, 13, 14))
HEAD = ((NECK, NOSE, 15, 17), (NOSE, 16, 18))
LIMBS = [limb for chain in (*ARMS, *LEGS, *HEAD) for limb in pairwise(chain)]
"""Pairs of BODY_25 points, in the order of their colours."""
BONES = [bone for finger in FINGERS for bone in pairwise(finger)]

LEAST_SCORE = 0.3
RADIUS = 4
"""The radius of a joint, and half the width of a limb, in pixels."""
FACE_RADIUS = 3
"""The radius of a point of the face, in pixels."""
BONE_WIDTH = 2
"""The width of a bone of the hand, in pixels."""
LIMB_BRIGHTNESS = 0.6
BLUE, WHITE = (0, 0, 255), (255, 255, 255)

Picture = UInt8[np.ndarray, "h w 3"]


def draw(keypoints: Float32[np.ndarray, "person 137 3"], height: int, width: int) -> Picture:
    people = keypoints.astype(np.float64).clip(-30_000, 30_000)  # OpenCV rejects very large coordinates
    people[:, NECK, :2] = people[:, SHOULDERS, :2].mean(axis=1)
    people[:, NECK, 2] = people[:, SHOULDERS, 2].min(axis=1)
    picture = np.zeros((height, width, 3), np.uint8)
    for number, limb in enumerate(LIMBS):
        for ends in people[:, limb]:
            _draw_limb(picture, ends, _hue(number / len(JOINTS), LIMB_BRIGHTNESS))
    for number, joint in enumerate(JOINTS):
        _draw_dots(picture, people[:, joint], RADIUS, _hue(number / len(JOINTS)))

    people[(people[..., :2] < 1).any(axis=-1)] = 0  # hands and faces end at the top and the left of the frame
    for hand in (*people[:, LEFT_HAND], *people[:, RIGHT_HAND]):
        for number, bone in enumerate(BONES):
            if hand[bone, 2].min() > LEAST_SCORE:
                start, end = hand[bone, :2].astype(int).tolist()
                cv2.line(picture, start, end, _hue(number / len(BONES)), BONE_WIDTH)
        _draw_dots(picture, hand, RADIUS, BLUE)
    for face in people[:, FACE]:
        _draw_dots(picture, face[:68], FACE_RADIUS, WHITE)  # without the pupils
    return picture


def _draw_limb(picture: Picture, ends: Float[np.ndarray, "2 3"], colour: tuple[float, ...]) -> None:
    if ends[:, 2].min() > LEAST_SCORE:
        dx, dy = ends[0, :2] - ends[1, :2]
        centre = ends[:, :2].mean(axis=0).astype(int).tolist()
        outline = cv2.ellipse2Poly(centre, (int(hypot(dx, dy) / 2), RADIUS), int(degrees(atan2(dy, dx))), 0, 360, 1)
        cv2.fillConvexPoly(picture, np.array(outline), colour)


def _draw_dots(picture: Picture, points: Float[np.ndarray, "n 3"], radius: int, colour: tuple[float, ...]) -> None:
    for centre in points[points[:, 2] > LEAST_SCORE, :2].astype(int).tolist():
        cv2.circle(picture, centre, radius, colour, cv2.FILLED)


def _hue(turns: float, brightness: float = 1.0) -> tuple[float, ...]:
    return tuple(255 * level for level in colorsys.hsv_to_rgb(turns, 1, brightness))
