import numpy as np
import pytest

from pipeline.io.annotations import keypoint_files
from pipeline.maps.keypoints.pose_map import LIMBS, DroppedBodyParts, draw_keypoints, position, surface_map

NECK, RIGHT_SHOULDER, ELBOW, LEFT_SHOULDER, JAW, NEXT_JAW, WRIST, THUMB = 1, 2, 3, 5, 25, 26, 95, 96


def person(points: dict[int, tuple[float, float, float]]) -> np.ndarray:
    """`points`: x, y and score of some keypoints, by their numbers."""
    keypoints = np.zeros((1, 137, 3), np.float32)
    keypoints[0, list(points)] = list(points.values())
    return keypoints


def test_surface_map_scales_body_parts_to_0_to_255():
    iuv = np.array([[[0, 0, 0], [1, 7, 9], [12, 100, 200], [24, 255, 255]]], np.uint8)
    assert surface_map(iuv).tolist() == [[[0, 0, 0], [11, 7, 9], [128, 100, 200], [255, 255, 255]]]
    assert surface_map(iuv, DroppedBodyParts(parts=frozenset({1, 24}))).tolist() == [
        [[0, 0, 0], [0, 0, 0], [128, 100, 200], [0, 0, 0]]
    ]


def test_limbs_are_lines_that_are_thicker_in_larger_pictures():
    rows, columns = np.nonzero(
        draw_keypoints(person({RIGHT_SHOULDER: (10, 10, 1), ELBOW: (10, 30, 1)}), 48, 64).any(axis=-1)
    )
    assert (rows.min(), rows.max(), columns.min(), columns.max()) == (10, 30, 10, 10)
    larger = draw_keypoints(person({RIGHT_SHOULDER: (50, 50, 1), ELBOW: (50, 90, 1)}), 512, 512)
    assert larger[70].any(axis=-1).sum() > 2


def test_every_pixel_has_another_position():
    pixels = position(90, 160).reshape(90 * 160, -1)
    assert len(np.unique(pixels, axis=0)) == len(pixels)


@pytest.mark.parametrize(
    ("start", "end", "least", "dropped"),
    [
        (RIGHT_SHOULDER, ELBOW, 0.01, DroppedBodyParts(limbs=frozenset({LIMBS.index((RIGHT_SHOULDER, ELBOW))}))),
        (WRIST, THUMB, 0.01, DroppedBodyParts(hands=frozenset({0}))),
        (JAW, NEXT_JAW, 0.1, DroppedBodyParts(face=True)),
    ],
)
def test_points_with_a_low_score_and_dropped_parts_are_not_drawn(start, end, least, dropped):
    def is_drawn(score: float, dropped: DroppedBodyParts) -> bool:
        return bool(draw_keypoints(person({start: (10, 10, 1), end: (10, 30, score)}), 48, 64, dropped).any())

    assert (
        is_drawn(least * 1.1, DroppedBodyParts())
        and not is_drawn(least * 0.9, DroppedBodyParts())
        and not is_drawn(1, dropped)
    )


def test_left_and_right_shoulder_of_a_real_person_have_different_colours(shared_data):
    keypoints = keypoint_files.read_openpose(shared_data / "frames/openpose_ref/test_keypoints.json")[:1]
    picture = draw_keypoints(keypoints, 512, 512)
    middles = [(keypoints[0, NECK, :2] + keypoints[0, side, :2]) / 2 for side in (RIGHT_SHOULDER, LEFT_SHOULDER)]
    colours = [tuple(picture[tuple(np.rint(middle).astype(int)[::-1])].tolist()) for middle in middles]
    assert colours[0] != colours[1] and (0, 0, 0) not in colours
    assert 0.005 < picture.any(axis=-1).mean() < 0.05
