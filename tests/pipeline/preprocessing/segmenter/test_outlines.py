"""DETR and SAM 2 with their trained weights."""

import numpy as np
import pytest
from PIL import Image

from pipeline.preprocessing.segmenter.outlines import OutlineFinder

pytestmark = pytest.mark.slow

SKY, ROAD, CAR = 0, 3, 8


def best_iou(masks: list[np.ndarray], truth: np.ndarray) -> float:
    return max((mask & truth).sum() / (mask | truth).sum() for mask in masks)


def test_outlines_are_those_of_camvid(shared_data):
    folder = shared_data / "seg_gt" / "camvid_0016E5_15hz"
    rgb, label = (np.array(Image.open(sorted((folder / name).iterdir())[36])) for name in ("images", "labels"))
    found = OutlineFinder("cpu")(rgb, label.shape)
    assert best_iou([thing.pixels for thing in found.objects if thing.name == "car"], label == CAR) > 0.8
    assert best_iou(found.unnamed_masks, label == SKY) > 0.8
    assert best_iou(found.unnamed_masks, label == ROAD) > 0.8
