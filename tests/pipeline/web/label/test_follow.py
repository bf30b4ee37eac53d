import numpy as np
import pytest
from scipy.ndimage import binary_dilation, binary_erosion

from pipeline.sample_world import render
from pipeline.web.label.propagation import LabelPropagator

SKY, CAR, NEW = 10, 12, 99


@pytest.mark.slow
def test_a_stroke_in_the_sky_leaves_the_thin_labels_on_the_ground():
    frame = next(render(city=2, seed=0, num_frames=1, width=208, height=104))
    stroke = (frame.label == SKY) & (np.arange(104) // 4 == 2)[:, None]
    (label,) = LabelPropagator(frame.rgb[None]).labels(
        frame.label[None], np.full_like(frame.label[None], NEW), stroke[None]
    )
    assert (label[frame.label == SKY] == NEW).mean() > 0.5
    assert np.array_equal(label[64:], frame.label[64:])


@pytest.mark.slow
def test_a_stroke_on_a_car_with_a_wrong_label_does_not_widen_the_other_cars():
    frame = next(render(city=2, seed=9001, num_frames=1, width=208, height=104))
    is_car = frame.label == CAR
    wrong = is_car & (frame.instance == np.bincount(frame.instance[is_car]).argmax())
    found, stroke = np.where(wrong, NEW, frame.label), binary_erosion(wrong, iterations=2)
    (label,) = LabelPropagator(frame.rgb[None]).labels(found[None], np.full_like(found[None], CAR), stroke[None])
    assert (label[wrong] == CAR).mean() > 0.8
    near_others = binary_dilation(is_car & ~wrong, iterations=2) & ~is_car
    assert (label[near_others] == CAR).mean() < 0.03
