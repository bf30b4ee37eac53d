"""Networks of the ptlflow collection, such as FlowNet2."""

import logging
import warnings
from contextlib import redirect_stdout
from io import StringIO
from pathlib import Path
from typing import Any, Literal

import torch
from torch import Tensor, nn

from pipeline.errors import unreadable
from pipeline.extraction.backends.optical_flow import Measure
from pipeline.extraction.backends.optical_flow._network import measure_with
from pipeline.io.torch_files import load_weights
from pipeline.weights import load_once, path_of


def build(model: str, device: str, weights: str, precision: Literal["float32", "bfloat16"] = "float32") -> Measure:
    """`model`: its name in ptlflow, such as flownet2."""
    network: Any = load_once(_load, path_of(weights), model, device)

    def flow(source: Tensor, target: Tensor) -> Tensor:
        images = torch.stack([source, target], dim=1).flip(2)  # b 2 3 H W, BGR
        flows: Tensor = network({"images": images})["flows"]  # b 1 2 H W
        return flows[:, 0]

    return measure_with(flow, stride=network.output_stride, device=device, precision=precision)


def _load(file: Path, model: str, device: str) -> nn.Module:
    # its other networks warn in three ways about libraries that they lack
    logging.getLogger("dinov2").setLevel(logging.ERROR)
    with warnings.catch_warnings(action="ignore"), redirect_stdout(StringIO()):
        import ptlflow  # here, because it takes seconds

    with unreadable(f"optical_flow.options.model: ptlflow has no {model}"):
        network: nn.Module = ptlflow.get_model(model)
    load_weights(network, file)
    return network.to(device).eval().requires_grad_(False)
