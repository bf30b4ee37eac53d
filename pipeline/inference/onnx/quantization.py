"""Makes an exported model faster: its encoders and residual blocks compute with 8-bit integers.

They are about two thirds of the work.
The layers that enlarge the picture stay in float32, because their rounding errors would be visible.
"""

import re
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path
from tempfile import TemporaryDirectory
from types import SimpleNamespace

import numpy as np
import onnxruntime

from pipeline.inference.onnx.run_model import Model, stored

QUANTIZED = re.compile(r"encoder\.|\.layers\.")
"""Matches the names of the weights of encoders and residual blocks."""

CHANNEL_MULTIPLE = 8
"""ONNX Runtime's fast 8-bit kernels need a multiple of this number of input channels."""

CALIBRATION_FRAMES = 8
"""The ranges of values are measured in this many frames of the example.
Models with a shorter example stay in float32."""

MIN_PSNR = 38.0
"""A model stays in float32 if its quantized example has a lower PSNR.
At this PSNR, colours differ by about 3 of 255."""

Arrays = dict[str, np.ndarray]


def quantize(folder: Path) -> None:
    """Replaces the network that continues a video, if the example looks the same with it."""
    model = Model(folder)
    maps = list(_example(folder, model))
    if len(maps) <= CALIBRATION_FRAMES:
        return
    step = folder / model.about["steps"][-1]
    if not (nodes := _nodes(step)):
        return
    with TemporaryDirectory(dir=folder) as temporary:
        quantized, candidate = Path(temporary) / step.name, Model(folder)
        _write_quantized(step, nodes, _calibration_inputs(model, maps), quantized)
        candidate.steps[-1] = onnxruntime.InferenceSession(quantized, model.steps[-1].get_session_options())
        model.state = {}
        error = np.mean(
            [
                np.square(candidate.frame(**frame_maps).astype(np.float32) - model.frame(**frame_maps)).mean()
                for frame_maps in maps
            ]
        )
        if error <= 255**2 / 10 ** (MIN_PSNR / 10):
            quantized.replace(step)


def _example(folder: Path, model: Model) -> Iterator[Arrays]:
    """Yields the maps of each frame, and cycles through the appearances."""
    arrays = {name: stored(folder, name, about) for name, about in model.about["inputs"].items()}
    for t in range(min(len(values) for name, values in arrays.items() if name != "looks")):
        yield {name: values[t % len(values)] for name, values in arrays.items()}


def _calibration_inputs(model: Model, maps: list[Arrays]) -> Iterator[Arrays]:
    """Yields the maps and states of frames that are spread over the example.

    The maps jump between them, as when somebody draws.
    """
    for before, now in pairwise(np.linspace(0, len(maps) - 1, CALIBRATION_FRAMES + 1).astype(int)):
        model.frame(**maps[before])
        yield maps[now] | model.state


def _nodes(step: Path) -> list[str]:
    """Returns the names of the convolutions to quantize."""
    import onnx  # slow to import

    graph = onnx.load(step).graph
    wide = {
        weight.name for weight in graph.initializer if len(weight.dims) == 4 and weight.dims[1] % CHANNEL_MULTIPLE == 0
    }
    return [
        node.name
        for node in graph.node
        if node.op_type == "Conv" and node.input[1] in wide and QUANTIZED.search(node.input[1])
    ]


def _write_quantized(step: Path, nodes: list[str], inputs: Iterator[Arrays], out: Path) -> None:
    from onnxruntime.quantization import QuantFormat, QuantType, quantize_static  # slow to import

    quantize_static(
        step,
        out,
        SimpleNamespace(get_next=lambda: next(inputs, None)),
        quant_format=QuantFormat.QOperator,
        op_types_to_quantize=["Conv"],
        nodes_to_quantize=nodes,
        activation_type=QuantType.QUInt8,
        per_channel=True,
        reduce_range=True,  # weights of 7 bits, or sums would overflow on processors without VNNI
    )
