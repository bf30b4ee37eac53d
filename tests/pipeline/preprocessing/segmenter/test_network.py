"""Compares with the networks of torchvision."""

import warnings
from dataclasses import replace

import numpy as np
import pytest
import torch
import torchvision
from torchvision.models import segmentation

from pipeline.errors import InputError
from pipeline.io import palettes
from pipeline.params.preprocessing import HUB_EFFICIENTNET
from pipeline.preprocessing.segmenter.deeplabv3 import load_initial_weights
from pipeline.preprocessing.segmenter.network import Segmenter, normalise_frames
from tests.support.labelled_bands import PALETTE

GAPPED = replace(PALETTE, classes=(PALETTE.classes[0], replace(PALETTE.classes[1], learned=False), PALETTE.classes[2]))
MOBILE, RESNET = "deeplabv3_mobilenet_v3_large", "deeplabv3_resnet50"


def untrained(architecture=MOBILE, palette=GAPPED):
    torch.manual_seed(0)
    segmenter = Segmenter.untrained(architecture, palette, 1.0, "cpu")
    segmenter.network.eval()
    return segmenter


@pytest.mark.slow
def test_predictions_equal_torchvision_before_and_after_saving(tmp_path):
    """The second class is not learned, so it has no channel."""
    segmenter, rgb = untrained(), np.random.default_rng(0).integers(0, 256, (2, 33, 47, 3)).astype(np.uint8)
    image = torchvision.transforms.functional.normalize(
        torch.from_numpy(rgb).permute(0, 3, 1, 2) / 255, mean=[0.485, 0.456, 0.406], std=[0.229, 0.224, 0.225]
    )
    with torch.no_grad():
        expected = np.array([0, 2])[segmenter.network(image)["out"].argmax(dim=1).numpy()]
    assert (segmenter.predict(rgb) == expected).mean() > 0.999
    assert segmenter.labels_to_channels(np.array([[0, 1, 2, 255]], np.uint8)).tolist() == [[0, 255, 1, 255]]
    segmenter.save(tmp_path / "a")
    again = Segmenter.load(tmp_path / "a", "cpu")
    np.testing.assert_array_equal(again.predict(rgb), segmenter.predict(rgb))
    assert again.palette == GAPPED


def test_files_that_are_not_checkpoints_are_refused(tmp_path):
    (tmp_path / "a").write_bytes(b"nothing")
    with pytest.raises(InputError, match=r"is not a checkpoint of the stage segmentation_model"):
        Segmenter.load(tmp_path / "a", "cpu")


@pytest.mark.parametrize(("architecture", "classifier"), [(MOBILE, "mobilenet_v3_large"), (RESNET, "resnet50")])
@pytest.mark.slow
def test_a_training_can_start_from_a_classifier(tmp_path, architecture, classifier):
    """Files from old versions of torch have no num_batches_tracked."""
    source = getattr(torchvision.models, classifier)(weights=None).state_dict()
    torch.save({name: weight for name, weight in source.items() if "num_batches" not in name}, tmp_path / "a.pth")
    segmenter = untrained(architecture)
    load_initial_weights(segmenter.network, segmenter.architecture, tmp_path / "a.pth")
    wanted = [weight for name, weight in source.items() if not name.startswith(("classifier.", "fc."))]
    assert all(torch.equal(a, b) for a, b in zip(segmenter.network.backbone.state_dict().values(), wanted, strict=True))


@pytest.mark.slow
def test_a_training_can_start_from_a_deeplabv3_with_other_classes(tmp_path):
    coco = segmentation.deeplabv3_mobilenet_v3_large(
        weights=None, weights_backbone=None, num_classes=21, aux_loss=True
    ).state_dict()
    torch.save(coco, tmp_path / "a.pth")
    segmenter = untrained()
    load_initial_weights(segmenter.network, segmenter.architecture, tmp_path / "a.pth")
    found = segmenter.network.state_dict()
    assert all(
        torch.equal(weight, coco[name]) for name, weight in found.items() if not name.startswith("classifier.4.")
    )


@pytest.mark.slow
def test_weights_of_another_architecture_are_refused(tmp_path):
    torch.save(torchvision.models.resnet101(weights=None).state_dict(), tmp_path / "a.pth")
    for architecture in (MOBILE, RESNET):
        with pytest.raises(InputError, match=rf"a.pth does not fit {architecture}"):
            load_initial_weights(untrained(architecture).network, architecture, tmp_path / "a.pth")


def test_read_only_frames_give_no_warning():
    """Frames from picture files cannot be written to."""
    rgb = np.full((1, 2, 2, 3), 124, np.uint8)
    rgb.flags.writeable = False
    torch.set_warn_always(True)
    try:
        with warnings.catch_warnings(action="error"):
            assert normalise_frames(rgb, "cpu").abs().max() < 0.4
    finally:
        torch.set_warn_always(False)


def test_a_checkpoint_loads_whatever_names_its_frozen_weights_have():
    saved, loaded = (
        Segmenter.untrained("efficientnet_lite0", palettes.load("camvid"), 1.0, "cpu", HUB_EFFICIENTNET).network
        for _ in range(2)
    )
    loaded.load_state_dict({name.replace("blocks", "other"): weight for name, weight in saved.state_dict().items()})
    torch.testing.assert_close(loaded.state_dict(), saved.state_dict())
