"""Trains the entry `cityscapes` in float64, with narrow networks and on one clip. README.md has the method."""

import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from unittest import mock

import numpy as np
import pandas as pd
import torch
from torchvision.models import vgg

from models.perceptual import vgg19
from pipeline import params
from pipeline.io import palettes
from pipeline.training import networks, setup
from pipeline.training.batch import StepInput, batches, carry_over
from pipeline.training.devices import Devices
from pipeline.training.windows import Windows
from tests.support.mapped_clips import MappedClips
from tests.support.settings import changed

SIDE, FRAMES = 128, 30
CLIPS_OF_CITYSCAPES = 2975
NARROW = {
    "generator.width": 8,
    "generator.blocks": 2,
    "generator.fine_blocks": 1,
    "image_discriminator.width": 1,
    "video_discriminator.width": 1,
    "precision": "float32",  # which `in_float64` replaces
    "augmentation.flip": 0.0,
}


def settings(scales: int) -> params.Train:
    """Returns a training that begins with the script for this many scales. An epoch has one sequence."""
    train = changed({f"catalog.cityscapes.train.{name}": value for name, value in NARROW.items()})
    p = train.entry("cityscapes").train.with_phases(lambda phase: {"steps": phase.steps // CLIPS_OF_CITYSCAPES})
    return p.model_copy(update={"earlier_phases": [phase for phase in p.earlier_phases if phase.scales >= scales]})


def random_for(name: str) -> np.random.RandomState:
    """NumPy never changes the numbers of this generator."""
    return np.random.RandomState(zlib.crc32(name.encode()))


def noise(name: str, like: torch.Tensor) -> torch.Tensor:
    return torch.from_numpy(random_for(name).standard_normal(like.shape))


def first_weight(name: str, like: torch.Tensor) -> torch.Tensor:
    """Output layers and the features of past frames are small, so that rounding errors grow slowly."""
    deviation = 0.001 if "head" in name else 0.02
    is_factor_of_norm = like.ndim == 1 and name.endswith("weight")
    weight = deviation * noise(name, like) + is_factor_of_norm
    return weight * 0.1 if is_factor_of_norm and "past_encoder" in name else weight


def clip() -> dict[str, np.ndarray]:
    """Returns random squares for each array."""

    def squares(name: str, values: np.ndarray, side: int, *channels: int) -> np.ndarray:
        chosen = random_for(name).choice(values, (FRAMES, SIDE // side + 1, SIDE // side + 1, *channels))
        return chosen.repeat(side, axis=1).repeat(side, axis=2)[:, :SIDE, :SIDE]

    found = {
        "rgb": squares("rgb", np.arange(256, dtype=np.uint8), 5, 3),
        "label": squares("label", np.uint8([7, 11, 24, 26]), 11),
        "instance": squares("instance", np.uint16([0, 1, 2]), 13),
        "confidence_1": squares("confidence", np.uint8([0, 255, 255]), 8),
    }
    return found | {
        name: squares(name, np.float16(range(-9, 10)), 8, 2) for name in ("optical_flow_1", "optical_flow_3")
    }


def windows_in(folder: Path, p: params.Train) -> Windows:
    files, values = MappedClips(folder, {"labels"}), clip()
    size = {"height": SIDE, "width": SIDE}
    attributes = size | {"palette": palettes.load("cityscapes").as_attributes()}
    for stage, file, names in (
        ("clips", "frames", ["rgb"]),
        ("segmentation", "segmentation", ["label"]),
        ("instances", "instances", ["instance"]),
        ("optical_flow", "optical_flow", ["optical_flow_1", "confidence_1", "optical_flow_3"]),
    ):
        files.write("a", stage, file, attributes, [{name: values[name][t] for name in names} for t in range(FRAMES)])
    index = pd.DataFrame([{"clip": "a", "start": 0, "num_frames": FRAMES, **size}])
    return Windows(files.folder("clips"), files.folder("optical_flow"), files.maps(), index, p, past_frames=2)


def narrow_vgg19() -> torch.nn.Sequential:
    layers = vgg.make_layers([width if width == "M" else 8 for width in vgg.cfgs["E"]])
    layers.load_state_dict({name: 0.17 * noise(name, x) for name, x in layers.state_dict().items()})
    return layers


@contextmanager
def in_float64() -> Iterator[None]:
    """Also where our code asks for float32, because of autocast."""
    mean = torch.Tensor.mean
    torch.set_default_dtype(torch.float64)
    try:
        with mock.patch.multiple(
            torch.Tensor, float=torch.Tensor.double, mean=lambda *given, dtype=None, **named: mean(*given, **named)
        ):
            yield
    finally:
        torch.set_default_dtype(torch.float32)


def steps(windows: Windows) -> Iterator[tuple[dict[str, float], dict[str, torch.Tensor]]]:
    """Yields the weighted loss terms of each step, and all weights after it."""
    p, devices, carried = windows.p, Devices("cpu"), None
    perceptual = vgg19(narrow_vgg19(), imagenet_norm=p.vgg_imagenet_norm, checkpointing=bool(p.checkpointing))
    with mock.patch.object(networks, "load_perceptual", return_value=perceptual):
        trainer = setup.vid2vid_trainer(p, windows.kind, devices)
    weights = trainer.generator.state_dict() | trainer.discriminators.state_dict()
    for name, weight in weights.items():
        weight.copy_(first_weight(name, weight))
    for step, batch in batches(windows, range(1, windows.schedule.steps + 1), devices):
        step_input = StepInput(step, batch, None if step.starts_sequence else carried)
        fake, read_terms = trainer.step(step_input, p, devices)
        carried = carry_over(fake, step_input.carried, p.group_strides)
        terms = {name: value * getattr(p.weights, name.split("/")[0], 0) for name, value in read_terms().items()}
        yield {name: value for name, value in terms.items() if value}, weights


def changes(weights: dict[str, torch.Tensor]) -> dict[str, float]:
    """Returns a number for each tensor that has changed: its change along a fixed random direction of length 1."""
    found = {}
    for name, weight in weights.items():
        change, direction = weight - first_weight(name, weight), noise(f"direction of {name}", weight)
        if change.any():
            found[name] = float((change * direction).sum() / direction.norm())
    return found
