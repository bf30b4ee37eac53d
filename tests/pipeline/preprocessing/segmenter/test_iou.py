import numpy as np
import pytest
import torch

from pipeline.preprocessing.segmenter.iou import confusion, iou, mean_iou


@pytest.mark.slow
def test_mean_iou_equals_torchmetrics():
    from torchmetrics import JaccardIndex  # takes seconds

    random = np.random.default_rng(0)
    truth, predicted = random.integers(0, 5, (2, 3, 20, 30)).astype(np.uint8)
    truth[random.random(truth.shape) < 0.1] = 255
    other = JaccardIndex(task="multiclass", num_classes=5, ignore_index=255)
    expected = other(torch.from_numpy(predicted).long(), torch.from_numpy(truth).long())
    counts = sum(confusion(t, p, 5) for t, p in zip(truth, predicted, strict=True))
    assert mean_iou(counts) == pytest.approx(expected.item(), abs=1e-6)


def test_predicted_void_is_wrong_and_missing_labels_have_no_iou():
    truth, predicted = np.zeros((2, 2), np.uint8), np.array([[0, 0], [0, 255]], np.uint8)
    np.testing.assert_array_equal(iou(confusion(truth, predicted, 2)), [3 / 4, np.nan])
    assert np.isnan(mean_iou(confusion(predicted * 0 + 255, predicted, 2)))
