"""DETR and MediaPipe with their trained weights."""

import numpy as np
import pytest
from skimage import data

from pipeline import weights
from pipeline.io import arrays, video
from pipeline.io.keypoints import COCO_BODY
from pipeline.preprocessing.backends.pose import detr_mediapipe

pytestmark = pytest.mark.slow


def test_each_shot_is_searched_anew_in_any_rotation_and_a_cat_gets_no_pose(tmp_path):
    cat = data.chelsea()[:256, 100:356]
    (rgb,) = video.Video(weights.path_of("demo-person")).read(range(120, 121))
    left, top, right, bottom, _ = max(detr_mediapipe.person_boxes(rgb, "cpu"), key=lambda box: box[4])
    x, y = int(left + right) // 2, int(top + bottom) // 2
    upright = rgb[y - 256 : y + 256 : 2, x - 256 : x + 256 : 2]
    frames = np.stack([upright, cat, upright[::-1, ::-1]])
    arrays.write(tmp_path / "frames.zip", {"cuts": [1, 2]}, rgb=frames)

    (first,), nobody, (turned,) = detr_mediapipe.build("cpu", tmp_path).find(frames)
    assert nobody == []
    distances = np.linalg.norm(first.keypoints[:, :2] - (255 - turned.keypoints[:, :2]), axis=1)
    assert np.median(distances[list(COCO_BODY)]) < 4
