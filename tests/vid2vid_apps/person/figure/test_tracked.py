from pathlib import Path

import cv2
import numpy as np
import pytest

from pipeline.errors import InputError
from pipeline.io import video
from pipeline.preprocessing.clips.sources import Footage
from pipeline.vision import visualize
from pipeline.vision.masks import distance_to
from tests.support.puppet import COLOURS, HEIGHT, drawn, keypoints, pose
from vid2vid_apps.person.clips import read_given_mask
from vid2vid_apps.person.figure import background, ground, outline, skeleton

FLOOR = cv2.resize(
    np.random.default_rng(0).integers(130, 170, (30, 50, 3), np.uint8), (500, 300), interpolation=cv2.INTER_CUBIC
)


def in_the_sun(x):
    """Returns the frame, the person in it, and their long shadow."""
    rgba = drawn(pose(x=x), FLOOR.shape[:2])
    shadow = cv2.line(np.zeros(FLOOR.shape[:2], np.uint8), (round(x), 205), (round(x) + 150, 240), 1, 24) > 0
    return (
        np.where(rgba[..., 3:] > 0, rgba[..., :3], FLOOR // (1 + shadow[..., None]).astype(np.uint8)),
        rgba[..., 3] > 0,
        shadow,
    )


def test_a_still_cloth_leaves_the_first_mask_and_a_moving_head_joins_it():
    rgb, person, _ = in_the_sun(150.0)
    wrong = person.copy()
    wrong[:45], wrong[40:90, 100:135] = False, True
    held = outline.correct_by_motion(wrong, background.BoxView(rgb, pose(x=150.0), FLOOR, np.ones_like(person)))
    assert (held & person).sum() / (held | person).sum() > 0.95 > 0.8 > (wrong & person).sum() / (wrong | person).sum()
    assert pose(x=150.0).fits(held) and not pose(x=150.0).fits(wrong)


@pytest.mark.slow
def test_a_long_shadow_is_not_burnt_into_the_background():
    places = [150.0] * 14 + [330.0] * 6
    frames = [(rgb, distance_to(person) / np.float32(HEIGHT)) for rgb, person, _ in map(in_the_sun, places)]
    far_end = slice(225, 240), slice(255, 285)
    assert background.median_background(frames)[0][far_end].mean() < 0.6 * FLOOR[far_end].mean()
    clean, _ = background.median_background(background.without_shadows(frames, [pose(x=x) for x in places]))
    np.testing.assert_array_equal(clean[far_end], FLOOR[far_end])


def test_a_shadow_goes_with_the_feet_and_that_of_a_tree_stays():
    rgb, person, _ = in_the_sun(150.0)
    rgb[250:270, 20:80] //= 2
    shaded = ground.shaded(
        FLOOR, ground.extract_shadow(rgb, FLOOR, person, pose(x=150.0)) / np.float32(255), pose(x=250.0)
    )
    right, hidden, shadow = in_the_sun(250.0)
    assert np.abs(shaded.astype(int) - right)[shadow & ~hidden].mean() < 12  # without it, they differ by 75
    np.testing.assert_array_equal(shaded[:, :180], FLOOR[:, :180])


def test_without_a_filmed_shadow_the_feet_get_a_soft_one():
    shaded = ground.shaded(FLOOR, np.zeros(ground.SIZE[::-1], np.float32), pose(x=250.0))
    assert (shaded[206, 230] < 0.7 * FLOOR[206, 230]).all() and np.array_equal(shaded[:180], FLOOR[:180])


def test_a_missing_point_moves_with_its_parent():
    poses = np.stack([keypoints(pose(x=100.0 + 5 * t)) for t in range(20)])
    poses[8:, 7], poses[:, 22] = 0, 0
    person = skeleton.smooth_skeletons(poses)[12]
    assert abs(person.points[7] - pose(x=160.0).points[7]) < 0.1 and person.points[22] == person.points[11]
    assert person.height == pytest.approx(HEIGHT, rel=0.01) and skeleton.share_seen(poses[0]) < 1


def test_a_given_mask_is_for_the_frame_of_the_file(project):
    video.write_mp4(Path("a.mp4"), [FLOOR] * 12, "60/1", 30)
    person = in_the_sun(150.0)[1]
    for name in ("ben_0008.png", "ben_0040.png"):
        visualize.save(Path(name), np.dstack([person * np.uint8(255)] * 3))
    footage = Footage(iter(()), 6, "30/1", bars=(10, 0, 20, 0))
    t, mask = read_given_mask(Path("ben_0008.png"), Path("a.mp4"), footage)
    assert t == 4 and np.array_equal(mask > 0, person[10:, 20:])
    with pytest.raises(InputError, match="0 to 11"):
        read_given_mask(Path("ben_0040.png"), Path("a.mp4"), footage)


def test_still_background_leaves_every_outline_but_clothes_of_its_colour_stay():
    rgb, person, _ = in_the_sun(150.0)
    wall, cloth = FLOOR.copy(), np.zeros_like(person)
    wall[120:210, 120:180], cloth[40:90, 100:135] = COLOURS[-1], True  # the wall has the colour of the trousers
    wall[cloth] = 250
    view = background.BoxView(np.where(person[..., None], rgb, wall), pose(x=150.0), wall, np.ones_like(person))
    taken = outline.background_in_mask(person | cloth, view, rgb[person])
    beside = cloth & (distance_to(person) > 2 * outline.THINNEST * HEIGHT)  # thinner slivers stay
    assert taken[beside].all() and not taken[person].any()
