"""Runs the stage with the backend `given`."""

import numpy as np
import pytest

from pipeline import params
from pipeline.context import StageContext
from pipeline.errors import InputError
from pipeline.io import arrays
from pipeline.preprocessing.backends.pose import Person
from pipeline.preprocessing.pose import run_clip
from pipeline.preprocessing.pose_tracking import detection, draw_surfaces

HEIGHT, WIDTH = 48, 64
NOBODY = np.zeros((137, 3), np.float32)


def someone(x: float, size: float = 20.0) -> np.ndarray:
    keypoints = NOBODY.copy()
    keypoints[:25, :2] = np.random.default_rng(3).uniform(-0.5, 0.5, (25, 2)) * (size / 2, size) + (x, HEIGHT / 2)
    keypoints[:25, 2] = 0.8
    return keypoints


def made(folder, frames, iuv=None, **changes) -> arrays.ArrayFile:
    """Runs the stage on a clip that shows these people."""
    clip, out = folder / "walk", folder / "out"
    clip.mkdir()
    out.mkdir()
    arrays.write(clip / "frames.zip", {}, rgb=np.zeros((len(frames), HEIGHT, WIDTH, 3), np.uint8))
    keypoints = [np.stack([*found, NOBODY, NOBODY][:2]) for found in frames]
    arrays.write(clip / "pose.zip", {}, keypoints=keypoints, iuv=[] if iuv is None else [iuv] * len(frames))
    values = {"people": 1, "carry": 2, "missing": "cut", **changes}
    run_clip(clip, params.Pose(backend="given", options={}, batch_size=3, **values), StageContext(out))
    return arrays.reading(out / "pose.zip")


def test_people_keep_their_slots_and_the_largest_person_has_the_first(tmp_path):
    frames = [[someone(20 + t, 30), someone(50 - t)] for t in range(5)]
    result = made(tmp_path, [people[:: -1 if t % 2 else 1] for t, people in enumerate(frames)], people=3)
    np.testing.assert_array_equal(result["keypoints"][:], [[*people, NOBODY] for people in frames])
    assert result.attributes == {"missing": [], "carried": [], "width": WIDTH, "height": HEIGHT}


def test_everybody_gets_a_slot_and_a_frame_with_anybody_is_not_empty(tmp_path):
    large, small = someone(15, 30), someone(52)
    result = made(tmp_path, [[large, small]] * 4 + [[large], [small], []], people="all", missing="keep", carry=0)
    np.testing.assert_array_equal(result["keypoints"][:6], [[large, small]] * 4 + [[large, NOBODY], [NOBODY, small]])
    assert result.attributes["empty"] == [6]


@pytest.mark.parametrize("found_in", [[1], [0], [1, 3, 5, 7]])
def test_a_glimpse_of_a_further_person_is_ignored(tmp_path, found_in):
    large, small = someone(15, 30), someone(52)
    result = made(tmp_path, [[large, small] if t in found_in else [large] for t in range(9)], people="all")
    np.testing.assert_array_equal(result["keypoints"][:], [[large]] * 9)


def test_short_gaps_are_filled_and_longer_ones_listed(tmp_path):
    there = [1, 2, 5, 6, 10, 11]
    result = made(tmp_path, [[someone(30 + t)] if t in there else [] for t in range(13)])
    assert (result.attributes["carried"], result.attributes["missing"]) == ([0, 3, 4, 12], [7, 8, 9])
    np.testing.assert_array_equal(result["keypoints"][4][0], someone(32))
    np.testing.assert_array_equal(result["keypoints"][0][0], someone(31))
    assert not result["keypoints"][7:10].any()


def test_a_clip_with_a_long_gap_can_be_refused(tmp_path):
    """A person outside the frame counts as missing."""
    outside = someone(30) + np.float32([200, 0, 0])
    people = [[someone(30)], [], [], [], [someone(30)], [outside], [someone(30)]]
    with pytest.raises(
        InputError, match=r"^walk: no face or person was found in frames 1-3, 5, and pose.missing is refuse"
    ):
        made(tmp_path, people, carry=0, missing="refuse")


def test_given_surfaces_are_assigned_to_people_by_their_keypoints(tmp_path):
    iuv = np.zeros((HEIGHT, WIDTH, 3), np.uint8)
    iuv[10:40, 12:28] = 2, 50, 60
    iuv[14:34, 45:55] = 7, 80, 90
    iuv[12:14, 57:59] = 9, 9, 9  # without keypoints; the nearest person is on the right
    result = made(tmp_path, [[someone(50), someone(20, 30)]] * 2, iuv, people=2)
    np.testing.assert_array_equal(result["iuv"][1], iuv)
    assert result["person"][1][[20, 20, 13, 0], [20, 50, 57, 0]].tolist() == [1, 2, 2, 0]


def test_the_surface_with_the_higher_score_is_in_front():
    surfaces = np.zeros((2, 5, 8, 3), np.uint8)
    surfaces[0, 2:, 2:6], surfaces[1, :4, :5] = 5, 9
    near, far = (
        detection(Person(None, surface, score), 8, 5) for surface, score in zip(surfaces, (0.9, 0.5), strict=True)
    )
    iuv, slot = draw_surfaces((near, None, far), 8, 5)
    assert slot[1].tolist() == [3, 3, 3, 3, 3, 0, 0, 0]
    assert slot[3].tolist() == [3, 3, 1, 1, 1, 1, 0, 0]
    assert iuv[3, :, 0].tolist() == [9, 9, 5, 5, 5, 5, 0, 0]
