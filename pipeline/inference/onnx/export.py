"""`vid2vid export MODEL FOLDER --onnx`: writes the step of a generator as ONNX, with all that is needed to run it.

first.onnx, next.onnx   the step for a video's first frame, and for all others
model.json              the inputs and their order, classes, and the frame rate
label.bin, ...          maps to begin with: arrays as in model.json, compressed by zlib
things_label.bin, ...   maps of objects to add, one in each frame
still.png               a real frame of the training; only for `vid2vid play`
run_model.py            runs the model with numpy and onnxruntime alone
index.html, ...         runs the model in the browser

The weights stay in float32, so that the frames are exact, and the same file runs on a CPU and with WebGPU.
"""

import copy
import json
import shutil
import warnings
import zlib
from dataclasses import asdict
from pathlib import Path
from typing import Any

import numpy as np
import torch

from pipeline.inference.appearances import VARIANTS, appearance_tables
from pipeline.inference.examples import OBJECTS, ExampleMaps
from pipeline.inference.generator import TrainedGenerator
from pipeline.inference.onnx.graph import join_convolutions, with_exported_norms
from pipeline.inference.onnx.quantization import quantize
from pipeline.inference.onnx.step_module import StepModule
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.runtime.progress import notice
from pipeline.vision import visualize

OPSET = 18
"""ONNX Runtime Web has GridSample for opsets 16 to 19 on WebGPU."""

APPEARANCES = 6
"""Number of appearances to choose from."""


def write(
    generator: TrainedGenerator, example: ExampleMaps, folder: Path, about: dict[str, Any], *, fast: bool = False
) -> None:
    """Writes the model and its example. `about` is added to the description.

    `fast`: for this computer's processor, and not for browsers.
    Frames look the same, but are not exactly those of PyTorch.
    """
    arrays = describe(generator, example, folder, about)
    write_steps(generator, {name: torch.from_numpy(values[0]) for name, values in arrays.items()}, folder, fast)
    if fast:
        try:
            quantize(folder)
        except Exception as error:  # ONNX Runtime's errors have no common class
            notice(f"the model stays in float32, which is slower, because ONNX Runtime cannot quantize it: {error}")
    shutil.copyfile(Path(__file__).with_name("run_model.py"), folder / "run_model.py")


def describe(
    generator: TrainedGenerator, example: ExampleMaps, folder: Path, about: dict[str, Any]
) -> dict[str, np.ndarray]:
    """Writes all but the model itself, which takes no time. Returns the maps of the example."""
    folder.mkdir(parents=True, exist_ok=True)
    arrays = {name: as_input(values) for name, values in example.maps.items()}
    if generator.mixtures:
        arrays["looks"] = appearance_tables(generator.mixtures, generator.kind.num_labels, APPEARANCES)
    elif generator.looks:
        arrays["looks"] = np.array(generator.looks, np.float32).repeat(VARIANTS, axis=1)
    inputs = {
        name: {"type": values.dtype.name, "count": len(values), "shape": values.shape[1:]}
        for name, values in arrays.items()
    }
    for name, values in arrays.items():
        _write_array(values, folder / f"{name}.bin")
    for name, values in example.objects.items():
        _write_array(as_input(values), folder / f"{OBJECTS}{name}.bin")
    if example.still is not None:
        visualize.save(folder / "still.png", example.still)
    palette = generator.kind.palette
    description = {
        "steps": step_files(generator),
        "inputs": inputs,
        "width": example.size[0],
        "height": example.size[1],
        "still": example.still is not None,
        "classes": palette.as_attributes()["classes"] if palette else [],
        "extra_maps": [asdict(condition) for condition in generator.kind if isinstance(condition, ExtraMapCondition)],
        "void": 255,
        "frames_per_second": example.frames_per_second,
        "things": len(example.objects.get("label", ())),
        **about,
    }
    (folder / "model.json").write_text(json.dumps(description, indent=1))
    return arrays


def as_input(values: np.ndarray) -> np.ndarray:
    """Converts uint16 to int32, because ONNX Runtime has few operations for uint16."""
    return values.astype(np.int32) if values.dtype == np.uint16 else values


def _write_array(values: np.ndarray, path: Path) -> None:
    path.write_bytes(zlib.compress(np.ascontiguousarray(values).tobytes()))


def step_files(generator: TrainedGenerator) -> list[str]:
    """Returns the names of the ONNX files that this generator needs."""
    has_state = bool(StepModule(generator, first=True).state())
    return ["first.onnx", "next.onnx"] if has_state else ["first.onnx"]


def write_steps(generator: TrainedGenerator, inputs: dict[str, torch.Tensor], folder: Path, fast: bool) -> None:
    """Writes first.onnx and next.onnx. `inputs` are those of one frame, and give their shapes."""
    with torch.inference_mode():
        step = StepModule(generator, first=True)
        _, *state = step(*(inputs[name] for name in step.inputs()))
    for name in step_files(generator):
        step = StepModule(generator, first=name == "first.onnx")
        given = inputs | dict(zip(step.state(), (x.clone() for x in state), strict=True))
        step.network = with_exported_norms(
            copy.deepcopy(generator.network).to(memory_format=torch.contiguous_format), fast=fast
        )
        with warnings.catch_warnings(action="ignore"):  # about the exporter's own code
            program = torch.onnx.export(
                step,
                tuple(given[tensor_name] for tensor_name in step.inputs()),
                input_names=step.inputs(),
                output_names=["frame", *(f"next_{tensor_name}" for tensor_name in step.state())],
                opset_version=OPSET,
                dynamo=True,
                verbose=False,
            )
        assert program is not None
        program.save(folder / name)
        join_convolutions(folder / name)
