"""The included street with 8-bit integers, compared with PyTorch."""

import shutil
from pathlib import Path

import cv2
import onnx
import pytest

from pipeline.inference.onnx import quantization
from pipeline.inference.onnx.run_model import Model, stored
from pipeline.inference.onnx.step_module import StepByStep
from pipeline.web.play.model import TrainedModel
from tests.conftest import REPOSITORY

pytestmark = pytest.mark.slow

STREET = str(REPOSITORY / "pretrained" / "street-live")


@pytest.fixture(scope="module")
def refused(tmp_path_factory) -> Path:
    """An export for which no quantization was good enough."""
    folder = tmp_path_factory.mktemp("refused") / "model"
    with pytest.MonkeyPatch.context() as patched:
        patched.setattr(quantization, "MIN_PSNR", 80.0)
        patched.setattr("pipeline.inference.examples.FRAMES", 21)
        TrainedModel(STREET, None).write(folder, fast=True)
    return folder


def quantized_layers(folder: Path) -> int:
    return sum(node.op_type == "QLinearConv" for node in onnx.load(folder / "next.onnx").graph.node)


def psnr_of_a_drawing(folder: Path) -> float:
    """The drawing is not among the maps with which the model was calibrated."""
    model = Model(folder)
    maps = {name: stored(folder, name, about)[20].copy() for name, about in model.about["inputs"].items()}
    for label in range(8):
        cv2.circle(maps["label"], (20 + 28 * label, 80), 12, label, thickness=-1)
    models = model, StepByStep(TrainedModel(STREET, None).generator, {})
    return cv2.PSNR(*([one.frame(**maps) for _ in range(10)][-1] for one in models))


def test_a_model_whose_frames_would_change_too_much_stays_in_float32(refused):
    assert quantized_layers(refused) == 0
    assert psnr_of_a_drawing(refused) > 55
    assert not any(path.is_dir() for path in refused.iterdir())


def test_a_drawing_looks_the_same_with_8_bits(refused, tmp_path):
    folder = Path(shutil.copytree(refused, tmp_path / "model"))
    quantization.quantize(folder)
    assert quantized_layers(folder) == 8 + 4 + 3  # in residual blocks, and in the encoders of maps and of frames
    assert psnr_of_a_drawing(folder) > 38
