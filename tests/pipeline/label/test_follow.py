import numpy as np
import pytest

from pipeline.label.follow import Follower
from pipeline.sample_world import render

SKY, NEW = 10, 99


@pytest.mark.slow
def test_a_stroke_in_the_sky_leaves_the_thin_labels_on_the_ground():
    frame = next(render(city=2, seed=0, num_frames=1, width=208, height=104))
    stroke = (frame.label == SKY) & (np.arange(104) // 4 == 2)[:, None]
    (label,) = Follower(frame.rgb[None]).labels(frame.label[None], np.full_like(frame.label[None], NEW), stroke[None])
    assert (label[frame.label == SKY] == NEW).mean() > 0.5
    assert np.array_equal(label[64:], frame.label[64:])
