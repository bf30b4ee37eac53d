"""Converts pictures to HDR by the formulas of the standards, and reads them back."""

from collections.abc import Callable

import numpy as np
import pytest

from pipeline.io import video
from tests.conftest import SHARED
from tests.support.hdr_video import BRIGHTNESS, write

SAMPLE = SHARED / "inputs" / "phone-hdr" / "phone-hlg.mov"

TO_BT2020 = np.array([[0.6274, 0.3293, 0.0433], [0.0691, 0.9195, 0.0114], [0.0164, 0.0880, 0.8956]])


def pq(light: np.ndarray) -> np.ndarray:
    power = (light / 10000) ** 0.1593017578125
    return ((0.8359375 + 18.8515625 * power) / (1 + 18.6875 * power)) ** 78.84375


def hlg(light: np.ndarray) -> np.ndarray:
    """For a screen with 1000 cd/m2."""
    light = light / 1000
    scene = light * np.maximum(light @ BRIGHTNESS, 1e-9)[..., None] ** (1 / 1.2 - 1)
    return np.where(
        scene <= 1 / 12, np.sqrt(3 * scene), 0.17883277 * np.log(np.maximum(12 * scene - 0.28466892, 1e-9)) + 0.55991073
    )


CURVES: dict[int, Callable[[np.ndarray], np.ndarray]] = {16: pq, 18: hlg}


@pytest.mark.slow
@pytest.mark.parametrize("full_range", [False, True])
@pytest.mark.parametrize("curve", CURVES)
def test_ordinary_colours_stay_as_they_are(tmp_path, curve, full_range):
    """White paper has 203 cd/m2, and only colours near it are compressed."""
    colours = np.array(
        [
            [0, 0, 0],
            [40, 40, 40],
            [128, 128, 128],
            [200, 60, 40],
            [60, 180, 60],
            [30, 50, 200],
            [210, 190, 70],
            [90, 20, 110],
        ]
    )
    picture = colours.repeat(8, 0)[None].repeat(32, 0)
    write(tmp_path / "a.mkv", CURVES[curve](203 * (picture / 255) ** 2.4 @ TO_BT2020.T), curve, full_range=full_range)
    np.testing.assert_allclose(next(video.frames(tmp_path / "a.mkv")), picture, atol=4)


@pytest.mark.parametrize(("name", "codec"), [("a.mov", "libx265"), ("a.mp4", "libx264")])
def test_highlights_keep_their_hue(tmp_path, name, codec):
    """An orange light, twice and four times as bright as white paper, in a video that is turned."""
    orange = np.array([1.0, 0.4, 0.2])
    light = np.stack([np.full((64, 64, 3), 203 * times * orange) for times in (2, 4)], axis=1).reshape(64, 128, 3)
    write(tmp_path / name, hlg(light @ TO_BT2020.T), 18, codec=codec, degrees=90)
    frame = next(video.frames(tmp_path / name))
    assert frame.shape == (128, 64, 3)
    for shown in (frame[32, 32], frame[96, 32]):
        assert shown[0] > 245
        np.testing.assert_allclose((shown / shown[0]) ** 2.4, orange, atol=0.02)


@pytest.mark.skipif(not SAMPLE.is_file(), reason="needs a sample")
def test_video_of_a_phone():
    """Black, a grey card, white paper and a highlight."""
    frame = next(video.frames(SAMPLE))
    np.testing.assert_allclose(frame[48, 20::40], np.array([0, 109, 236, 250])[:, None].repeat(3, 1), atol=1)
