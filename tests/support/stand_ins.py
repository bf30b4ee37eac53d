"""A fake pyopenpose, and files of untrained weights."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from unittest import mock

import numpy as np
import pytest
import torch
from torchvision.models import detection

PYOPENPOSE = '''
"""The documented API of pyopenpose. It finds PEOPLE, FACE and HANDS in every image."""

import weakref

import numpy as np

OPTIONS, IMAGES = {}, []
PEOPLE = []  # as in OpenPose's JSON
FACE = None  # people 70 3
HANDS = [None, None]  # left and right: people 21 3
ERROR = ""  # of its threads, which only `stop` raises

class Datum:
    poseKeypoints = faceKeypoints = None
    handKeypoints = [None, None]

    @property
    def cvInputData(self):
        assert self._image() is not None, "the image has been freed"
        return self._image()

    @cvInputData.setter
    def cvInputData(self, image):
        """The real binding keeps only the address of the pixels, and ignores their strides."""
        assert image.flags.c_contiguous
        self._image = weakref.ref(image)

class VectorDatum(list):
    pass

class WrapperPython:
    def configure(self, options):
        OPTIONS.update(options)

    def start(self):
        pass

    def stop(self):
        if ERROR:
            raise RuntimeError(ERROR)

    def emplaceAndPop(self, data):
        assert isinstance(data, VectorDatum)
        if ERROR:
            return False
        for datum in data:
            IMAGES.append(datum.cvInputData.copy())
            if PEOPLE:
                datum.poseKeypoints = np.float32([person["pose_keypoints_2d"] for person in PEOPLE]).reshape(-1, 25, 3)
                datum.faceKeypoints, datum.handKeypoints = FACE, HANDS
        return True
'''


@contextmanager
def pyopenpose(folder: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[object]:
    """Yields the fake module, which can be imported as pyopenpose inside the block."""
    (folder / "pyopenpose.py").write_text(PYOPENPOSE)
    monkeypatch.syspath_prepend(folder)
    _forget()
    import pyopenpose as module

    yield module
    _forget()


def _forget() -> None:
    for name in (
        "pyopenpose",
        "pipeline.preprocessing.backends.pose.openpose",
        "pipeline.preprocessing.backends.pose.densepose_and_openpose",
    ):
        forget_module(name)


def forget_module(name: str) -> None:
    """Undoes an import. `from package import module` would still find the module as an attribute of its package."""
    package, _, child = name.rpartition(".")
    if sys.modules.pop(name, None) and package:
        vars(sys.modules[package]).pop(child, None)


def maskrcnn_of_cars() -> detection.MaskRCNN:
    """Detects cars everywhere. Their masks fill their boxes."""
    torch.manual_seed(0)
    network = detection.maskrcnn_resnet50_fpn(weights=None, weights_backbone=None)
    make_confident(
        network.roi_heads.box_predictor.cls_score, network.roi_heads.mask_predictor.mask_fcn_logits, class_=3
    )
    return network


def make_confident(*last_layers: torch.nn.Module, class_: int) -> None:
    with torch.no_grad():
        for last in last_layers:
            last.weight *= 0.1
            last.bias[class_] += 6


def detectron2_options(folder: Path) -> dict[str, str]:
    """Options for the same detector in detectron2."""
    from detectron2 import model_zoo
    from detectron2.modeling import build_model

    config = "COCO-InstanceSegmentation/mask_rcnn_R_50_FPN_3x.yaml"
    settings = model_zoo.get_config(config)
    settings.MODEL.DEVICE = "cpu"
    torch.manual_seed(0)
    model = build_model(settings)
    make_confident(model.roi_heads.box_predictor.cls_score, model.roi_heads.mask_head.predictor, class_=2)
    return {"config": config, "weights": _saved(model, folder / "detectron2.pth")}


def densepose_weights(folder: Path) -> str:
    from detectron2.modeling import build_model

    from pipeline.preprocessing.backends.pose.densepose import configuration

    torch.manual_seed(0)
    return _saved(build_model(configuration("R_50_FPN_s1x", 0.0, 64, "cpu")), folder / "densepose.pth")


def _saved(model: torch.nn.Module, path: Path) -> str:
    with torch.no_grad():
        for parameter in model.backbone.parameters():
            parameter *= 0.5  # the features of random layers are too large for detections
    torch.save({"model": model.state_dict()}, path)
    return str(path)


def shape_predictor(path: Path, points: int = 68) -> Path:
    """Saves a dlib predictor that is trained on noise."""
    import dlib

    options = dlib.shape_predictor_training_options()
    options.cascade_depth, options.tree_depth, options.num_trees_per_cascade_level, options.oversampling_amount = (
        1,
        1,
        1,
        1,
    )
    shape = dlib.full_object_detection(dlib.rectangle(8, 8, 56, 56), [dlib.point(n, n) for n in range(points)])
    noise = np.random.default_rng(0).integers(0, 256, (64, 64, 3)).astype(np.uint8)
    dlib.train_shape_predictor([noise] * 2, [[shape]] * 2, options).save(str(path))
    return path


@pytest.fixture
def few_proposals(monkeypatch: pytest.MonkeyPatch) -> None:
    """Untrained detectors of torchvision find a hundred objects, whose masks and keypoints take seconds."""
    monkeypatch.setattr(detection.rpn.RegionProposalNetwork, "post_nms_top_n", lambda _: 12)


def save_random_inception(file) -> None:
    """Writes weights for torch-fidelity's Inception-v3 whose features neither vanish nor explode."""
    from torch_fidelity import FeatureExtractorInceptionV3 as Inception

    torch.manual_seed(0)
    with mock.patch.object(Inception, "load_state_dict"), mock.patch.object(torch, "load"):
        network = Inception("inception", ["2048"], "unused")
    for layer in network.modules():
        if isinstance(layer, torch.nn.Conv2d):
            torch.nn.init.kaiming_normal_(layer.weight)
    torch.save(network.state_dict(), file)
