"""RAFT of torchvision, with weights from torchvision or from the authors of RAFT."""

import re
from pathlib import Path
from typing import Any, Literal

import torchvision
from torch import Tensor, nn

from pipeline.io.torch_files import load_weights
from pipeline.params import Few
from pipeline.preprocessing.backends.optical_flow import Measure
from pipeline.preprocessing.backends.optical_flow._network import measure_with
from pipeline.weights import load_once, path_of

AUTHORS_NAMES = {
    r"^fnet\.": "feature_encoder.",
    r"^cnet\.": "context_encoder.",
    r"(_encoder\.)conv1\.": r"\1convnormrelu.0.",
    r"(_encoder\.)norm1\.": r"\1convnormrelu.1.",
    r"(_encoder\.)conv2\.": r"\1conv.",
    r"(layer\d\.\d\.)norm3\.": r"\1downsample.1.",
    r"(layer\d\.\d\.)conv(\d)\.": r"\1convnormrelu\2.0.",
    r"(layer\d\.\d\.)norm(\d)\.": r"\1convnormrelu\2.1.",
    r"^update_block\.encoder\.conv\.": "update_block.motion_encoder.conv.0.",
    r"^update_block\.encoder\.convc(\d)\.": r"update_block.motion_encoder.convcorr\1.0.",
    r"^update_block\.encoder\.convf(\d)\.": r"update_block.motion_encoder.convflow\1.0.",
    r"^update_block\.gru\.conv([zrq])\.": r"update_block.recurrent_block.convgru1.conv\1.",
    r"^update_block\.gru\.conv([zrq])(\d)\.": r"update_block.recurrent_block.convgru\2.conv\1.",
    r"^update_block\.mask\.0\.": "mask_predictor.convrelu.0.",
    r"^update_block\.mask\.2\.": "mask_predictor.conv.",
}
"""Regular expression for weight names in the authors' files -> replacement that gives torchvision's name.
They are applied in order."""


def build(
    model: Literal["raft_small", "raft_large"],
    device: str,
    weights: str,
    updates: Few = 12,
    precision: Literal["float32", "bfloat16"] = "float32",
) -> Measure:
    """Loads RAFT, and returns a function that measures the flow with it.

    `updates`: how often RAFT refines the flow. More updates are slower and more accurate.
    """
    network: Any = load_once(_load, path_of(weights), model, device)

    def flow(source: Tensor, target: Tensor) -> Tensor:
        # one flow for each update
        refined: list[Tensor] = network(source * 2 - 1, target * 2 - 1, num_flow_updates=updates)
        network.corr_block.corr_pyramid = []  # or it stays while the next one is built: 6 GB at 2048x1024
        return refined[-1]

    return measure_with(flow, stride=8, device=device, precision=precision)


def _load(file: Path, model: str, device: str) -> nn.Module:
    network: nn.Module = getattr(torchvision.models.optical_flow, model)(weights=None)
    load_weights(network, file, _torchvision_name)
    return network.to(device).eval().requires_grad_(False)


def _torchvision_name(name: str) -> str:
    for pattern, replacement in AUTHORS_NAMES.items():
        name = re.sub(pattern, replacement, name)
    return name
