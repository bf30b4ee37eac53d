import cv2
import numpy as np
import pytest

from pipeline.io.video.yuv420 import BT709, Yuv420
from pipeline.preprocessing.clips.clip_statistics import ClipMeter
from pipeline.preprocessing.clips.sources import SourceFrame

SCENE = cv2.resize(np.random.default_rng(0).uniform(40, 215, (27, 480)), (9600, 540), interpolation=cv2.INTER_CUBIC)


def panning(pixels_per_frame, width=480, num_frames=20):
    """The speed is at a width of 960."""
    views = (SCENE[:, t * pixels_per_frame :][:, :960] for t in range(num_frames))
    return [cv2.resize(view, (width, width * 9 // 16), interpolation=cv2.INTER_AREA) for view in views]


def measure(frames, rate="25/1"):
    meter = ClipMeter(len(frames), rate)
    if not isinstance(frames[0], SourceFrame):
        frames = [SourceFrame(np.dstack([grey.clip(0, 255).astype(np.uint8)] * 3)) for grey in frames]
    assert len([*meter.measuring(frames)]) == len(frames)
    return meter.statistics()


@pytest.mark.parametrize("width", [128, 480, 1280])
def test_motion_is_in_percent_of_the_width_per_second_at_any_resolution(width):
    assert measure(panning(4, width))["motion"] == pytest.approx(100 * 4 * 25 / 960, rel=0.1)


def test_motion_does_not_depend_on_the_frame_rate_or_on_noise():
    random = np.random.default_rng(1)
    noisy = [grey + random.normal(0, 8, grey.shape) for grey in panning(2)]
    assert measure(noisy, "50/1")["motion"] == pytest.approx(100 * 2 * 50 / 960, rel=0.1)


def test_noise_and_a_clock_are_no_motion():
    random = np.random.default_rng(1)
    frames = [(grey + random.normal(0, 8, grey.shape)).clip(0, 255).astype(np.uint8) for grey in panning(0)]
    for t, grey in enumerate(frames):
        cv2.putText(grey, f"12:00:{37 * t % 100:02}", (8, 260), cv2.FONT_HERSHEY_SIMPLEX, 0.7, 255, 2)
    assert measure(frames)["motion"] < 0.05


def test_motion_that_is_too_fast_to_track_is_not_taken_for_a_stop():
    assert measure(panning(200))["motion"] > 20


@pytest.mark.parametrize(("speed", "least", "most"), [(0, 0, 0.05), (1, 2, 3), (200, 40, 100)])
def test_normalized_contrast_finds_the_motion_of_dark_noisy_footage(speed, least, most):
    random = np.random.default_rng(1)
    frames = [12 + grey / 25 + random.normal(0, 2, grey.shape) for grey in panning(speed, num_frames=8)]
    assert least <= measure(frames)["motion"] <= most


def test_sharpness_and_brightness_are_the_same_for_the_planes_of_a_decoder():
    stripes = np.tile(np.uint8([0, 0, 255, 255]), (36, 16))  # the Laplacian is 255 or -255
    chroma = np.full((18, 32), 128, np.uint8)
    planes = Yuv420(np.where(stripes, 235, 16).astype(np.uint8), chroma, chroma, BT709)
    for frames in ([stripes], [SourceFrame(np.zeros((0, 0, 3), np.uint8), planes=planes)] * 3):
        assert measure(frames) == pytest.approx({"motion": 0, "sharpness": 255, "brightness": 0.5}, rel=0.03)
