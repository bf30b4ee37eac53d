"""Runs the tests for GPUs. Then measures each phase of each recipe, plain and tuned, and the paper's inference.

It also measures the paper's other networks.

Inputs and weights are random. The training phases go through the check that a real training makes.
"""

import argparse
import json
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ProcessPoolExecutor
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from functools import partial
from multiprocessing import get_context
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any
from unittest import mock

import numpy as np
import torch

from benchmarks import gpu_inference
from benchmarks.gpu_recipes import kind_of, new_entry, random_weights
from benchmarks.measure import PARAMS, median_seconds, print_table
from pipeline import params
from pipeline.errors import InputError, is_out_of_memory, one_line
from pipeline.inference.stream import ENDLESS
from pipeline.io import palettes
from pipeline.params.file import load
from pipeline.preprocessing.backends.optical_flow import ptlflow
from pipeline.preprocessing.segmenter import gradient_training
from pipeline.preprocessing.segmenter.network import Segmenter
from pipeline.project.choices import Choices
from pipeline.runtime import gpu_checks, tuning
from pipeline.runtime.tuning import PLAIN, Check, Tuning, TuningChoice, WorkResult, free_memory
from pipeline.tasks import TASKS
from pipeline.training import checked_steps, phase_tuning
from pipeline.training.blank_steps import LateSteps
from pipeline.training.memory_probe import without_autotuning

HEADER = ["what", "frames a step", "plain", "plain memory", "tuned", "tuned memory", "remarks"]
OUT_OF_MEMORY = "out of memory"
Row = list[str]


@dataclass(frozen=True)
class Phase:
    title: str
    entry: params.Entry
    number: int
    """Counted from 0."""
    is_pix2pix_hd: bool = False

    @property
    def p(self) -> params.Train:
        p = self.entry.train_image_generator.apply_to(self.entry.train) if self.is_pix2pix_hd else self.entry.train
        return p.model_copy(update={"initial_weights": None, "checkpointing": False, "compile": "auto"})

    def take_steps(self, chosen: Tuning, is_perturbed: bool = False, *, checkpointing: bool = False) -> WorkResult:
        clips, p = self.entry.clips, self.p.model_copy(update={"checkpointing": checkpointing})
        image = self.entry.train_image_generator.generator if self.is_pix2pix_hd else None
        width, height = p.augmentation.crop or (clips.width, clips.height)
        build = partial(LateSteps, p, kind_of(self.entry), (width, height))
        build = partial(build, phase=self.number, max_frames=clips.frames - p.generator.past_frames, image=image)
        with random_weights():
            return checked_steps.take_steps(build, torch.device("cuda"), chosen, is_perturbed)


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.gpu_check", description=__doc__)
    parser.add_argument("--nvidia", type=Path, help="a checkout of NVIDIA/vid2vid, whose code is timed, too")
    nvidia = parser.parse_args().nvidia
    if nvidia and not (nvidia / "models/vid2vid_model_G.py").is_file():
        sys.exit(f"error: {nvidia} is no checkout of NVIDIA/vid2vid: clone it there, or leave out --nvidia")
    try:
        gpu_checks.require_gpus(1)
    except InputError as problem:
        sys.exit(f"error: {str(problem).replace(gpu_checks.use_cpu(), 'run it on a machine with a GPU')}")
    tests = subprocess.run([sys.executable, "-m", "pytest", "-q", "--noconftest", "tests/test_gpu.py"])
    paper = paper_phases()
    with ExitStack() as stack:
        # Compiling takes minutes of CPU time. So each resolution has its own process, and all compile at once.
        workers = {title: stack.enter_context(ProcessPoolExecutor(1, get_context("spawn"))) for title in paper}
        for title, phases in paper.items():
            workers[title].submit(_compile, phases)
        folder, entry = Path(stack.enter_context(TemporaryDirectory())), load(PARAMS).example("cityscapes")
        gpu_inference.write_inputs(entry, folder)
        print("compiling the paper's networks, which takes a few minutes", flush=True)
        with suppress(Exception), without_autotuning():
            gpu_inference.make_frames(folder, Tuning(compiled=True))
        free_memory()
        for worker in workers.values():
            worker.shutdown()  # the rows load the compiled code from PyTorch's cache, and report any error

        def rows() -> Iterator[Row]:
            yield from (training_row(phase) for phases in paper.values() for phase in phases)
            yield from inference_rows(folder)
            yield from nvidia_rows(nvidia) if nvidia else ()
            yield from map(training_row, other_phases())
            yield _network_row("DeepLabV3, training at 769x769", _deeplab_steps)
            yield _network_row("FlowNet2 at 2048x1024", _flownet2)

        print_table(HEADER, rows())
    sys.exit(tests.returncode)


def paper_phases() -> dict[str, list[Phase]]:
    """Returns the last phase of each resolution of `cityscapes`, and the last one that trains only its finest scale."""
    entry, by_size = _in_half_precision(load(PARAMS).example("cityscapes")), dict[str, list[Phase]]()
    last = {(phase.scales, phase.only_finest): number for number, phase in enumerate(entry.train.phases())}
    for (scales, _), number in last.items():
        size = f"{256 << scales}x{128 << scales}"
        by_size.setdefault(size, []).append(Phase(f"cityscapes at {size}", entry, number))
    return by_size


def other_phases() -> Iterator[Phase]:
    """Yields all phases of the GPU recipes and of pix2pixHD. They are not compiled, which would take half an hour."""
    for task in (task for task in TASKS.values() if task.takes("footage")):
        entry = _in_half_precision(new_entry(task, Choices(gpus=1, resolution="1080p")))
        yield from (Phase(f"--task {task.name}", entry, number) for number in range(len(entry.train.phases())))
    fast, paper = (_in_half_precision(load(PARAMS).example(name)) for name in ("cityscapes-fast", "cityscapes"))
    yield from (Phase("cityscapes-fast", fast, number) for number in range(len(fast.train.phases())))
    image = Phase("pix2pixHD", paper, 0, is_pix2pix_hd=True)
    yield from (replace(image, number=number) for number in (0, len(image.p.phases()) - 1))


def _in_half_precision(entry: params.Entry) -> params.Entry:
    return entry.model_copy(update={"train": entry.train.model_copy(update={"precision": gpu_checks.half_precision()})})


def _compile(phases: list[Phase]) -> None:
    for phase in phases:
        with suppress(torch.OutOfMemoryError), without_autotuning():  # the GPU is busy with the other processes
            phase.take_steps(Tuning(compiled=True))
        free_memory()


def training_row(phase: Phase, *, checkpointing: bool = False) -> Row:
    """Runs the check of a training. If the phase does not fit, it uses checkpointing."""
    settings = phase.p.phases()[phase.number]
    title, frames = f"{phase.title}, phase {phase.number + 1}", settings.window_frames * settings.batch_size
    torch.backends.cudnn.benchmark = True  # as in a training
    allowed = replace(
        phase_tuning.allowed_tuning(phase.p, phase.number, 1), compiled=phase.title.startswith("cityscapes at")
    )
    work = partial(phase.take_steps, checkpointing=checkpointing)
    choice = tuning.choose(Check(work, max(settings.steps, tuning.MIN_REPEATS), PLAIN, allowed), "")
    if not choice.costs and OUT_OF_MEMORY in "".join(choice.remarks) and not checkpointing:
        return training_row(phase, checkpointing=True)
    return _row(title, frames, choice, ["with checkpointing"] * checkpointing)


def inference_rows(folder: Path) -> Iterator[Row]:
    torch.backends.cudnn.benchmark = False  # as in inference
    check = Check(partial(gpu_inference.make_frames, folder), ENDLESS, PLAIN, Tuning(compiled=True, replayed=True))
    choice = tuning.choose(check, "")
    yield _row("inference at 2048x1024", 1, choice, [])
    if choice.costs:
        free_memory()
        seconds = gpu_inference.command_seconds(folder, choice.tuning)
        cells, share = _cells(seconds, torch.cuda.max_memory_reserved()), choice.costs[choice.tuning][0] / seconds
        yield ["`synthesize --maps` at 2048x1024", "1", "", "", *cells, f"{share:.0%} of that rate"]


def _row(title: str, frames: int, choice: TuningChoice, remarks: list[str]) -> Row:
    costs = [choice.costs.get(one) for one in (PLAIN, choice.tuning)]
    cells = [cell for cost in costs for cell in (_cells(cost[0] / frames, cost[1]) if cost else ["", ""])]
    return [title, str(frames), *cells, "; ".join([*remarks, *choice.remarks])]


def nvidia_rows(checkout: Path) -> Iterator[Row]:
    command = [sys.executable, "-P", str(Path(__file__).with_name("nvidia_step.py")), str(checkout)]
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, env=environment) as child:
        for row in map(json.loads, child.stdout or ()):
            title = f"NVIDIA's {row['what']} at {256 << row['scales']}x{128 << row['scales']}, {row['precision']}"
            cells = [OUT_OF_MEMORY, ""] if np.isnan(row["seconds"]) else _cells(row["seconds"], row["bytes"])
            yield [title, str(row["frames"]), *cells, "", "", ""]
    if child.returncode:
        yield ["NVIDIA's code", "", "", "", "", "", f"it has failed: to see why, run {' '.join(command)}"]


def _deeplab_steps() -> tuple[Callable[[], object], int]:
    p = load(PARAMS).example("cityscapes").segmentation_model.model_copy(update={"steps": 3})
    assert p.architecture and p.crop
    segmenter = Segmenter.untrained(p.architecture, palettes.load("cityscapes"), p.enlarge, "cuda")
    rgb = np.random.default_rng(0).integers(0, 19, (p.batch_size, *p.crop, 3), np.uint8)

    def train() -> None:
        with mock.patch.object(gradient_training, "batch", return_value=(rgb, rgb[..., 0])):
            gradient_training.train(segmenter, [], p, None)

    return train, p.batch_size * p.steps


def _flownet2() -> tuple[Callable[[], object], int]:
    options: dict[str, Any] = load(PARAMS).example("cityscapes").optical_flow.options
    with mock.patch.multiple(
        ptlflow, path_of=Path, load_weights=mock.DEFAULT, load_once=lambda call, *rest: call(*rest)
    ):
        measure = ptlflow.build(device="cuda", **options)
    return partial(measure, *np.random.default_rng(0).integers(0, 256, (2, 1, 1024, 2048, 3), np.uint8)), 1


def _network_row(title: str, build: Callable[[], tuple[Callable[[], object], int]]) -> Row:
    """`build` returns a function that waits for the GPU, and the number of frames that it processes."""
    free_memory()
    try:
        work, frames = build()
        seconds = median_seconds({"": work}, 3)[""]
    except Exception as error:
        return [title, "", "", "", "", "", OUT_OF_MEMORY if is_out_of_memory(error) else one_line(error)]
    return [title, "", *_cells(seconds / frames, torch.cuda.max_memory_reserved()), "", "", ""]


def _cells(seconds: float, memory: float) -> list[str]:
    return [f"{1000 * seconds:.1f} ms a frame", f"{memory / 1e9:.1f} GB"]


if __name__ == "__main__":
    from benchmarks import gpu_check  # the check's child process cannot import a Phase from __main__

    gpu_check.main()
