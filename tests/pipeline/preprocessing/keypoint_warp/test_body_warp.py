"""Poses a drawn person, whose image is known in every pose."""

import cv2
import numpy as np
import pytest

from pipeline.io.keypoints import FACE, LEFT_HAND
from pipeline.preprocessing.keypoint_warp import body_layers, keypoints, tracks
from pipeline.preprocessing.keypoint_warp.limbs import BoneStrip
from pipeline.preprocessing.keypoint_warp.retargeting import retargeted
from pipeline.vision.boxes import Box
from pipeline.vision.masks import dilated, eroded
from tests.support import puppet
from tests.support.face_landmarks import face

WALL = 90, 200, 210
WHOLE = Box(0, 0, *puppet.SHAPE[::-1])


def photographed(person):
    rgba = puppet.drawn(person)
    shoulder, wrist = ((round(point.real), round(point.imag)) for point in person.points[[5, 7]].tolist())
    cv2.line(rgba, shoulder, wrist, (*puppet.COLOURS[3], 255), 11)  # the left arm is in front of the trunk
    return np.where(rgba[..., 3:], rgba[..., :3], WALL).astype(np.uint8)


def track_of(*people):
    return keypoints.completed(np.stack([*map(puppet.keypoints, people)]))


def warp_of(person, monkeypatch):
    monkeypatch.setattr(body_layers, "find_outline", lambda *_: puppet.drawn(person)[..., 3] > 0)
    return tracks.make_warp(photographed(person), track_of(person)[0])


@pytest.mark.parametrize("before", [{}, {"arm": -0.45}], ids=["beside the body", "across the body"])
@pytest.mark.parametrize("after", [{"arm": 2.0}, {"leg": 0.7}, {"x": 120.0}])
def test_a_posed_person_has_no_holes_and_leaves_no_ghost(before, after, monkeypatch):
    target = puppet.pose(**after)
    guidance = warp_of(puppet.pose(**before), monkeypatch)(track_of(target)[0], WHOLE)
    is_wall = np.abs(guidance[..., :3] - np.array(WALL)).max(axis=-1) < 20
    outline, is_hand = puppet.drawn(target)[..., 3], dilated(guidance[..., 4], 2) > 128
    assert is_wall[(dilated(outline, 8) == 0) & ~is_hand].all()
    assert not is_wall[eroded(outline, 4) > 0].any()
    x = round(target.points[1].real)
    assert np.abs(guidance[70:100, x - 5 : x + 5, :3] - np.array(puppet.COLOURS[1])).mean() < 10


def test_in_its_own_pose_the_warp_is_the_photograph(monkeypatch):
    person = puppet.pose()
    rgb, (points,) = photographed(person), track_of(person)
    rgb[100:150, 70:110] = 10, 120, 10  # a skirt, which no layer has
    monkeypatch.setattr(body_layers, "find_outline", lambda *_: (rgb != WALL).any(axis=-1))
    guidance = tracks.make_warp(rgb, points)(points, WHOLE)
    assert np.abs(guidance[..., :3].astype(int) - rgb)[guidance[..., 4] == 128].max() <= 1


def test_a_missing_wrist_is_found_in_the_outline_and_stays_there(monkeypatch):
    person = puppet.pose(arm=1.2)
    elbow, wrist = person.points[[6, 7]]
    person.points[7] = elbow + 1.2 * (wrist - elbow) * np.exp(0.35j)
    stored = puppet.keypoints(person)
    stored[7] = 0
    (points,) = keypoints.completed(stored[None])
    monkeypatch.setattr(body_layers, "find_outline", lambda *_: puppet.drawn(person)[..., 3] > 0)
    rgb = np.where(puppet.drawn(person)[..., 3:], puppet.drawn(person)[..., :3], WALL).astype(np.uint8)
    layers = body_layers.BodyLayers(rgb, points, fills_texture=False)
    assert abs(layers.points[7] - person.points[7]) < 6 < 11 < abs(points[7] - person.points[7])
    guidance = tracks.make_warp(rgb, points)(points, WHOLE)
    assert np.abs(guidance[..., :3].astype(int) - rgb)[guidance[..., 4] == 128].max() <= 1


def test_a_hand_beside_the_hip_does_not_widen_the_thigh():
    thigh, hand = np.zeros((2, 200, 120), bool)
    thigh[:, 40:81], hand[20:90, 81:93] = True, True
    rgb, joints = np.zeros((200, 120, 3), np.float32), np.array([60 + 40j, 60 + 160j])
    strip = BoneStrip.cut_out(rgb, joints, (27, 19), thigh | hand, hand, rgb[0, 0])
    assert np.abs(strip.sides - 20.5).max() < 1


def test_an_arm_does_not_carry_the_wall_between_it_and_the_trunk(monkeypatch):
    rgb, (points,) = np.full((*puppet.SHAPE, 3), WALL, np.uint8), track_of(puppet.pose(arm=0.0))
    rgb[20:200, 60:101], rgb[50:120, 105:116] = puppet.COLOURS[1], puppet.COLOURS[3]
    outline = (rgb != WALL).any(axis=-1)
    outline[50:120, 101:105] = True
    monkeypatch.setattr(body_layers, "find_outline", lambda *_: outline)
    forearm = body_layers.BodyLayers(rgb, points, fills_texture=False).arms[1][1]
    assert forearm.sides[1, forearm.margin : -forearm.margin].max() < 4  # the wall begins 3.5 pixels from the bone


def test_a_crop_is_a_part_of_the_whole_frame(monkeypatch):
    warp, (points,) = warp_of(puppet.pose(), monkeypatch), track_of(puppet.pose(arm=2.0, x=100.0))
    box = Box(93, 21, 64, 48)
    assert np.abs(warp(points, box).astype(int) - warp(points, WHOLE)[box.slices]).max() <= 1


def test_a_person_without_shoulders_gives_no_guidance():
    stored = puppet.keypoints(puppet.pose())[None]
    stored[:, 2] = 0
    (points,) = keypoints.completed(stored)
    assert not tracks.make_warp(photographed(puppet.pose()), points)(points, WHOLE)[..., 3].any()


@pytest.mark.parametrize("seed", range(12))
def test_wrong_keypoints_change_nothing_far_from_the_person(seed, monkeypatch):
    random, stored = np.random.default_rng(seed), np.stack([puppet.keypoints(puppet.pose())] * 2)
    stored[..., :2] *= random.choice([0, 0.01, 0.5])
    stored[..., :2] += random.normal(0, random.choice([0, 4]), (2, 137, 2))
    stored[random.random((2, 137)) < 0.2] = 0
    monkeypatch.setattr(body_layers, "find_outline", lambda rgb, _: np.zeros(rgb.shape[:2], bool))
    first, second = keypoints.completed(stored)
    guidance = tracks.make_warp(np.full((*puppet.SHAPE, 3), 128, np.uint8), first, fills_texture=False)(second, WHOLE)
    assert (guidance[200:, :, :3] == 128).all()


def test_a_missing_hand_leaves_the_wrist_in_place():
    person = puppet.pose()
    assert np.allclose(track_of(person)[0, :19], person.points[:19])


def waving(**options):
    stored = np.stack([puppet.keypoints(puppet.pose(arm, **options)) for arm in np.linspace(0.5, 2.5, 12)])
    stored[:, LEFT_HAND] = stored[:, [7]] + np.linspace((0, 0, 0), (8, 4, 0), 21)
    stored[:, FACE] = np.pad(np.pad(face(90, 30, 21), ((0, 2), (0, 0)), "edge"), ((0, 0), (0, 1)), constant_values=1)
    return keypoints.completed(stored)


def test_a_frame_of_the_driver_moves_as_the_driver_does():
    driver = waving()
    assert np.allclose(retargeted(driver, driver[4], 180), driver, atol=1e-3, equal_nan=True)


def test_a_driver_of_another_build_is_fitted_to_the_photograph():
    own = waving()
    driver = 3 * own + (400 + 50j)
    for joints in ([3, 4], [6, 7, *np.r_[LEFT_HAND]]):  # longer arms
        shoulder = driver[:, [joints[0] - 1]]
        driver[:, joints] = shoulder + 1.25 * (driver[:, joints] - shoulder)
    driver[:, FACE] += 0.4 * (driver[:, FACE] - driver[:, FACE].mean(axis=1, keepdims=True)).real  # a wider face
    driver[:, 10:12] = keypoints.MISSING  # a hidden leg
    moved = retargeted(driver, own[0], 180)
    assert np.abs(moved - own)[:, [*range(15), *range(25, 93)]].max() < 0.2


@pytest.mark.parametrize("last_zoom", [2.0, 0.5])
def test_a_driver_who_comes_closer_or_steps_back_changes_neither_size_nor_place(last_zoom):
    (own,) = track_of(puppet.pose())
    zooms, centre = np.pad(np.geomspace(1, last_zoom, 40), 8, "edge")[:, None], 120 + 10j
    moved = retargeted(centre + zooms * (own - centre), own, 180)
    assert np.abs(moved - own)[:, :25][:, np.isfinite(own[:25])].max() < 0.04 * puppet.HEIGHT


def test_a_driver_who_turns_is_not_taken_to_step_back():
    (own,) = track_of(puppet.pose())
    driver = 90 + np.linspace(1, 0.5, 20)[:, None] * (own.real - 90) + 1j * own.imag
    assert np.allclose(retargeted(driver, own, 180)[:, :15], driver[:, :15], atol=0.1)


def test_a_wrist_that_only_the_driver_lacks_does_not_shorten_the_arms():
    stored = puppet.keypoints(puppet.pose())[None]
    (own,) = keypoints.completed(stored)
    stored[:, 7] = 0
    assert np.abs(retargeted(keypoints.completed(stored), own, 180) - own)[:, 2:7].max() < 0.01


def test_legs_rest_if_the_frame_cuts_off_those_of_the_driver():
    stored = np.stack([puppet.keypoints(puppet.pose())] * 9)
    stored[3:, [10, 11, 13, 14]] = 0
    stored[:3, 9:15, :2] = 0.5 * stored[:3, 9:15, :2] + (45, 40)  # the detector invents short ones at first
    (own,) = track_of(puppet.pose())
    assert np.abs(retargeted(keypoints.completed(stored), own, 180) - own)[:, 8:15].max() < 0.01


def test_a_driver_who_walks_away_leaves_the_person_in_the_frame():
    driver = track_of(*(puppet.pose(x=x) for x in np.arange(90.0, 900, 10)))
    x = retargeted(driver, driver[0], 180)[:, 1].real
    assert (np.diff(x) >= 0).all() and 120 < x[-1] < 150


def test_sunglasses_on_a_small_face_do_not_darken_the_skin(monkeypatch):
    rgb, (points,) = np.full((*puppet.SHAPE, 3), puppet.COLOURS[0], np.uint8), track_of(puppet.pose())
    points[[15, 16]] = 84 + 24j, 96 + 24j
    rgb[20:29, 80:101] = 20
    monkeypatch.setattr(body_layers, "find_outline", lambda *_: np.ones(puppet.SHAPE, bool))
    assert tuple(body_layers.BodyLayers(rgb, points, fills_texture=False).skin) == puppet.COLOURS[0]


@pytest.mark.parametrize(("after", "is_whole"), [({"x": 110.0}, True), ({"leg": 0.7}, False)])
def test_a_skirt_sways_with_the_body_until_a_leg_moves(after, is_whole, monkeypatch):
    rgb, (points, moved) = photographed(puppet.pose()), (track_of(puppet.pose(**pose))[0] for pose in ({}, after))
    rgb[120:190, 60:120] = 10, 120, 10
    monkeypatch.setattr(body_layers, "find_outline", lambda *_: (rgb != WALL).any(axis=-1))
    warp, x = tracks.make_warp(rgb, points), round(moved[1].real)
    skirt = Box(x - 26, 135, 52, 50)
    assert (np.abs(warp(moved, skirt)[..., :3] - np.array([10, 120, 10])).max() <= 3) == is_whole


def test_an_object_in_front_of_the_thighs_stays_opaque_while_the_body_sways(monkeypatch):
    rgb, (points,) = photographed(puppet.pose()), track_of(puppet.pose())
    outline, ball = (rgb != WALL).any(axis=-1), Box(60, 130, 60, 25)
    rgb[ball.slices], outline[ball.slices] = 255, False
    monkeypatch.setattr(body_layers, "find_outline", lambda *_: outline)
    middle_of_ball = tracks.make_warp(rgb, points)(track_of(puppet.pose(x=100.0))[0], Box(80, 138, 30, 10))
    assert middle_of_ball[..., :3].min() == 255
