"""The backends give the same results as torchvision with its published weights."""

from pathlib import Path

import numpy as np
import pytest
import torch
import torchvision
from torch import nn
from torchvision.models import detection

from pipeline.io import palettes
from pipeline.io.keypoints import COCO_BODY
from pipeline.preprocessing.backends.instances import torchvision_maskrcnn
from pipeline.preprocessing.backends.pose import torchvision_keypoints
from tests.support import stand_ins
from tests.support.stand_ins import few_proposals  # noqa: F401

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_proposals")]
RGB = np.random.default_rng(0).integers(0, 256, (1, 32, 48, 3)).astype(np.uint8)


def published(network: nn.Module, file: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    """Saves weights for which the epsilon of batch norms matters. torchvision loads them as its own."""
    with torch.no_grad():
        for module in network.modules():
            if isinstance(module, nn.BatchNorm2d):
                module.running_var.fill_(1e-5)
                module.weight.fill_(2e-3)
    torch.save({name: weight for name, weight in network.state_dict().items() if "num_batches" not in name}, file)
    monkeypatch.setattr(
        torchvision.models._api, "load_state_dict_from_url", lambda *_, **__: torch.load(file, weights_only=True)
    )
    return str(file)


@torch.inference_mode()
def expected(make, score: float) -> dict[str, np.ndarray]:
    network = make(weights="COCO_V1", min_size=64, max_size=106, box_score_thresh=score).eval()
    found = network([torch.from_numpy(RGB[0]).movedim(-1, 0) / 255])[0]
    return {name: values.numpy() for name, values in found.items()}


def test_masks(tmp_path, monkeypatch):
    palette = palettes.load("cityscapes_train")
    car = next(c.id for c in palette.classes if c.name == "car")
    weights = published(stand_ins.maskrcnn_of_cars(), tmp_path / "a.pth", monkeypatch)
    wanted = expected(detection.maskrcnn_resnet50_fpn, 0.05)
    sizes = {"shortest_side": 64, "longest_side": 106, "score": 0.05, "margin": 0, "rest": "none"}
    find = torchvision_maskrcnn.build(palette, 1, "cpu", architecture="maskrcnn_resnet50_fpn", weights=weights, **sizes)
    (found,) = find(RGB, np.full((1, 32, 48), car, np.uint8))
    assert wanted["labels"][0] == 3
    np.testing.assert_array_equal(found.instance == 1, wanted["masks"][0, 0] >= 0.5)
    assert found.things[1].score == pytest.approx(wanted["scores"][0], abs=1e-4)


def test_keypoints(tmp_path, monkeypatch):
    torch.manual_seed(0)
    make = detection.keypointrcnn_resnet50_fpn
    weights = published(make(weights=None, weights_backbone=None), tmp_path / "a.pth", monkeypatch)
    wanted = expected(make, 0.2)
    poses = torchvision_keypoints.build(weights, "cpu", min_score=0.2, min_point_score=-100.0, shortest_side=64)
    (people,) = poses.find(RGB)
    found = np.stack([person.keypoints for person in people])[:, list(COCO_BODY)]
    np.testing.assert_allclose(found[..., :2], wanted["keypoints"][..., :2] - 0.5, atol=1e-3)
    np.testing.assert_allclose(found[..., 2], 1 / (1 + np.exp(-wanted["keypoints_scores"])), atol=1e-4)
