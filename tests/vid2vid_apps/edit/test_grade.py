"""A LUT that is fitted to one picture must give the known grade, also of colours that this picture lacks."""

import cv2
import numpy as np
import pytest

from pipeline.io.images.pixels import round_to_uint8
from vid2vid_apps.edit.grade import LUT, NODES, SIZE, Grade, at_full_depth
from vid2vid_apps.edit.layers import render
from vid2vid_apps.shared.shots import Shot

SEEN = np.random.default_rng(0).uniform(40, 200, (1500, 3)).round()
ALL = np.random.default_rng(1).uniform(20, 230, (30, 30, 3)).astype(np.float32)
GRADES = {
    "gamma": lambda rgb: 255 * (rgb / 255) ** np.array([0.8, 0.9, 1.1]),
    "exposure that clips": lambda rgb: rgb * 1.5,
    "black and white": lambda rgb: np.repeat(rgb @ np.array([[0.3], [0.6], [0.1]]), 3, axis=-1),
}


def fitted(grade) -> LUT:
    return LUT.fit(SEEN, grade(SEEN).clip(0, 255).round())


@pytest.fixture(scope="module")
def gamma() -> LUT:
    return LUT(GRADES["gamma"](NODES).astype(np.float32))


@pytest.mark.slow
@pytest.mark.parametrize("name", GRADES)
def test_a_lut_gives_the_grade_of_unseen_colours(name):
    assert cv2.PSNR(round_to_uint8(fitted(GRADES[name])(ALL)), round_to_uint8(GRADES[name](ALL))) > 45


def test_a_cube_file_lists_the_entries_with_red_changing_fastest(gamma):
    header, *lines = gamma.as_cube().splitlines()
    red, green, blue = 20, 8, 12
    wanted = GRADES["gamma"](np.array([red, green, blue]) * 255 / (SIZE - 1)) / 255
    assert header == "LUT_3D_SIZE 33" and len(lines) == SIZE**3
    np.testing.assert_allclose(np.float64(lines[red + SIZE * green + SIZE**2 * blue].split()), wanted, atol=0.003)


def test_a_grade_of_deep_footage_has_no_steps(gamma):
    ramp = np.broadcast_to(np.linspace(60, 70, 200, dtype=np.float32)[:, None], (2, 200, 3))
    filmed = round_to_uint8(ramp)
    (drawn,) = render([Grade({0: gamma})], Shot(range(1), lambda _: [filmed]), range(1))
    written = ramp + at_full_depth(drawn, ramp.copy()) - filmed  # the footage plus the change
    assert np.abs(written - GRADES["gamma"](ramp)).max() < 0.2 and np.abs(drawn.rgb - GRADES["gamma"](ramp)).max() > 0.6


def test_one_grade_fades_into_the_next(gamma):
    grade = Grade({2: gamma, 6: LUT(gamma.entries + 8)})
    np.testing.assert_allclose(
        [(grade.lut_at(t).entries - gamma.entries).mean() for t in (0, 3, 9)], [0, 2, 8], atol=1e-3
    )
