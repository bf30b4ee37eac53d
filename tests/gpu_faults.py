"""Plants faults in the CUDA graphs of CpuAsGpu: see `gpu_path.checked` and `gpu_path.spoiled`."""

from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from itertools import count
from typing import Any
from unittest import mock

import torch

from pipeline.runtime import cuda_graphs, tuning
from pipeline.runtime.cuda_graphs import Graphs
from pipeline.runtime.tuning import PLAIN, Check, Tuning
from pipeline.training import checked_steps, trainer
from pipeline.training.trainer import Trainer
from tests import fake_graphs, gpu_replay
from tests.support.training_runs import short_perceptual_network

NETWORKS = {"generator": 1, "refiner": -1}
"""Their phases with sequences, in cityscapes-fast."""
REPLAYED = Tuning(replayed=True)
SEEDS = 10
ROUNDING = torch.finfo(torch.bfloat16).eps


def _stale(choose: Callable[[Any], Any]) -> AbstractContextManager[Any]:
    """After its capture, a graph does not get the part of its inputs that `choose` returns."""
    capture = Graphs._capture

    def capture_and_forget(graphs: Graphs, function: Any, recording: Any) -> Any:
        stale = [*map(id, cuda_graphs._tensors(choose(recording.inputs)))]
        recording.tensors = [x.clone() if id(x) in stale else x for x in recording.tensors]
        return capture(graphs, function, recording)

    return mock.patch.object(Graphs, "_capture", capture_and_forget)


def frozen_rate() -> AbstractContextManager[Any]:
    scaled = trainer._scaled_rates
    return mock.patch.object(trainer, "_scaled_rates", lambda optimizer, scale, _on_gpu: scaled(optimizer, scale, {}))


def _skipped_update() -> AbstractContextManager[Any]:
    """Only the generator's optimizer is left out of the graphs."""
    update = Trainer._update_networks

    def update_others(own: Trainer, *arguments: Any) -> Any:
        is_captured = own.graphs and own.graphs.is_capturing
        with mock.patch.object(own.optimizers["generator"], "step") if is_captured else nullcontext():
            return update(own, *arguments)

    return mock.patch.object(Trainer, "_update_networks", update_others)


def _overwritten_output() -> AbstractContextManager[Any]:
    """A replay returns the graph's own memory."""
    run = Graphs.run

    def run_without_copy(graphs: Graphs, function: Any, inputs: Any, key: Any, **options: Any) -> Any:
        outputs = run(graphs, function, inputs, key, **options)
        return graphs._recordings[key, cuda_graphs._describe(inputs, [])].outputs or outputs

    return mock.patch.object(Graphs, "run", run_without_copy)


FAULTS = {
    "stale batch": lambda: _stale(lambda inputs: inputs[0]),
    "stale test batch": lambda: _stale(lambda inputs: () if inputs[2] else inputs[0]),
    "stale carried frames": lambda: _stale(lambda inputs: inputs[1]),
    "frozen rate": frozen_rate,
    "skipped update": _skipped_update,
    "overwritten output": _overwritten_output,
}


def _noisy_gradients(seed: int) -> AbstractContextManager[Any]:
    """Adds a rounding error of its tensor's size to each value, as atomic additions do. A graph records that, too."""
    update, random = Trainer._update_networks, torch.Generator().manual_seed(seed)

    def update_with_noise(own: Trainer, *arguments: Any) -> Any:
        with torch._C.DisableTorchFunction():
            gradients = [x.grad for name in own.optimizers for x in own._parameters(name) if x.grad is not None]
            for gradient in gradients:
                gradient.addcmul_(torch.randn(gradient.shape, generator=random), gradient.abs().mean(), value=ROUNDING)
        return update(own, *arguments)

    return mock.patch.object(Trainer, "_update_networks", update_with_noise)


def remarks_of_checks(network: str) -> dict[str, Any]:
    """Runs the check in bfloat16, with each fault and with each seed of noise. All share one plain run."""
    build, seeds = gpu_replay.late_steps("cityscapes-fast", NETWORKS[network], "bfloat16"), count()

    def take_steps(chosen: Tuning) -> tuning.WorkResult:
        with _noisy_gradients(next(seeds)):
            return checked_steps.take_steps(build, torch.device("cuda"), chosen, False)

    def remark(fault: Callable[[], Any]) -> str:
        with fault():
            results = {PLAIN: plain, REPLAYED: take_steps(REPLAYED)}
        *_, choice = Check(lambda chosen, _: results[chosen], 1000, PLAIN, REPLAYED).choices()
        return choice.remarks[-1]

    with (
        short_perceptual_network(),
        mock.patch.multiple(tuning, MIN_SPEEDUP=0, release_memory=lambda: None),
        mock.patch.object(checked_steps, "TIMED_STEPS", 1),
    ):
        plain = take_steps(PLAIN)
        faults = {name: remark(fault) for name, fault in FAULTS.items()}
        return {"what": network, "faults": faults, "correct": [remark(nullcontext) for _ in range(SEEDS)]}


def _failing(owner: Any, name: str, call: int) -> AbstractContextManager[Any]:
    """The method does its work, and then raises an error: once, in this call after the first capture has begun."""
    method, calls, captures = getattr(owner, name), count(1), fake_graphs.COUNTS["captures"]

    def work_and_fail(*arguments: Any) -> Any:
        result = method(*arguments)
        if fake_graphs.COUNTS["captures"] > captures and next(calls) == call:
            raise RuntimeError("CUDA error")
        return result

    return mock.patch.object(owner, name, work_and_fail)


FAILURES = {
    "before the capture": lambda: mock.patch.object(
        fake_graphs.Graph, "__enter__", side_effect=RuntimeError("CUDA error")
    ),
    "after the optimizers": lambda: _failing(Trainer, "_update_networks", 2),
    "in a replay": lambda: _failing(fake_graphs.Graph, "replay", 4),
}
