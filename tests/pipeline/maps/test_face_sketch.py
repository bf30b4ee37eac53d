import cv2
import numpy as np
import pytest

from pipeline.maps.keypoints.face_sketch import CONTOUR, LINES, curve, distance, draw, forehead, parabola
from tests.support.face_landmarks import GREY, face


def test_curves_are_parabolas_along_the_longer_axis():
    """y = (x - 5)² / 40 + 7.01, and x = y² / 80 + 0.103."""
    (x, y) = curve(np.array([(5, 7.01), (25, 17.01), (45, 47.01)])).reshape(-1, 2).T
    assert x.tolist() == list(range(5, 46))
    np.testing.assert_array_equal(y, np.rint((x - 5) ** 2 / 40 + 7.01))
    (x, y) = curve(np.array([(0.103, 0), (5.103, 20), (20.103, 40)])).reshape(-1, 2).T
    assert y.tolist() == list(range(41))
    np.testing.assert_array_equal(x, np.rint(y**2 / 80 + 0.103))


@pytest.mark.parametrize(
    "points", [[(0.0, 0.0), (30, 5), (20, 0)], [(0.0, 0.0), (0.5, 9.0), (20, 0)], [(5.0, 5.0)] * 3]
)
def test_points_without_a_suitable_parabola_are_connected_by_straight_lines(points):
    np.testing.assert_array_equal(parabola(np.array(points)), points)


def test_the_distance_map_is_a_third_of_the_l1_distance():
    point = np.array([[[10, 20]], [[10, 20]]], np.int32)
    y, x = np.mgrid[:60, :1000]
    np.testing.assert_array_equal(distance(point, 60, 1000), np.minimum((abs(x - 10) + abs(y - 20)) // 3, 255))
    assert (distance(point - 50, 60, 80) == 255).all()  # outside the frame


def test_the_forehead_is_two_thirds_as_high_as_the_jaw_and_rotates_with_it():
    """If the jaw is half a circle, the forehead is half an ellipse."""
    angles, points = np.linspace(np.pi, 0, 17), np.zeros((68, 2))
    points[:17] = 100 * np.stack([np.cos(angles), np.sin(angles)], axis=-1) + (200, 150)
    expected = np.stack([200 + 100 * np.cos(angles), 150 - 100 * np.sin(angles) * 2 / 3], axis=-1)[1:16]
    np.testing.assert_allclose(forehead(points), expected, atol=1e-9)
    turn = np.array([[np.cos(0.6), np.sin(0.6)], [-np.sin(0.6), np.cos(0.6)]])
    np.testing.assert_allclose(forehead(points @ turn), expected @ turn, atol=1e-9)


def test_the_sketch_has_all_lines_and_their_distance_maps():
    sketch = draw(GREY, face())
    assert (sketch.shape, sketch.dtype) == ((512, 512, 15), np.uint8)
    np.testing.assert_array_equal(
        sketch[..., 0], np.where((sketch[..., 1:] == 0).any(axis=-1) & (sketch[..., 0] > 0), 255, 0)
    )
    for channel, line in enumerate(LINES, start=1):
        for x, y in np.rint(face()[[line[0], line[-1]]]).astype(int):
            assert sketch[y, x, channel] == 0 and sketch[y, x, 0] == 255
    assert sketch[230, 256, 1] == 80 // 3  # from the middle of the face to its forehead


def test_edges_of_the_frame_are_only_kept_outside_the_face():
    striped = np.tile(np.repeat([0, 200], 8), 32)[None, :, None].repeat(512, 0).repeat(3, 2).astype(np.uint8)
    sketch, grey = draw(striped, face())[..., 0], draw(GREY, face())[..., 0]
    contour = curve(np.concatenate([face(), forehead(face())])[list(CONTOUR)])
    inside = cv2.fillPoly(np.zeros((512, 512), np.uint8), [contour], 1) > 0
    canny = cv2.Canny(cv2.cvtColor(striped, cv2.COLOR_RGB2GRAY), 100, 200)
    np.testing.assert_array_equal(sketch, np.where(inside, grey, np.maximum(canny, grey)))
