"""Makes an exported model faster: its encoders and residual blocks compute with 8-bit integers.

They are about two thirds of the work. The layers that enlarge the picture stay in float32, because their rounding errors would be visible.
"""

import re
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory
from types import SimpleNamespace

import numpy as np
import onnxruntime

from pipeline.play.run_model import Model, stored

QUANTIZED = re.compile(r"encoder\.|\.layers\.")
"""Matches the names of the weights of encoders and residual blocks."""

LEAST_CHANNELS = 8
"""ONNX Runtime's fast 8-bit kernels need a multiple of this number of input channels."""

CALIBRATED = 8
"""The ranges of values are measured in this many frames of the example. Models with a shorter example stay as they are."""

LEAST_PSNR = 38.0
"""If the example changes more, the model stays as it is. At this PSNR, colours differ by about 3 of 255."""

Arrays = dict[str, np.ndarray]


def quantize(folder: Path) -> None:
    """Replaces the step that makes all frames but the first, if the example looks the same with it."""
    model = Model(folder)
    maps = list(_example(folder, model))
    if len(maps) < CALIBRATED:
        return
    step = folder / model.about["steps"][-1]
    inputs, exact = _video(model, maps)
    with TemporaryDirectory(dir=folder) as temporary:
        quantized = Path(temporary) / step.name
        _write_quantized(step, inputs[1 :: len(maps) // CALIBRATED], quantized)
        model.steps[-1] = onnxruntime.InferenceSession(quantized, model.steps[-1].get_session_options())
        if np.square(_video(model, maps)[1] - exact).mean() <= 255**2 / 10 ** (LEAST_PSNR / 10):
            quantized.replace(step)


def _example(folder: Path, model: Model) -> Iterator[Arrays]:
    """Yields the maps of each frame, with one look after the other."""
    arrays = {name: stored(folder, name, about) for name, about in model.about["inputs"].items()}
    for t in range(min(len(values) for name, values in arrays.items() if name != "looks")):
        yield {name: values[t % len(values)] for name, values in arrays.items()}


def _video(model: Model, maps: list[Arrays]) -> tuple[list[Arrays], np.ndarray]:
    """Returns the inputs of each step, and the frames."""
    model.state, inputs, frames = {}, [], []
    for one in maps:
        inputs.append(one | model.state)
        frames.append(model.frame(**one))
    return inputs, np.array(frames, np.float32)


def _write_quantized(step: Path, inputs: list[Arrays], out: Path) -> None:
    import onnx  # slow to import
    from onnxruntime.quantization import QuantFormat, QuantType, quantize_static

    graph, left = onnx.load(step).graph, iter(inputs)
    wide = {weight.name for weight in graph.initializer if len(weight.dims) == 4 and weight.dims[1] % LEAST_CHANNELS == 0}
    nodes = [node.name for node in graph.node if node.op_type == "Conv" and node.input[1] in wide and QUANTIZED.search(node.input[1])]
    quantize_static(
        step,
        out,
        SimpleNamespace(get_next=lambda: next(left, None)),
        quant_format=QuantFormat.QOperator,
        op_types_to_quantize=["Conv"],
        nodes_to_quantize=nodes,
        activation_type=QuantType.QUInt8,
        per_channel=True,
        reduce_range=True,  # weights of 7 bits, or sums would overflow on processors without VNNI
    )
