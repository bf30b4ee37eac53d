import numpy as np
import pytest

from pipeline.preprocessing.segmenter.examples import augment
from tests.support.labelled_bands import COLOURS, bands


@pytest.mark.parametrize("crop", [None, [40, 24], [96, 80]])
def test_frames_and_labels_are_augmented_together(crop):
    label = bands(20, 30)
    rgb = COLOURS[label].astype(np.uint8)
    for seed in range(20):
        new_rgb, new_label = augment(rgb, label, crop, [0.5, 2.0], np.random.default_rng(seed))
        size = label.shape if crop is None else (crop[1], crop[0])
        assert (new_rgb.shape, new_label.shape) == ((*size, 3), size)
        known = new_label != 255
        distance = np.abs(new_rgb[known].astype(int) - COLOURS[new_label[known]]).max(axis=-1)
        assert (distance < 60).mean() > 0.9  # colours mix along the borders
