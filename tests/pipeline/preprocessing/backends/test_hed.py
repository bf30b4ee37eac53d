import cv2
import numpy as np
import pytest

from pipeline.preprocessing.backends.edges import hed
from pipeline.weights.networks.hed import Hed

PICTURE = cv2.circle(np.full((96, 96, 3), (40, 90, 40), np.uint8), (48, 48), 25, (220, 60, 50), -1)
FROM_OUTLINE = np.abs(np.hypot(*(np.mgrid[:96, :96] - 48)) - 25)
"""Distance of each pixel from the outline of the disc."""


@pytest.mark.slow
def test_hed_finds_the_outline_of_a_disc():
    (edges,) = Hed("cpu").edges(PICTURE[None])
    assert edges[FROM_OUTLINE < 1].mean() > 0.9
    assert edges[FROM_OUTLINE > 6].max() < 0.25


def test_wide_edges_become_lines_of_one_pixel():
    lines = hed.thin(np.exp(-((FROM_OUTLINE / 2) ** 2)).astype(np.float32), 0.2, 0.5)
    assert FROM_OUTLINE[lines > 0].max() < 1
    # a circle of steps to all 8 neighbours, and of steps to 4
    assert 4 * 2**0.5 * 25 <= np.count_nonzero(lines) <= 8 * 25
