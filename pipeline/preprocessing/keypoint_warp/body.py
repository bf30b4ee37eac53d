"""Poses the layers of a person, from back to front: the background, the legs, the trunk with the head, and the arms."""

from itertools import pairwise

import cv2
import numpy as np

from pipeline.io.images.pixels import round_to_uint8
from pipeline.io.keypoints import FACE
from pipeline.maps.conditions.reference import NEUTRAL, Guidance
from pipeline.preprocessing.keypoint_warp import face, geometry
from pipeline.preprocessing.keypoint_warp.body_layers import BodyLayers
from pipeline.preprocessing.keypoint_warp.geometry import Points, without_noise
from pipeline.preprocessing.keypoint_warp.hands import hand_points
from pipeline.preprocessing.keypoint_warp.keypoints import (
    ARMS,
    HANDS,
    HEAD,
    LEGS,
    LEGS_AND_TOES,
    TRUNK,
    has_all,
    has_guessed_wrist,
)
from pipeline.vision.boxes import Box
from pipeline.vision.masks import blend, composited
from pipeline.vision.warping import sample_at

SCALE_NOISE, ANGLE_NOISE = 0.1, 0.08
"""The keypoints of a still trunk change their size by this share, and their angle by this many radians."""
SHIFT_NOISE, JOINT_NOISE = 0.15, 0.1
"""In shoulder widths: how far the keypoints of a still trunk and of a still limb move."""
SHOULDER_MOTION = 0.3
"""The shoulders follow their own keypoints by this share, and the whole trunk by the rest."""
HEAD_SCALES = 0.9, 1.1
"""The limits of the head's size, relative to the trunk's. Landmarks shrink when a head turns away."""
AROUND_TRUNK, AROUND_HEAD = 2 * np.exp(1j * np.linspace(-0.5, np.pi + 0.5, 6)), 0.35 * geometry.CIRCLE
"""Further control points, in shoulder widths from the centre of each."""
STILL = 0.01, 0.05
"""In shoulder widths. The reference fades into the layers while a part moves this far from its place."""
LIMB_REACH = 0.35, 0.5
"""In shoulder widths. Between these distances, a limb loses its effect on the fade."""
BONES = [[*bone] for limb in (*ARMS, *LEGS_AND_TOES) for bone in pairwise(limb)]
MAX_BEND = 0.5
"""In radians. An arm of the reference that is bent less keeps its shape while its wrist is missing."""


def pose_body(layers: BodyLayers, points: Points, box: Box) -> Guidance:
    """Returns the guidance for these points, in a box."""
    before, after, scale = _trunk_points(layers, points)
    leg_changes = np.nan_to_num(np.diff((points - layers.points)[np.array(LEGS_AND_TOES)])) / layers.size
    leg_stillness = float(np.interp(without_noise(np.abs(leg_changes).max(), JOINT_NOISE), STILL, (1, 0)))
    points = _steadied(layers, _with_own_forearms(layers.points, points), after[: len(TRUNK)])
    head_before, head_after = _head_points(layers, points, scale)
    places = geometry.sources(np.append(before, head_before), np.append(after, head_after), box)
    canvas = np.dstack([layers.background[box.slices], np.full((box.height, box.width), NEUTRAL, np.float32)])
    for bones, leg in zip(layers.legs, LEGS_AND_TOES, strict=True):
        for n, bone in enumerate(bones):
            bone.draw(canvas, box, points[leg[n : n + 2]], scale, fades_in=False)
    if all(layers.legs) and leg_stillness and (part := geometry.part_around(points[np.ravel(LEGS)], layers.size, box)):
        _carry_lower_body(canvas[part.moved(-box.left, -box.top).slices], layers, points, part, leg_stillness)
    opacity = sample_at(layers.trunk_opacity, places)
    if (part := Box.around_mask(opacity > 0)).width:
        trunk = sample_at(layers.trunk, places[part.slices], cv2.INTER_CUBIC)
        geometry.paint(canvas[..., :4], box, part.moved(box.left, box.top), trunk, opacity[part.slices])
    for n in (0, 1):  # the forearms are in front of both upper arms
        for bones, arm in zip(layers.arms, ARMS, strict=True):
            bones[n].draw(canvas, box, points[arm[n : n + 2]], scale, fades_in=n == 0)
    _restore_still_parts(canvas, layers, points, places, box)
    for hand in reversed(layers.hands):
        hand.draw(canvas, box, points, scale, layers.skin)
    return round_to_uint8(canvas)


def _carry_lower_body(canvas: np.ndarray, layers: BodyLayers, points: Points, box: Box, stillness: float) -> None:
    """Shifts resting legs in one piece, so that a skirt and shoes keep their shape while the body sways."""
    knees = [knee for _, knee, _ in LEGS]
    places = geometry.as_xy(geometry.pixels(box) - (points - layers.points)[knees].mean())
    matte, visible = cv2.split(sample_at(layers.lower_mattes, places) / np.float32(255))
    person = sample_at(layers.reference, places, cv2.INTER_CUBIC).astype(np.float32)
    still = blend(layers.background[box.slices][..., :3], person[..., :3], matte)
    opacity = np.maximum(matte, visible)  # the layers of the legs remain only where the hands hid them
    geometry.paint(canvas[..., :3], box, box, still, stillness * opacity)


def _restore_still_parts(canvas: np.ndarray, layers: BodyLayers, points: Points, places: np.ndarray, box: Box) -> None:
    """Paints the reference itself where nothing has moved, because the layers only approximate it."""
    trunk_motion = np.hypot(*cv2.split(places - geometry.as_xy(geometry.pixels(box)))) / layers.size
    stillness = np.interp(trunk_motion, STILL, (1, 0)).astype(np.float32)
    bones = [(layers.points[bone], points[bone]) for bone in BONES]
    hands = [(hand_points(layers.points, n, layers.size), hand_points(points, n, layers.size)) for n in (0, 1)]
    for before, after in bones + hands:
        moved = np.interp(np.nan_to_num(np.abs(after - before).max()) / layers.size, STILL, (0, 1))
        for ends in (before[[0, -1]], after[[0, -1]]):
            if moved and (part := geometry.part_around(ends, LIMB_REACH[1] * layers.size, box)):
                distance = geometry.distance_to_bone(geometry.pixels(part), *ends) / layers.size
                stillness[part.moved(-box.left, -box.top).slices] *= 1 - moved * np.interp(distance, LIMB_REACH, (1, 0))
    person = sample_at(layers.reference, places, cv2.INTER_CUBIC)  # it follows the small movements of the trunk
    still = composited(layers.reference[box.slices][..., :3], person[..., :3], person[..., 3])
    geometry.paint(canvas[..., :3], box, box, still, stillness)


def _trunk_points(layers: BodyLayers, points: Points) -> tuple[Points, Points, float]:
    """Returns control points of the reference that begin with TRUNK, their new places, and the change of size."""
    own, new = layers.points[TRUNK], points[TRUNK]
    before = np.append(own, own.mean() + layers.size * AROUND_TRUNK)
    # Turning changes only the width of a trunk, and wrong hips only its length. Coming nearer changes both.
    lengths = np.abs([[one[1] - one[0], one[2:].mean() - one[:2].mean()] for one in (own, new)]) + 1
    growth = np.median([0, *np.log(lengths[1] / lengths[0])])
    angle = np.angle(geometry.rotation_and_scale(own, new))
    factor = np.exp(without_noise(growth, SCALE_NOISE) + 1j * without_noise(angle, ANGLE_NOISE))
    neck = own[:2].mean()
    after = neck + without_noise(new[:2].mean() - neck, SHIFT_NOISE * layers.size) + (before - neck) * factor
    after[:2] += SHOULDER_MOTION * (new[:2] - after[:2])
    return before, after, float(abs(factor))


def _head_points(layers: BodyLayers, points: Points, scale: float) -> tuple[Points, Points]:
    """Returns control points of the reference's head, and their new places. Without a face, the head is rigid."""
    own = layers.points
    if has_all(own[FACE]) and has_all(points[FACE]):
        centre, size = points[FACE].mean(), abs(geometry.rotation_and_scale(own[FACE], points[FACE])) or 1
        resized = (points[FACE] - centre) * np.clip(size, *np.multiply(scale, HEAD_SCALES)) / size
        return face.control_points(own[FACE], centre + resized, hair_motion=1.0)
    if not (seen := [n for n in HEAD if has_all(own[n] + points[n])]):
        return np.empty(0, complex), np.empty(0, complex)
    before = own[seen].mean() + layers.size * AROUND_HEAD
    return before, points[seen].mean() + scale * layers.size * AROUND_HEAD


def _with_own_forearms(reference: Points, points: Points) -> Points:
    """Replaces each guessed forearm by that of the reference, if the arm is about straight there."""
    points = points.copy()
    for arm in ARMS:
        upper_arm, forearm = np.diff(reference[arm])
        if has_guessed_wrist(points[arm]) and abs(np.angle(forearm * upper_arm.conjugate())) < MAX_BEND:
            points[arm[2:]] = geometry.carried(reference[arm[2:]], reference[arm[:2]], points[arm[:2]])
    return points


def _steadied(layers: BodyLayers, points: Points, trunk: Points) -> Points:
    """Attaches the limbs to the trunk. One that hardly moves, or is missing, stays as it is in the reference."""
    steady = points.copy()
    steady[TRUNK] = trunk
    for root, *joints in (*ARMS, *LEGS_AND_TOES):
        resting = layers.points[joints] + steady[root] - layers.points[root]
        steady[joints] = resting + without_noise(np.nan_to_num(points[joints] - resting), JOINT_NOISE * layers.size)
    for (_, _, wrist), hand in zip(ARMS, HANDS, strict=True):
        steady[hand] += steady[wrist] - points[wrist]
    return steady
