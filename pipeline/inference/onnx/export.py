"""`vid2vid export MODEL FOLDER --onnx`: writes the step of a generator as ONNX, with all that is needed to run it.

first.onnx, next.onnx   the step for a video's first frame, and for all others
opening.onnx            the step between them, while an image generator makes the frames
model.json              the inputs and their order, classes, and the frame rate
label.bin, ...          maps to begin with: arrays as in model.json, compressed by zlib
things_label.bin, ...   maps of objects to add, one in each frame
still.png               a real frame of the training; only for `vid2vid play`
run_model.py            runs the model with numpy and onnxruntime alone
index.html, ...         runs the model in the browser

The weights stay in float32, so that the frames are exact, and the same file runs on a CPU and with WebGPU.
"""

import copy
import inspect
import json
import re
import sys
import warnings
import zlib
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

import numpy as np
import torch
import torch.fx.config

from pipeline.inference.appearances import VARIANTS, appearance_tables
from pipeline.inference.examples import OBJECTS, ExampleMaps
from pipeline.inference.generator import TrainedGenerator, TrainedImageGenerator
from pipeline.inference.onnx import run_model
from pipeline.inference.onnx.graph import join_convolutions, translations, with_exported_norms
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
    generator: TrainedGenerator,
    example: ExampleMaps,
    folder: Path,
    about: dict[str, Any],
    *,
    fast: bool = False,
    opener: TrainedImageGenerator | None = None,
    has_example: bool = True,
) -> None:
    """Writes the model, and its example if it `has_example`. `about` is added to the description.

    `fast`: for this computer's processor, and not for browsers.
    Frames look the same, but are not exactly those of PyTorch. `opener` makes the first frames of a shot.
    """
    describe(generator, example, folder, about | {"steps": step_files(generator, opener)}, has_example=has_example)
    write_steps(generator, first_inputs(generator, example), folder, fast=fast, opener=opener)
    if fast:
        try:
            quantize(folder)
        except Exception as error:  # ONNX Runtime's errors have no common class
            notice(f"the model stays in float32, which is slower, because ONNX Runtime cannot quantize it: {error}")
    (folder / "run_model.py").write_text(_runner_source(), encoding="utf-8")


def _runner_source() -> str:
    """Returns run_model.py, with the code of each module of this project in place of its import."""

    def code(imported: re.Match[str]) -> str:
        return inspect.getsource(sys.modules[imported[1]]).split('"""', 2)[2].lstrip()

    return re.sub(r"from (pipeline\S*) import .*\n", code, inspect.getsource(run_model))


def _arrays(generator: TrainedGenerator, example: ExampleMaps) -> dict[str, np.ndarray]:
    arrays = {name: as_input(values) for name, values in example.maps.items()}
    if generator.mixtures:
        arrays["looks"] = appearance_tables(generator.mixtures, generator.kind.num_labels, APPEARANCES)
    elif generator.looks:
        arrays["looks"] = np.array(generator.looks, np.float32).repeat(VARIANTS, axis=1)
    return arrays


def first_inputs(generator: TrainedGenerator, example: ExampleMaps) -> dict[str, torch.Tensor]:
    return {name: torch.from_numpy(values[0]) for name, values in _arrays(generator, example).items()}


def describe(
    generator: TrainedGenerator, example: ExampleMaps, folder: Path, about: dict[str, Any], *, has_example: bool = True
) -> None:
    """Writes all but the model itself, which takes no time."""
    folder.mkdir(parents=True, exist_ok=True)
    arrays = _arrays(generator, example)
    example = example if has_example else replace(example, still=None, objects={})
    inputs = {
        name: {"type": values.dtype.name, "count": len(values), "shape": values.shape[1:]}
        for name, values in arrays.items()
    }
    for name in arrays if has_example else arrays.keys() & {"looks"}:
        _write_array(arrays[name], folder / f"{name}.bin")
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


def as_input(values: np.ndarray) -> np.ndarray:
    """Converts uint16 to int32, because ONNX Runtime has few operations for uint16."""
    return values.astype(np.int32) if values.dtype == np.uint16 else values


def _write_array(values: np.ndarray, path: Path) -> None:
    path.write_bytes(zlib.compress(np.ascontiguousarray(values).tobytes()))


def step_files(generator: TrainedGenerator, opener: TrainedImageGenerator | None = None) -> list[str]:
    """Returns the ONNX file of each of the first frames. The last is also that of all later ones."""
    if not StepModule(generator, first=True).state():
        return ["first.onnx"]
    return ["first.onnx", *["opening.onnx"] * (generator.network.past_frames - 1 if opener else 0), "next.onnx"]


def write_steps(
    generator: TrainedGenerator,
    inputs: dict[str, torch.Tensor],
    folder: Path,
    *,
    fast: bool = False,
    opener: TrainedImageGenerator | None = None,
    prefix: str = "",
) -> list[str]:
    """Writes the ONNX files, and returns their names. `inputs` are those of one frame, and give their shapes."""

    def exportable(network: torch.nn.Module) -> torch.nn.Module:
        return with_exported_norms(copy.deepcopy(network).to(memory_format=torch.contiguous_format), fast=fast)

    with torch.inference_mode():
        step = StepModule(generator, first=True)
        _, *state = step(*(inputs[name] for name in step.inputs()))
    names = step_files(generator, opener)
    torch.fx.config.do_not_emit_stack_traces = True  # stack traces would put local paths into the files
    for name in dict.fromkeys(names):
        image_network = exportable(opener.network) if opener and name != names[-1] else None
        step = StepModule(generator, first=name == "first.onnx", opener=image_network)
        given = inputs | dict(zip(step.state(), (x.clone() for x in state), strict=True))
        step.network = exportable(generator.network)
        with warnings.catch_warnings(action="ignore"):  # about the exporter's own code
            program = torch.onnx.export(
                step,
                tuple(given[tensor_name] for tensor_name in step.inputs()),
                input_names=step.inputs(),
                output_names=["frame", *(f"next_{tensor_name}" for tensor_name in step.state())],
                opset_version=OPSET,
                dynamo=True,
                custom_translation_table=translations(),
                verbose=False,
            )
        assert program is not None
        program.save(folder / f"{prefix}{name}")
        join_convolutions(folder / f"{prefix}{name}")
    return [prefix + name for name in names]
