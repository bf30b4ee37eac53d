"""Draws hands from their keypoints, because one image cannot show a hand from all sides."""

from dataclasses import dataclass
from itertools import pairwise

import cv2
import numpy as np

from pipeline.maps.keypoints.pose_map import FINGERS
from pipeline.preprocessing.keypoint_warp.geometry import (
    CIRCLE,
    Colour,
    Layer,
    Points,
    as_xy,
    distance_to_bone,
    hull,
    paint,
    part_around,
    pixels,
    polygon,
)
from pipeline.preprocessing.keypoint_warp.keypoints import ARMS, HANDS, body_size, has_all
from pipeline.preprocessing.keypoint_warp.limbs import COVERAGE
from pipeline.vision.boxes import Box
from pipeline.vision.masks import Area, Colours, distance_to
from pipeline.vision.warping import sample_at

PALM = [0, 1, 2, 5, 9, 13, 17]
WRIST_RADIUS, FINGER_RADIUS = 0.07, 0.027
"""In shoulder widths, as all lengths here."""
MARGIN = 0.1
"""A hand reaches at most this far beyond its keypoints."""
RESTING = 0.1, 0.13
"""The drawn hand replaces the real one while elbow or fingers move this far from their places relative to the wrist."""
MIN_AREA = 0.015
"""If the reference shows less of a hand, it is always drawn."""
RIM_SHADE, TOP_LIGHT = 0.25, 0.16
"""A finger is this much darker at its edge than in its middle, and this much brighter on its upper side."""
FIST = np.array([0, *(length + 1j * side for side in np.linspace(0.08, -0.08, 5) for length in (0.15, 0.2, 0.25, 0.3))])
"""The points of a hand that was not detected: along the forearm and across it."""


def hand_points(points: Points, side: int, size: float) -> Points:
    if has_all(hand := points[HANDS[side]]):
        return hand
    elbow, wrist = points[ARMS[side][1:]]
    return np.asarray(wrist + FIST * size * np.exp(1j * np.angle(wrist - elbow)))


@dataclass(frozen=True)
class Hand:
    side: int
    points: Points
    """All keypoints of the reference."""
    size: float
    """Its shoulder width."""
    corner: complex
    layer: Layer
    """The part of the reference that begins at `corner`, with its opacity from 0 to 1."""

    @classmethod
    def cut_out(cls, colours: Colours, points: Points, side: int, on_hands: Area) -> Hand:
        size = body_size(points)
        own = np.append(hand_points(points, side, size), points[ARMS[side][2]])
        box = part_around(own, MARGIN * size + 3, Box(0, 0, *on_hands.shape[::-1])) or Box(0, 0, 1, 1)
        near = distance_to(polygon(hull(own), box) > 0) < MARGIN * size
        opacity = cv2.GaussianBlur((on_hands[box.slices] & near).astype(np.float32), (0, 0), 1)
        return cls(side, points, size, complex(box.left, box.top), np.dstack([colours[box.slices], opacity]))

    def draw(self, canvas: np.ndarray, box: Box, points: Points, scale: float, skin: Colour) -> None:
        """Paints the real hand while it rests as in the reference, and a drawn one otherwise."""
        size, (elbow, wrist) = self.size * scale, ARMS[self.side][1:]
        hand = hand_points(points, self.side, size)
        if not (part := part_around(np.append(hand, points[wrist]), 2 * MARGIN * size, box)):
            return
        numbers = np.r_[elbow, HANDS[self.side]]
        changes = np.abs((points[numbers] - points[wrist]) / scale - (self.points[numbers] - self.points[wrist]))
        change = max(changes[0], np.nan_to_num(changes[1:].mean())) / self.size
        is_visible = self.layer[..., 3].sum() > MIN_AREA * self.size**2
        drawn_share = float(np.interp(change, RESTING, (0, 1))) if is_visible else 1.0
        below = canvas[part.moved(-box.left, -box.top).slices]
        drawn = below.copy()
        if drawn_share > 0:
            _draw_hand(drawn, part, hand, points[wrist], size=size, skin=skin)
        real = sample_at(self.layer, as_xy((pixels(part) - points[wrist]) / scale + self.points[wrist] - self.corner))
        opacity = real[..., 3].copy()
        real[..., 3] = COVERAGE
        paint(below[..., :4], part, part, real, opacity)
        below += np.float32(drawn_share) * (drawn - below)


def _draw_hand(canvas: np.ndarray, box: Box, hand: Points, wrist: complex, *, size: float, skin: Colour) -> None:
    """Paints shaded fingers with a coverage of 0, and 255 in the last channel."""

    def draw(joints: Points, radius: float, *, is_filled: bool = False) -> None:
        if not (part := part_around(joints, radius * size + 2, box)):
            return
        grid = pixels(part)
        distance = np.min([distance_to_bone(grid, *bone) for bone in pairwise(joints)], axis=0)
        if is_filled:
            distance *= 1 - polygon(joints, part)
        rim = (distance / (radius * size)).clip(0, 1)
        facing_down = np.gradient(rim**2, axis=0) * radius * size / 2 if part.height > 1 else 0  # the light is above
        shade = 1 + RIM_SHADE * (1 / 4 - rim**2) - TOP_LIGHT * facing_down
        values = np.dstack([shade[..., None] * skin, np.zeros_like(shade), np.full_like(shade, 255)])
        opacity = (0.5 + radius * size - distance).clip(0, 1)
        if not is_filled:  # it grows out of the palm
            opacity *= (np.abs(grid - joints[0]) / (radius * size) - 0.7).clip(0, 1)
        paint(canvas, box, part, values, opacity)

    rim = np.add.outer([wrist, hand[0]], (WRIST_RADIUS - 1.3 * FINGER_RADIUS) * size * CIRCLE)
    palm = hull(np.concatenate([hand[PALM], rim.ravel()]))
    draw(np.append(palm, palm[0]), 1.3 * FINGER_RADIUS, is_filled=True)
    for finger in reversed(FINGERS):
        draw(hand[list(finger[1:] if finger[1] > 1 else finger[2:])], FINGER_RADIUS)
