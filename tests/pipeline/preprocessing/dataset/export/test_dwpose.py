"""dwpose.png is what `DWposeDetector` of IDEA-Research/DWPose at 3dca5db has drawn, with `whole_bodies` in place of the
output of its network.
"""

from pathlib import Path

import numpy as np
from PIL import Image

from pipeline.io.keypoints import COCO_BODY, expand_keypoints
from pipeline.preprocessing.dataset.export import dwpose

HEIGHT, WIDTH = 256, 512
WHOLE_BODY = (*COCO_BODY, *range(19, 93), *range(95, 137))
"""Our number for each point of COCO-WholeBody: body, feet, face and hands."""


def whole_bodies(seed=0):
    """Two people of random points. Some are unsure, or outside of the frame."""
    return np.random.RandomState(seed).uniform((-9, -9, 0.2), (WIDTH, HEIGHT, 1), (2, 133, 3)).astype(np.float32)


def test_the_drawing_is_that_of_dwpose():
    people = np.stack([expand_keypoints(points, WHOLE_BODY) for points in whole_bodies()])
    with Image.open(Path(__file__).with_name("dwpose.png")) as expected:
        np.testing.assert_array_equal(dwpose.draw(people, HEIGHT, WIDTH), expected)
