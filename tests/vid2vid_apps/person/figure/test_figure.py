import cv2
import numpy as np
import pytest

from pipeline.io.keypoints import POINTS
from pipeline.vision.inpainting import tiled_fill
from pipeline.vision.warping import apply_homography
from vid2vid_apps.person.figure import background, boxes, screen
from vid2vid_apps.shared.camera import Stabilizer

WALL = cv2.resize(
    np.random.default_rng(0).integers(0, 256, (45, 80, 3), np.uint8), (640, 360), interpolation=cv2.INTER_CUBIC
)


def test_camera_shake_is_found_but_a_pan_and_an_empty_wall_are_not():
    nobody = np.zeros((1, 1), bool)
    shake, steady = cv2.getRotationMatrix2D((300, 200), 1.5, 1.01), Stabilizer(WALL, nobody)
    places = np.array([[100.0, 100], [500, 300]])
    homography = steady.find_beside(cv2.warpAffine(WALL, shake, (640, 360)), nobody)
    np.testing.assert_allclose(apply_homography(places @ shake[:, :2].T + shake[:, 2], homography), places, atol=0.7)
    assert steady.find_beside(np.roll(WALL, 200, axis=1), nobody) is None
    assert steady.find_beside(0 * WALL, nobody) is None


def test_somebody_who_walks_before_a_plain_wall_is_no_camera_shake():
    def frame(left):
        rgb = np.full_like(WALL, 200)
        rgb[60:300, left : left + 100] = WALL[:240, :100]
        return rgb

    people = np.zeros(WALL.shape[:2], bool)
    people[40:320, 185:395] = True
    np.testing.assert_array_equal(Stabilizer(frame(200), people).find_beside(frame(240), people), np.eye(3))


def test_the_background_has_no_rest_of_somebody_who_mostly_stands_still():
    def frame(left):
        rgb, free = WALL.copy(), np.ones(WALL.shape[:2], np.uint8)
        rgb[100:300, left - 2 : left + 42], free[100:300, left : left + 40] = 0, 0  # the outline misses two pixels
        return rgb, cv2.distanceTransform(free, cv2.DIST_L2, 3) / 200

    np.testing.assert_array_equal(background.filled_background(map(frame, [300] * 18 + [400] * 2)), WALL)


@pytest.mark.slow
def test_what_is_never_seen_gets_the_pattern_around_it():
    tiles, hidden = np.tile(WALL[:20, :20], (12, 16, 1)), np.zeros((240, 320), bool)
    hidden[80:160, 140:170] = True
    filled = tiled_fill(tiles * ~hidden[..., None], hidden)
    assert np.abs(filled.astype(int) - tiles)[83:157, 143:167].mean() < 2


@pytest.mark.parametrize("shirt", [(240, 240, 230), (30, 160, 60), (150, 40, 170), (250, 220, 30)])
def test_a_person_comes_back_from_the_screen_without_a_halo(shirt):
    cover = cv2.GaussianBlur(cv2.circle(np.zeros((360, 640), np.float32), (300, 180), 50, 1, -1), (0, 0), 1).clip(0, 1)
    person, box = np.full_like(WALL, shirt), np.array([300.0, 180, 200])
    colour = screen.choose_screen(person[0])
    whole = screen.paste_into_frame(
        WALL, boxes.crop_to_box(screen.composite_on_screen(person, cover, colour), box, 96, 128), box, colour
    ).astype(int)
    np.testing.assert_array_equal(
        whole[cv2.dilate(cover, np.ones((5, 5))) == 0], WALL[cv2.dilate(cover, np.ones((5, 5))) == 0]
    )
    assert np.abs(whole[150:210, 275:325] - shirt).max() <= 2
    on_grey = screen.paste_into_frame(
        np.full_like(WALL, 128),
        boxes.crop_to_box(screen.composite_on_screen(person, cover, colour), box, 96, 128),
        box,
        colour,
    )
    assert screen.screen_share(colour, on_grey).max() < 0.05


def test_the_box_holds_a_walker_and_glides_through_a_gap():
    keypoints = np.zeros((40, POINTS, 3), np.float32)
    for t in [*range(15), *range(20, 40)]:
        keypoints[t, [0, 1, 8, 11]] = [(100 + 5 * t, y, 1) for y in (50, 80, 140, 250)]
    around = boxes.follow_person(keypoints)
    np.testing.assert_allclose(around[10:30, 0], 100 + 5 * np.arange(10, 30), atol=0.1)
    inside = boxes.keypoints_in_box(keypoints[25], around[25], 96, 128)[[0, 11]]
    assert 8 < inside[0, 1] < 16 and 115 < inside[1, 1] < 124
    np.testing.assert_allclose(
        boxes.points_in_frame(inside[None, :, :2], around[25:26], 96, 128)[0], [(225, 50), (225, 250)], atol=1e-3
    )


def test_the_bars_come_back_and_cover_the_person(tmp_path):
    grey, white = np.full((40, 30, 3), 100, np.uint8), np.full((80, 60, 3), 255, np.uint8)
    larger_than_the_frame = np.array([[15.0, 20.0, 80.0]])
    screen.Backdrop(grey, screen.SCREENS[0], larger_than_the_frame, bars=(2, 4, 6, 8)).write(tmp_path, range(1))
    scene, expected = screen.Backdrop.read(tmp_path), np.pad(white[:40, :30], ((2, 4), (6, 8), (0, 0)))
    assert np.array_equal(scene.whole(white, 0), expected) and np.array_equal(scene.on_black(white, 0), expected)


def test_the_camera_shake_of_an_upright_picture_is_found_beside_somebody_who_fills_it():
    wall, body = WALL.transpose(1, 0, 2).copy(), np.zeros((640, 360), bool)
    body[30:, 80:280] = True
    shake = np.vstack([cv2.getRotationMatrix2D((100, 200), 1.5, 1.01), (0, 0, 1)])
    first, later = (
        np.where(body[..., None], wall[::-1], image) for image in (wall, cv2.warpPerspective(wall, shake, (360, 640)))
    )
    steady, corners = Stabilizer(first, body), np.array([[0.0, 0], [360, 0], [0, 640], [360, 640]])
    np.testing.assert_allclose(
        apply_homography(apply_homography(corners, shake), steady.find_beside(later, body)), corners, atol=0.5
    )
    assert steady.find_beside(np.roll(first, 250, axis=0), body) is None
    np.testing.assert_array_equal(
        Stabilizer(first * body[..., None], body).find_beside(later * body[..., None], body), np.eye(3)
    )
