"""Keyframes are taken apart into what is known to be in them, and the layers together give the known result."""

from dataclasses import replace

import cv2
import numpy as np
import pytest

from pipeline.io.images.pixels import round_to_uint8
from pipeline.io.store import Store
from tests.support.scene import painted, passing, wall
from vid2vid_apps.edit.edit import ShotEdit
from vid2vid_apps.edit.keyframes.keyframe import Keyframe
from vid2vid_apps.edit.paint import tracks
from vid2vid_apps.shared.shots import Shot

LENGTH = 6
WALL = wall(0, LENGTH)
FILMED = passing(WALL, LENGTH)
SHOT = Shot(range(LENGTH), lambda span: FILMED[span.start : span.stop])


def graded(rgb: np.ndarray) -> np.ndarray:
    return round_to_uint8(255 * (rgb / 255) ** np.array([0.8, 1.0, 1.2]))


def with_dot(rgb: np.ndarray) -> np.ndarray:
    return cv2.circle(rgb.copy(), (40, 70), 6, (20, 20, 240), -1)


def with_ring(rgb: np.ndarray) -> np.ndarray:
    return cv2.circle(rgb.copy(), (40, 70), 18, (240, 240, 20), 2)


def vignetted(rgb: np.ndarray) -> np.ndarray:
    return round_to_uint8(rgb * np.linspace(0.5, 1, rgb.shape[1])[:, None])


def edit_of(pictures: dict[int, np.ndarray], carry: str = "auto", shot: Shot = SHOT) -> ShotEdit:
    return ShotEdit.from_keyframes(
        {
            t: replace(Keyframe.from_saved(FILMED[t], passing(picture, LENGTH)[t]), carry=carry)
            for t, picture in pictures.items()
        },
        shot,
    )


def no_network(rgb: np.ndarray) -> np.ndarray:
    raise AssertionError("the network is not needed")


@pytest.mark.parametrize(
    ("keyframes", "true", "found"),
    [
        ({1: with_dot(painted(WALL))}, with_dot(painted(WALL)), "paint in 2 regions"),
        ({1: graded(WALL)}, graded(WALL), "a grade"),
        ({1: painted(graded(WALL))}, painted(graded(WALL)), "a grade and paint in 1 region"),
        ({1: painted(WALL), 4: with_dot(WALL)}, with_dot(painted(WALL)), "paint in 1 region"),
        ({1: painted(WALL), 4: graded(WALL)}, graded(painted(WALL)), "paint in 1 region"),
        ({1: with_ring(with_dot(WALL))}, with_ring(with_dot(WALL)), "paint in 2 regions"),
    ],
    ids=[
        "paint",
        "grade",
        "paint on a grade",
        "paint in two keyframes",
        "paint and grade in two keyframes",
        "regions with one centre",
    ],
)
@pytest.mark.slow
def test_paint_and_grades_need_no_network(keyframes, true, found):
    edit = edit_of(keyframes)
    made = [drawn.rgb for drawn in edit.render(no_network, SHOT.frames)]
    assert edit.describe_keyframe(1) == found and min(map(cv2.PSNR, made, passing(true, LENGTH))) > 38


@pytest.mark.parametrize(
    "change", [vignetted, lambda rgb: round_to_uint8(2.0 * rgb - cv2.GaussianBlur(rgb, (0, 0), 2))]
)
@pytest.mark.slow
def test_what_no_lut_does_is_a_look_and_takes_the_grades_of_other_keyframes_along(change):
    edit = edit_of({1: change(WALL), 4: graded(WALL)})
    assert edit.is_only_look and [*edit.look_keyframes] == [1, 4]


@pytest.mark.slow
def test_a_change_that_is_no_surface_goes_to_the_look_without_the_grade_and_the_paint(monkeypatch):
    monkeypatch.setattr("vid2vid_apps.edit.edit.is_surface", lambda region, track, shot: region.mask[70].any())
    tinted = WALL.copy()
    tinted[30:50, 80:100, 0] += 40
    edit = edit_of({0: with_dot(graded(tinted))})
    assert edit.describe_keyframe(0) == "a grade and paint in 1 region and a look, which needs a training"
    assert np.abs(edit.look_keyframes[0].edited.astype(int) - passing(tinted, 1)[0]).max() <= 2


@pytest.mark.slow
@pytest.mark.parametrize(
    ("carry", "found"),
    [("look", "a look, which needs a training"), ("grade", "a grade; your setting drops its other changes")],
)
def test_a_setting_overrules_what_is_found(carry, found):
    assert edit_of({1: painted(graded(WALL))}, carry).describe_keyframe(1) == found


@pytest.mark.slow
def test_a_faint_spot_on_a_grade_is_kept():
    retouched = graded(WALL)
    retouched[40:45, 60:65] -= 20
    edit = edit_of({1: retouched})
    (drawn,) = edit.render(no_network, range(1, 2))
    keyframe = passing(retouched, 2)[1]
    assert (drawn.rgb[40:45, 58:63] == keyframe[40:45, 58:63]).all() and cv2.PSNR(drawn.rgb, keyframe) > 50


@pytest.mark.slow
def test_the_look_does_not_learn_the_paint_of_a_draft():
    edit = edit_of({1: painted(WALL), 4: painted(vignetted(WALL))})
    # the paint: 90
    assert np.abs(edit.look_keyframes[4].edited.astype(int) - passing(vignetted(WALL), 5)[4])[32:48, 74:90].mean() < 20


@pytest.mark.slow
def test_a_trimmed_copy_keeps_the_grade_of_a_keyframe_that_is_cut_off():
    grade, word = (
        replace(Keyframe.from_saved(FILMED[0], passing(one, 1)[0]), carry="auto")
        for one in (graded(WALL), painted(WALL))
    )
    (drawn,) = ShotEdit.from_keyframes({0: word}, SHOT, cut_off=[grade]).render(no_network, range(3, 4))
    assert cv2.PSNR(drawn.rgb, passing(graded(painted(WALL)), 4)[3]) > 38


@pytest.mark.slow
def test_a_region_is_followed_once_whatever_its_colour(tmp_path, monkeypatch):
    followed, save = [], tracks.save_arrays
    monkeypatch.setattr(tracks, "save_arrays", lambda *arguments: followed.append(1) or save(*arguments))
    shot, blue = (
        replace(SHOT, store=Store(tmp_path), content="wall"),
        cv2.rectangle(WALL.copy(), (80, 30), (100, 50), (9, 9, 250), -1),
    )
    for picture in (painted(WALL), blue, with_dot(blue)):
        list(edit_of({1: picture}, shot=shot).render(no_network, shot.frames))
    assert sum(followed) == 2
