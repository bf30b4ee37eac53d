"""Runs the code for GPUs on a machine that has none: see fake_gpu.py. Prints a line of JSON for each result.

python -m tests.gpu_path stages [DATASET ...]   # the stages and commands of gpu_cases.py
python -m tests.gpu_path command ARGUMENT ...   # a command of vid2vid, in the current project
python -m tests.gpu_path resumed  # a training that has begun on a CPU
python -m tests.gpu_path readers  # a training with a slow reader, and with a fast one
python -m tests.gpu_path replayed [RECIPE ...]  # trainings with CUDA graphs, and without
python -m tests.gpu_path checked  # the check of graphs, with planted faults and with noise
python -m tests.gpu_path spoiled  # graphs that fail during a training
python -m tests.gpu_path rows     # a row of `make gpu-check`
python -m tests.gpu_path frames   # inference with CUDA graphs, and without
python -m tests.gpu_path recompiled  # resumed videos whose check would now decide otherwise
python -m tests.gpu_path compiled # steps with torch.compile
python -m tests.gpu_path mistakes # wrong code that the pretended GPU must refuse
python -m tests.gpu_path limits   # code that breaks each of CUDA's limits
python -m tests.gpu_path small    # a training step of the catalog's other entries than the paper's, with small frames
python -m tests.gpu_path large [ENTRY [PART ...]]  # the paper's entries for 8 GPUs, at their true sizes
python -m tests.gpu_path recipe [TASK [--reference | --low] [PART ...]]  # the same for the GPU recipe of a task

A part is a stage, a method of the tables, or a phase such as `train:0` or `train:-1`.
`probe:0` is the memory probe of a phase, without checkpointing.
Trainings run their whole loop, as the first of 8 processes: see gpu_training.py.
`limits + small` runs two checks, with an empty line after each.
"""

import json
import os
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import chdir, contextmanager, redirect_stderr, redirect_stdout
from functools import partial
from io import StringIO
from pathlib import Path
from queue import SimpleQueue
from tempfile import TemporaryDirectory
from typing import Any
from unittest import mock

import numpy as np
import safetensors.numpy
import torch
import torch.nn.functional as F
from tensorboard.backend.event_processing.event_accumulator import EventAccumulator
from torch.torch_version import TorchVersion

from pipeline.runtime import gpu_checks

from tests.fake_gpu import CpuAsGpu, FakeGpu  # isort: skip  (it must be imported before anything uses a GPU)


from benchmarks import gpu_check, gpu_inference
from benchmarks.gpu_recipes import kind_of, new_entry
from benchmarks.measure import PARAMS
from models.maps import halve_size
from pipeline import params, paths
from pipeline.__main__ import main
from pipeline.context import TrainingContext
from pipeline.engine.checks import custom_networks
from pipeline.params import yaml_file
from pipeline.params.file import CATALOG, load
from pipeline.params.networks import Appearance
from pipeline.project import machine
from pipeline.project.choices import Choices
from pipeline.runtime.hashing import file_sha256
from pipeline.tasks import TASKS
from pipeline.training import timing
from pipeline.training.trainer import Trainer
from pipeline.training.training_state import TrainingState
from pipeline.training.windows import Window, Windows
from tests import gpu_cases, gpu_faults, gpu_frames, gpu_networks, gpu_replay, gpu_training
from tests.support import tiny_trainings
from tests.support.custom_generators import RANDOM, SCHEDULED
from tests.support.stored_projects import TUNED, open_unfinished

SMALL = {"width": 64, "height": 64}
AS_OLDEST_TORCH = mock.patch.object(torch, "__version__", TorchVersion("2.13.0"))
"""Turns on the rules and the workarounds for the oldest version that pyproject.toml allows."""


def stages(*datasets: str) -> Iterator[dict[str, Any]]:
    """Counts the operations on the GPU of each stage and command that a case names."""
    os.environ["V2V_STORE"] = "store"
    with TemporaryDirectory() as project, chdir(project), CpuAsGpu().installed() as gpu:
        gpu_checks.require_gpus_for_others = gpu_checks.require_gpus
        gpu_cases.write_params()
        for dataset in datasets or gpu_cases.CASES:
            case = gpu_cases.CASES[dataset]
            case.prepare()
            for name in (*gpu_cases.in_order(case.stages), *case.commands):
                gpu.operations = 0
                with redirect_stdout(sys.stderr):
                    main(name.split()) if name in case.commands else gpu_cases.run(dataset, name)
                if name in (*case.stages, *case.commands):
                    yield {"what": f"{dataset}: {name}", "operations": gpu.operations}


def command(*arguments: str) -> Iterator[dict[str, Any]]:
    with CpuAsGpu().installed() as gpu, mock.patch("pipeline.engine.workers.pool.computes_here", return_value=True):
        with gpu_replay.checking_here():
            main([*arguments])
        yield {"operations": gpu.operations}


def resumed() -> Iterator[dict[str, Any]]:
    """Release 0.18.0 has trained 8 of 22 steps on a CPU. Another training then ends at a checkpoint."""
    with TemporaryDirectory() as project, chdir(project), CpuAsGpu().installed() as gpu:
        open_unfinished(TUNED)
        settings = yaml_file.read(paths.PARAMS)
        settings["machine"]["device"] = "cuda"
        paths.PARAMS.write_text(json.dumps(settings))
        output = paths.stage("tuned", "train")
        steps, weights = [], []
        with redirect_stdout(sys.stderr), redirect_stderr(StringIO()) as printed:
            gpu_cases.run("tuned", "train")
            for changes in ({"checkpoints": {"every": 1, "keep": 5}, "seed": 2, "steps": 3}, {"stop_at": 4}):
                settings["datasets"]["tuned"]["train"] |= changes
                paths.PARAMS.write_text(json.dumps(settings))
                with mock.patch.object(TrainingState, "log", autospec=True, side_effect=TrainingState.log) as logged:
                    gpu_cases.run("tuned", "train")
                steps.append(logged.call_count)
                folder = paths.networks(output) if "stop_at" in changes else paths.checkpoint(output, 4)
                weights.append(file_sha256(folder / "generator.safetensors"))
        yield {"steps": steps, "weights": weights, "operations": gpu.operations, "printed": printed.getvalue()}


def custom() -> Iterator[dict[str, Any]]:
    """Checks a generator that our losses train, and one with a scheduler. Lazy layers have no storage to mark."""
    p = load(PARAMS).entry("smoke").train.model_copy(update={"ema_decay": 0.5})
    with TemporaryDirectory() as folder, CpuAsGpu().installed() as gpu:
        for name, code, batches in (("random", RANDOM.replace("< 0.5", "< 2"), 1), ("scheduled", SCHEDULED, 2)):
            (file := Path(folder, f"{name}.py")).write_text(code)
            generator = p.generator.model_copy(update={"file": str(file), "multiple": 16})
            settings = p.model_copy(update={"generator": generator, "accumulate": batches})
            gpu.operations = 0
            lines = custom_networks.check(settings, custom_networks.STAND_INS[0], (208, 120), "cuda")
            yield {"lines": lines, "operations": gpu.operations}


def readers() -> Iterator[dict[str, Any]]:
    """Trains with a fast reader, and with one that takes twice as long as each step, and begins only after it."""
    durations, read, step = SimpleQueue[float](), Windows.__getitem__, Trainer.step

    def timed_step(*arguments: Any) -> Any:
        start, result = time.perf_counter(), step(*arguments)
        durations.put(time.perf_counter() - start)
        return result

    def read_slowly(windows: Windows, number: int) -> Window:
        time.sleep(2 * durations.get() if number > 1 else 0)
        return read(windows, number)

    with (
        TemporaryDirectory() as root,
        CpuAsGpu().installed(),
        mock.patch.object(timing, "WINDOW_STEPS", 4),
        mock.patch.object(Trainer, "step", timed_step),
        mock.patch("pipeline.training.batch.share_of_cores", lambda: 1),
        mock.patch("pipeline.training.train._probe_memory", lambda *_: ([], {})),
        mock.patch.object(tiny_trainings, "TrainingContext", partial(TrainingContext, device="cuda")),
    ):
        folder = tiny_trainings.Folder(Path(root))
        for name, reader in {"slow": read_slowly, "fast": read}.items():
            with mock.patch.object(Windows, "__getitem__", reader), redirect_stderr(StringIO()) as printed:
                folder.train(name, steps=7, save_every=100, preview_every=100)
            curves = EventAccumulator(str(paths.curves(Path(root, f"{name}.watch")))).Reload()
            last = {tag: curves.Scalars(f"time/{tag}")[-1].value for tag in ("seconds_per_step", "data_wait_share")}
            yield {"warnings": printed.getvalue().count("a GPU waits for data"), **last}


def replayed(*names: str) -> Iterator[dict[str, Any]]:
    for name, entry, is_pix2pix_hd in gpu_replay.recipes(names):
        with CpuAsGpu().installed(), redirect_stdout(sys.stderr):
            result = gpu_replay.compare(entry, is_pix2pix_hd)
        yield {"what": name, **result}


def checked() -> Iterator[dict[str, Any]]:
    with CpuAsGpu().installed(), redirect_stdout(sys.stderr):
        results = [*map(gpu_faults.remarks_of_checks, gpu_faults.NETWORKS)]
    yield from results


def spoiled() -> Iterator[dict[str, Any]]:
    """Trains with graphs that fail. A learning rate that is frozen shows that the comparison can see a difference."""
    ((_, entry, _),) = gpu_replay.recipes(["pix2pixHD"])
    for name, mistake in (gpu_faults.FAILURES | {"frozen rate": gpu_faults.frozen_rate}).items():
        with CpuAsGpu().installed(), redirect_stdout(StringIO()) as printed, mistake():
            result = gpu_replay.compare(entry, is_pix2pix_hd=True)
        yield {"what": name, "printed": printed.getvalue(), "differences": result["differences"]}


def rows() -> Iterator[dict[str, Any]]:
    """Measures narrow networks as `make gpu-check` does. The first attempt to train runs out of memory."""
    entry = load(PARAMS).example("cityscapes-fast")
    changes = {"clips": entry.clips.model_copy(update=SMALL), "train": gpu_replay.narrow(entry.train)}

    def step(trainer: Trainer, step_input: Any, p: params.Train, devices: Any, take: Any = Trainer.step) -> Any:
        if not p.checkpointing:
            raise torch.OutOfMemoryError
        return take(trainer, step_input, p, devices)

    with CpuAsGpu().installed(), gpu_replay.checking_here(), mock.patch.object(Trainer, "step", step):
        row = gpu_check.training_row(gpu_check.Phase("fast", entry.model_copy(update=changes), 0))
    yield dict(zip(gpu_check.HEADER, row, strict=True))
    paper = load(PARAMS).example("cityscapes")
    changes = {"clips": paper.clips.model_copy(update=SMALL), "train": gpu_replay.narrow(paper.train)}
    with TemporaryDirectory() as folder, CpuAsGpu().installed(), mock.patch.object(gpu_inference, "COMMAND_FRAMES", 4):
        gpu_inference.write_inputs(paper.model_copy(update=changes), Path(folder))
        with gpu_replay.checking_here(), mock.patch.object(gpu_check, "ENDLESS", 500):  # too few to compile
            found = [*gpu_check.inference_rows(Path(folder))]
    yield from (dict(zip(gpu_check.HEADER, row, strict=True)) for row in found)


def frames() -> Iterator[dict[str, Any]]:
    with TemporaryDirectory() as folder, chdir(folder), CpuAsGpu().installed(), redirect_stdout(sys.stderr):
        results = [*gpu_frames.compare_videos(), gpu_frames.compare_stream(), gpu_frames.compare_command()]
    yield from results


def recompiled() -> Iterator[dict[str, Any]]:
    with TemporaryDirectory() as folder, chdir(folder), CpuAsGpu().installed(), redirect_stdout(sys.stderr):
        results = [{"compiled": gpu_frames.compiled_segments(at_first=at_first)} for at_first in (True, False)]
    yield from results


def compiled() -> Iterator[dict[str, Any]]:
    yield from gpu_replay.compile_steps()


def mistakes() -> Iterator[dict[str, Any]]:
    """Checks CpuAsGpu itself, which a new version of PyTorch could break."""
    accepted = []
    with CpuAsGpu().installed():
        cpu, gpu = torch.ones(2), torch.ones(2).to("cuda")
        for name, mistake in {
            "view to NumPy": lambda: gpu[:1].numpy(),
            "numbers to NumPy": lambda: np.array([gpu.mean()]),
            "sum": lambda: cpu + gpu,
            "index": lambda: cpu[gpu > 0],
            "network on the CPU": lambda: torch.nn.Linear(2, 1)(gpu),
            "input on the CPU": lambda: torch.nn.Linear(2, 1).to("cuda")(cpu),
            "in a thread": lambda: ThreadPoolExecutor(1).submit(lambda: gpu.numpy()).result(),
        }.items():
            try:
                mistake()
                accepted.append(name)
            except (TypeError, RuntimeError) as error:
                assert "cuda:0" in str(error), error
    yield {"accepted": accepted}


def limits() -> Iterator[dict[str, Any]]:
    """Checks FakeGpu itself: each mistake must break one rule of cuda_limits.py."""

    def empty(*shape: int, **options: Any) -> torch.Tensor:
        return torch.empty(shape, device="cuda", **options)

    def pool(halve: Callable[[torch.Tensor], torch.Tensor]) -> None:
        images = empty(1, 3, 8, 8, memory_format=torch.channels_last, requires_grad=True)
        torch.autograd.backward(halve(images).sum())

    for name, mistake in {
        "kernel": lambda: torch.ops.aten._scaled_dot_product_flash_attention_for_cpu(*empty(3, 1, 1, 8, 8)),
        "empty": lambda: F.interpolate(empty(0, 3, 8, 8), (4, 4), mode="bicubic", antialias=True),
        "offsets": lambda: F.pad(empty(10, 108, 1024, 2048), (3, 3, 3, 3), mode="reflect"),
        "positions": lambda: F.grid_sample(*empty(2, 1, 2, 2, 2, dtype=torch.bfloat16), align_corners=True),
        "images": lambda: F.grid_sample(*empty(2, 65536, 2, 2, 2), align_corners=True),
        "padding": lambda: pool(torch.nn.AvgPool2d(3, stride=2, padding=1)),
        "no mistake": lambda: pool(halve_size),
    }.items():
        with AS_OLDEST_TORCH:
            yield {"what": name, **on_fake_gpu(mistake)}


@contextmanager
def fake_gpu() -> Iterator[FakeGpu]:
    with (
        redirect_stdout(sys.stderr),
        FakeGpu() as gpu,
        mock.patch("pipeline.io.torch_files.load_file", _shapes_in_safetensors),
    ):
        yield gpu


def on_fake_gpu(work: Callable[[], object]) -> dict[str, Any]:
    with fake_gpu() as gpu:
        work()
        return gpu.measurements()


def _shapes_in_safetensors(file: Path) -> dict[str, torch.Tensor]:
    """Replaces `safetensors.torch.load_file`, which cannot make fake tensors."""
    return {name: torch.empty(values.shape) for name, values in safetensors.numpy.load_file(file).items()}


def small() -> Iterator[dict[str, Any]]:
    """One step of each kind of training. Three frames and two residual blocks use every operation.

    float32 runs the same code as bfloat16, but without autocast. So it is tried only once for each architecture.
    """
    all_params, seen = load(PARAMS), []
    short = {
        "window_frames": 3,
        "sequence_frames": 3,
        "double_every": None,
        "steps": 1,
        "batch_size": 1,
        "earlier_phases": [],
    }
    for name in [name for name in all_params.catalog() if name not in (*all_params.datasets(), *gpu_networks.PAPER)]:
        entry = all_params.example(name)
        entry = entry.model_copy(update={"clips": entry.clips.model_copy(update=SMALL)})
        kind = kind_of(entry)
        if (entry.train, kind) not in seen:
            is_new = all(train.generator.architecture != entry.train.generator.architecture for train, _ in seen)
            seen.append((entry.train, kind))
            for precision in ("float32", "bfloat16") if is_new else ("bfloat16",):
                generator = entry.train.generator.model_copy(update={"blocks": 2, "fine_blocks": 1})
                p = entry.train.model_copy(update={**short, "precision": precision, "generator": generator})
                with AS_OLDEST_TORCH:
                    yield {"what": f"{name}, {precision}", **on_fake_gpu(partial(gpu_networks.take_step, entry, p))}
    rare = {
        "precision": "float16",
        "optimizer": "muon",
        "ema_decay": 0.9,
        "appearance": Appearance(width=4, downsamplings=1),
    }
    entry = all_params.entry("smoke")
    p = entry.train.model_copy(update=short | rare)
    yield {"what": "float16, Muon, average, encoder", **on_fake_gpu(partial(gpu_networks.take_step, entry, p))}


def large(name: str = "", *chosen: str) -> Iterator[dict[str, Any]]:
    """What `vid2vid new --like NAME --gpus 8` writes, with the paper's backends."""
    for entry_name in [name] if name else gpu_networks.PAPER:
        yield from whole_run(entry_name, entry_for_eight_gpus(entry_name), chosen)


def entry_for_eight_gpus(name: str) -> params.Entry:
    all_params, settings = load(PARAMS), yaml_file.read(CATALOG)["catalog"][name]
    with redirect_stdout(sys.stderr):
        machine.fit_training(settings, all_params.example(name), gpu_training.PROCESSES)
    machine.use_half_precision(settings, all_params.example(name), "bfloat16")
    return all_params.with_dataset(name, settings).entry(name)


def recipe(task: str = "", *options: str) -> Iterator[dict[str, Any]]:
    """What `vid2vid new --gpus 8` writes for a task at 1920x1080, or for a `street` at 2048x1024.

    `--low` stands for `--resolution low`, which has no refiner.
    """
    if not task:
        for one in (one for one in TASKS.values() if one.takes("footage")):
            for flags in ([], ["--low"], *[["--reference"]] * one.takes("reference")):
                yield from recipe(one.name, *flags)
        return
    flags = [option for option in options if option.startswith("--")]
    resolution = "low" if "--low" in flags else "1080p"
    choices = Choices(gpus=gpu_training.PROCESSES, resolution=resolution, reference="--reference" in flags)
    entry = new_entry(TASKS[task], choices)
    entry = entry.model_copy(update={"tables": entry.tables.model_copy(update={"methods": ["vid2vid"]})})
    yield from whole_run(" ".join([task, *flags]), entry, options[len(flags) :])


def whole_run(title: str, entry: params.Entry, chosen: Sequence[str]) -> Iterator[dict[str, Any]]:
    """Measures the chosen parts and phases, or all."""

    def is_chosen(part: str) -> bool:
        return not chosen or not {part, part.split()[0], part.split()[-1]}.isdisjoint(chosen)

    for part, work in gpu_networks.parts(entry):
        if is_chosen(part):
            yield {"what": f"{title}: {part}", **on_fake_gpu(work)}
    kind = kind_of(entry)
    for part, p, options in gpu_networks.trainings(entry):
        numbers = range(len(p.phases()))
        phases = [n for n in numbers if is_chosen(part) or {f"{part}:{n}", f"{part}:{n - len(numbers)}"} & {*chosen}]
        if phases:
            with fake_gpu() as gpu:
                results = gpu_training.simulate(gpu, entry, kind, p, phases, **options)
            yield from ({"what": f"{title}: {part} {n}", **result} for n, result in zip(phases, results, strict=True))
    for choice in (choice for choice in chosen if choice.startswith("probe:")):
        with fake_gpu() as gpu, gpu_training.probe(entry, kind) as measure:
            measure(
                entry.train.model_copy(update={"checkpointing": False}),
                int(choice.removeprefix("probe:")),
                float("inf"),
            )
        yield {"what": f"{title}: {choice.replace(':', ' ')}", **gpu.measurements()}


if __name__ == "__main__":
    with_values = stages, command, resumed, custom, readers, mistakes
    tuned = replayed, checked, spoiled, rows, frames, recompiled, compiled
    checks = {check.__name__: check for check in (*with_values, *tuned, limits, small, large, recipe)}
    for name, *arguments in map(str.split, " ".join(sys.argv[1:]).split(" + ")):
        for line in checks[name](*arguments):
            print(json.dumps(line), flush=True)
        print()
