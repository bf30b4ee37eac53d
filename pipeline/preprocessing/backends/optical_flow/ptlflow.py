"""Networks of the ptlflow collection, such as FlowNet2."""

import logging
import warnings
from collections.abc import Callable
from contextlib import redirect_stdout
from functools import cache
from io import StringIO
from pathlib import Path
from typing import Any, Literal

import torch
from torch import Tensor, nn

from pipeline.errors import as_input_error
from pipeline.io.torch_files import load_weights
from pipeline.preprocessing.backends.optical_flow import Measure
from pipeline.preprocessing.backends.optical_flow._network import measure_with
from pipeline.weights import load_once, path_of

CHUNK = 7
"""Number of displacements that a correlation compares at once. All 441 of FlowNet2 would take 46 GB at 2048x1024."""


def build(model: str, device: str, weights: str, precision: Literal["float32", "bfloat16"] = "float32") -> Measure:
    """Loads a network, and returns a function that measures the flow with it.

    `model`: its name in ptlflow, such as flownet2.
    """
    network: Any = load_once(_load, path_of(weights), model, device)

    def flow(source: Tensor, target: Tensor) -> Tensor:
        images = torch.stack([source, target], dim=1).flip(2)  # b 2 3 H W, BGR
        flows: Tensor = network({"images": images})["flows"]  # b 1 2 H W
        return flows[:, 0]

    return measure_with(flow, stride=network.output_stride, device=device, precision=precision)


def _load(file: Path, model: str, device: str) -> nn.Module:
    ptlflow = import_ptlflow()
    with as_input_error(f"optical_flow.options.model: ptlflow has no {model}"):
        network: nn.Module = ptlflow.get_model(model)
    load_weights(network, file)
    return network.to(device).eval().requires_grad_(False)


@cache
def import_ptlflow() -> Any:
    """Imports ptlflow, which takes seconds, and replaces its correlations and FlowNet's warping."""
    # its other networks warn in three ways about libraries that they lack
    logging.getLogger("dinov2").setLevel(logging.ERROR)
    with warnings.catch_warnings(action="ignore"), redirect_stdout(StringIO()):
        import ptlflow
        from ptlflow.models.flownet import submodules as flownet
        from ptlflow.models.flownet.flownet2 import FlowNet2
        from ptlflow.models.flownet.flownetcs import FlowNetCS
        from ptlflow.models.flownet.flownetcss import FlowNetCSS
        from ptlflow.utils import correlation

    if flownet.spatial_correlation_sample is correlation.iter_spatial_correlation_sample:
        flownet.spatial_correlation_sample = _in_chunks(flownet.spatial_correlation_sample)
    for name in ("iter_spatial_correlation_sample", "iter_translated_spatial_correlation_sample"):
        setattr(correlation, name, _in_chunks(getattr(correlation, name)))
    for network in (FlowNet2, FlowNetCS, FlowNetCSS):
        network.warp = _with_float32_flow(network.warp)
    return ptlflow


def _with_float32_flow(warp: Callable[..., Tensor]) -> Callable[..., Tensor]:
    """On a CPU, positions get the type of the flow. In bfloat16, they would be up to 5 pixels off."""
    return lambda network, image, flow: warp(network, image, flow.float())


def _in_chunks(correlate: Callable[..., Tensor]) -> Callable[..., Tensor]:
    def chunked(input1: Tensor, input2: Tensor, **options: Any) -> Tensor:
        # Positions get the type of the features. In bfloat16, they would be up to 4 pixels off.
        return correlate(input1.float(), input2.float(), **options | {"chunk_size": CHUNK})

    return chunked
