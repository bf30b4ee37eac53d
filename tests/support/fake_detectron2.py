"""Fake modules of detectron2 and DensePose, whose predictor returns what a test gives it."""

import importlib
import sys
from types import ModuleType, SimpleNamespace
from unittest.mock import MagicMock

import numpy as np
import pytest
import torch
from torch import nn

from tests.support.stand_ins import forget_module


def network(depth: int, seed: int = 0) -> nn.Module:
    torch.manual_seed(seed)
    return nn.Sequential(*(nn.Sequential(nn.Linear(2, 2), nn.BatchNorm1d(2)) for _ in range(depth)))


class Instances(SimpleNamespace):
    def to(self, device):
        return self


class DefaultPredictor:
    """Returns `found` for every image."""

    found: Instances
    images: list[np.ndarray]

    def __init__(self, settings):
        self.settings, self.model = settings, network(1)
        self.metadata = SimpleNamespace(thing_classes=["person", "bicycle", "car"])

    def __call__(self, bgr):
        self.images.append(bgr)
        return {"instances": self.found}


class DensePoseResultExtractor:
    def __call__(self, instances):
        return instances.pred_densepose, instances.pred_boxes


@pytest.fixture
def backend(monkeypatch, tmp_path):
    """Imports a backend with the fake libraries. Returns the module, weights and detectron2 settings."""
    settings = MagicMock()
    settings.INPUT.MIN_SIZE_TEST, settings.INPUT.MAX_SIZE_TEST = 800, 1333
    contents = {
        "detectron2": {
            "model_zoo": SimpleNamespace(get_config=lambda name: settings, get_config_file=lambda name: name)
        },
        "detectron2.config": {"get_cfg": lambda: settings},
        "detectron2.engine": {"DefaultPredictor": DefaultPredictor},
        "detectron2.structures": {"Instances": Instances},
        "densepose": {"add_densepose_config": lambda settings: None},
        "densepose.vis": {},
        "densepose.vis.extractor": {"DensePoseResultExtractor": DensePoseResultExtractor},
    }
    for name, values in contents.items():
        module = ModuleType(name)
        vars(module).update(values)
        monkeypatch.setitem(sys.modules, name, module)
    monkeypatch.setattr(DefaultPredictor, "images", [], raising=False)
    torch.save({"model": network(1, seed=1).state_dict()}, tmp_path / "model.pth")
    names = []

    def imported(name):
        names.append(f"pipeline.preprocessing.backends.{name}")
        return importlib.import_module(names[-1]), str(tmp_path / "model.pth"), settings

    yield imported
    for name in names:
        forget_module(name)
