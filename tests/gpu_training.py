"""Runs the stage `train` on FakeGpu as the first of eight processes: the real loop, with blank windows.

It takes the steps of a trial, so whatever is added to the loop runs here, too.
"""

from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from types import SimpleNamespace
from typing import Any
from unittest import mock

import pandas as pd
import torch

from pipeline import params
from pipeline.context import TrainingContext
from pipeline.maps.conditions.maps import MapKind
from pipeline.params.phases import MEASURE_EVERY
from pipeline.training import blank_steps, monitor, networks, train
from pipeline.training.devices import Devices
from pipeline.training.memory_probe import MeasureShare, measure_on_gpu
from pipeline.training.parts import TrainingData
from pipeline.training.refiner_windows import BaseFrames, CoarseWindows, RefinerWindows, coarse_size
from pipeline.training.rehearsal import Rehearsal, trial_settings
from pipeline.training.trainer import Trainer
from pipeline.training.training_state import TrainingState
from pipeline.training.validation import Validation
from pipeline.training.windows import Window, Windows, window_size
from tests.fake_gpu import FakeGpu

PROCESSES = 8
PERIODIC_WORK = {
    "test loss": (Trainer, "test_loss"),
    "AUCs": (Trainer, "aucs"),
    "preview": (monitor.Monitor, "preview"),
    "validation": (Validation, "run"),
    "save": (TrainingState, "save"),
}
"""Each result lists which of these have run."""


def simulate(
    gpu: FakeGpu, entry: params.Entry, kind: MapKind, p: params.Train, phases: list[int], **options: Any
) -> list[dict[str, Any]]:
    """Returns the measurements of each of these phases. `options` are for `train.run`.

    `checkpointing: auto` counts as true, as on the smallest GPU that fits.
    """
    p = p.model_copy(update={"initial_weights": None, "checkpointing": bool(p.checkpointing)})
    results, ran, waits = [], set[str](), Counter[str]()

    settings = partial(_with_everything_due, validates="network" not in options)  # the tables never validate

    def rehearse(rehearsal: Rehearsal, _log: Path) -> None:
        for phase in phases:
            gpu.peak = gpu.used
            rehearsal.take_chosen_steps(phase)
            results.append(gpu.measurements() | {"waits": dict(waits), "ran": sorted(ran)})
            for collected in (ran, waits, gpu.problems):
                collected.clear()

    take = FakeGpu.counting_uploads(Trainer.step)

    def step(*arguments: Any) -> Any:
        """Only a step must not wait for the GPU."""
        gpu.waits.clear()
        result = take(*arguments)
        waits.update(gpu.waits)
        return result

    with TemporaryDirectory() as folder, _as_first_of_eight(), _without_files(entry, kind), ExitStack() as patches:
        patches.enter_context(mock.patch.object(train, "trial_settings", settings))
        patches.enter_context(mock.patch.object(Rehearsal, "run", rehearse))
        patches.enter_context(mock.patch.object(Trainer, "step", step))
        for name, (owner, method) in PERIODIC_WORK.items():
            patches.enter_context(mock.patch.object(owner, method, _noting(getattr(owner, method), ran, name)))
        out = Path(folder)
        context = TrainingContext(out, device="cuda", work=out / "work", watch=out / "watch", trial=out / "log")
        train.run(out, None, out, out, p, context, **options)
    return results


@contextmanager
def probe(entry: params.Entry, kind: MapKind, **options: Any) -> Iterator[MeasureShare]:
    """Yields the measurement of the memory probe, on a card of 1 GB: so its shares are gigabytes."""
    card = mock.patch("torch.cuda.get_device_properties", return_value=SimpleNamespace(total_memory=1e9))
    with _as_first_of_eight(), _without_files(entry, kind), card:
        yield measure_on_gpu(TrainingData.read().training, kind, Devices("cuda"), **options)


def _noting(method: Callable[..., Any], ran: set[str], name: str) -> Callable[..., Any]:
    def noted(*arguments: Any) -> Any:
        ran.add(name)
        return method(*arguments)

    return noted


def _with_everything_due(p: params.Train, clip_frames: int, *, validates: bool) -> params.Train:
    """Adds what a trial leaves out: a save within each phase, and a validation that the entry does not ask for."""
    validation = p.validation.model_copy(update={"every": 1 if validates else None, "frames": 2 * p.window_frames})
    trial = trial_settings(p.model_copy(update={"validation": validation}), clip_frames)
    return trial.model_copy(update={"save_every": MEASURE_EVERY})


@contextmanager
def _as_first_of_eight() -> Iterator[None]:
    """The other processes send the same values as this one."""
    gpu = torch.device("cuda:0")

    def on_gpu(tensor: torch.Tensor, *_operation: Any, group: object = None, **_: Any) -> Any:
        assert tensor.is_cpu == bool(group), "NCCL needs tensors on the GPU, and our group of Gloo on the CPU"
        return SimpleNamespace(wait=lambda: None)

    accelerator = SimpleNamespace(
        device=gpu,
        reduce=lambda tensor, reduction: on_gpu(tensor) and tensor.clone(),
        gather=lambda tensor: on_gpu(tensor) and torch.cat([tensor] * PROCESSES),
        wait_for_everyone=lambda: None,
    )
    ranks = {"RANK": "0", "WORLD_SIZE": str(PROCESSES), "LOCAL_WORLD_SIZE": str(PROCESSES)}
    with (
        mock.patch.dict("os.environ", ranks),
        mock.patch("accelerate.Accelerator", return_value=accelerator),
        mock.patch("pipeline.training.devices.distributed", mock.Mock(all_reduce=on_gpu, broadcast=on_gpu)),
        mock.patch.object(Devices, "max", lambda _, value: value),  # each value of a fake tensor is 1
        mock.patch("torch.cuda.is_initialized", return_value=False),
    ):
        yield


@contextmanager
def _without_files(entry: params.Entry, kind: MapKind) -> Iterator[None]:
    """Replaces all reading, and the writing of tensors."""
    with (
        without_data(entry, kind, blank_window),
        mock.patch("torch.cuda.device"),
        # A Mock would keep its arguments on the GPU.
        mock.patch("pipeline.training.training_state.save_state", lambda *_: None),
        mock.patch("pipeline.inference.generator.save_file", lambda *_: None),
        mock.patch.multiple(networks, path_of=str, load_weights=lambda *_, **__: None),
    ):
        yield


@contextmanager
def without_data(entry: params.Entry, kind: MapKind, window: Callable[[Windows, int], Window]) -> Iterator[None]:
    """Gives a training the windows of this function."""
    size = {"width": entry.clips.width, "height": entry.clips.height}
    clips = pd.DataFrame([{"clip": "blank", "start": 0, "num_frames": entry.clips.frames, **size}])
    maps = SimpleNamespace(for_clip=lambda _: SimpleNamespace(kind=kind))
    data = TrainingData(Path(), maps, Path(), Path(), clips, clips, clips)
    with (
        mock.patch.object(TrainingData, "read", return_value=data),
        mock.patch.object(Windows, "__getitem__", window),
        mock.patch.object(BaseFrames, "generate_own"),
        mock.patch("pipeline.training.batch.map_in_threads", lambda read, numbers, *_: map(read, numbers)),
    ):
        yield


def blank_window(windows: Windows, number: int) -> Window:
    step, p = windows.schedule[number], windows.p
    size, sequences = window_size(p, windows.index), len(windows.own_share([0] * step.phase.batch_size * p.accumulate))
    if isinstance(windows, RefinerWindows):
        size, sequences = (p.refiner.crop, p.refiner.crop), sequences * p.refiner.crops
    elif isinstance(windows, CoarseWindows):
        size = coarse_size(size, p.refiner.coarse_side)
    window = blank_steps.blank_window(step, p, windows.kind, size, past=windows.past_frames, sequences=sequences)
    return window | {"base": window["real"]} if isinstance(windows, RefinerWindows) else window
