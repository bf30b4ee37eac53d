import numpy as np

from pipeline.vision.label_scaling import limited_size, upscale_labels


def test_only_larger_images_are_downscaled():
    assert [limited_size((480, 854, 3), side) for side in (120, 720, None)] == [(214, 120), (854, 480), (854, 480)]


def test_upscaled_labels_have_smoother_outlines_than_repeated_pixels_and_no_new_class():
    y, x = np.mgrid[:200, :200]
    disc = np.where(np.hypot(x - 97, y - 103) < 71, 255, 3).astype(np.uint8)
    small = disc[2::5, 2::5]
    large = upscale_labels(small, disc.shape)
    assert set(large.flat) == {3, 255}
    assert (large != disc).sum() < 0.8 * (small.repeat(5, 0).repeat(5, 1) != disc).sum()


def test_a_diagonal_line_of_one_pixel_is_kept():
    assert upscale_labels(np.eye(8, dtype=np.uint8), (32, 32)).diagonal().all()
