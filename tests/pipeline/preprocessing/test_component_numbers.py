import cv2
import numpy as np

from pipeline.maps.regions import components


def test_regions_have_the_numbers_that_opencv_gives_them_in_the_whole_frame():
    """Stored instances depend on these numbers."""
    random = np.random.default_rng(0)
    for _ in range(200):
        label = np.pad(random.random(random.integers(1, 20, 2)) < 0.2, random.integers(0, 5, (2, 2))).astype(np.uint8)
        assert np.array_equal(
            components(label, [1], 1).instance, cv2.connectedComponentsWithStats(label, connectivity=8)[1]
        )
