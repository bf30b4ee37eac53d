import numpy as np
import pytest
from skimage.metrics import peak_signal_noise_ratio

from pipeline.evaluation.evaluate import mean_colours
from pipeline.evaluation.frame_metrics import gradient_energy, psnr, squared_error, warping_error

PICTURE = np.random.default_rng(0).integers(0, 200, (24, 32, 3), np.uint8)
BLACK, SEEN = np.zeros((6, 8, 3), np.uint8), np.full((6, 8), 255, np.uint8)


def moved(dx: float, dy: float) -> np.ndarray:
    return np.full((6, 8, 2), [dx, dy], np.float16)


def test_psnr_equals_that_of_scikit_image():
    assert psnr(squared_error(PICTURE, PICTURE + 7)) == pytest.approx(peak_signal_noise_ratio(PICTURE, PICTURE + 7))
    assert psnr(squared_error(PICTURE, PICTURE)) is None


def test_gradient_energy_of_a_ramp_is_its_squared_slope():
    y, x = np.mgrid[:20, :30]
    ramp = np.repeat((3 * x + 4 * y)[..., None], 3, axis=2).astype(np.uint8)
    assert gradient_energy(ramp) == pytest.approx((3**2 + 4**2) / 255**2)
    ramp[..., [0, 2]] = 0
    assert gradient_energy(ramp) == pytest.approx(0.587**2 * (3**2 + 4**2) / 255**2)  # green's part of luma


def test_warping_error_is_zero_if_the_video_follows_its_optical_flow():
    world = np.random.default_rng(0).integers(0, 256, (6, 20, 3), np.uint8)
    earlier, frame = world[:, 2:10], world[:, 5:13]  # the camera moved 3 pixels to the right
    seen = np.zeros((6, 8), np.uint8)
    seen[:, :5] = 255
    assert warping_error(frame, earlier, optical_flow=moved(3, 0), confidence=seen) == pytest.approx(0, abs=1e-10)
    assert warping_error(frame, earlier, optical_flow=moved(0, 0), confidence=seen) > 0.01


def test_warping_error_is_the_mean_squared_difference_of_confident_pixels():
    frame = BLACK.copy()
    frame[:3, :, 0] = 51  # 0.2 in one of three channels
    assert warping_error(frame, BLACK, optical_flow=moved(0, 0), confidence=SEEN) == pytest.approx(0.2**2 / 3 / 2)
    lower_half = np.repeat(np.array([127, 128], np.uint8), 3)[:, None].repeat(8, axis=1)
    assert warping_error(frame, BLACK, optical_flow=moved(0, 0), confidence=lower_half) == 0
    assert warping_error(frame, BLACK, optical_flow=moved(0, 0), confidence=SEEN * 0) is None


def test_labels_get_their_mean_colour_and_unused_labels_the_mean_of_all_pixels():
    rgb = np.array([[[10, 0, 0], [20, 0, 0], [0, 90, 0], [0, 90, 0]]], np.uint8)
    label = np.array([[3, 3, 255, 255]], np.uint8)
    colours = mean_colours([(rgb, label), (rgb + 2, label)])
    assert colours[[3, 255, 0]].tolist() == [[16, 1, 1], [1, 91, 1], [8, 46, 1]]
