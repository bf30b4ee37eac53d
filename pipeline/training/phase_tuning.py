"""Tunes each phase of a training on a GPU when it begins: see runtime/tuning.py."""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from functools import partial
from itertools import groupby
from time import perf_counter
from typing import Any

import torch
from torch import Tensor

from models.frame_generator import AUTOCAST
from pipeline import params
from pipeline.runtime import log, tuning
from pipeline.runtime.tuning import Check, Tuning, WorkResult
from pipeline.training.batch import Batch
from pipeline.training.blank_steps import LateSteps
from pipeline.training.parts import Training
from pipeline.training.schedule import TrainingStep
from pipeline.training.windows import window_size

RATE_SCALES = (0.03, 0.003, 0.01)
"""Factors of the learning rates of the steps that are compared. Small steps amplify rounding errors less."""
COMPARED_VALUES = 2**16
"""Of each tensor of weights."""


@dataclass(frozen=True)
class PhaseTuner:
    training: Training
    title: str
    networks: dict[str, Any]
    """The arguments of LateSteps that choose the network."""
    is_stopping: Callable[[], bool]

    def batches(self, numbers: Iterable[int]) -> Iterator[tuple[TrainingStep, Batch]]:
        """Yields what `Training.batches` does, and tunes the trainer of each phase before its first batch."""
        for phase, group in groupby(numbers, self.training.schedule.phase_of):
            own_numbers = list(group)
            trainer = self.training.part_of(own_numbers[0]).trainer
            plain = trainer.tuning
            if trainer.generator.is_replayable:
                is_alone = self.training.devices.world_size == 1  # one of several processes cannot repeat a step
                trainer.tune(self._choose(phase, own_numbers, plain), fallback=plain if is_alone else None)
            yield from self.training.batches(own_numbers)
            trainer.tune(plain)

    def _choose(self, phase: int, numbers: list[int], plain: Tuning) -> Tuning:
        p, devices, windows = self.training.p, self.training.devices, self.training.part_of(numbers[0]).windows
        changes = {"checkpointing": self.training.settings_of(numbers[0]).checkpointing}
        settings = p.model_copy(update=changes | {"losses": {}, "custom_discriminator": None, "initial_weights": None})
        if not p.has_built_in_discriminators:
            settings = settings.with_phases(lambda _: {"discriminators": False})
        steps = partial(LateSteps, settings, windows.kind, window_size(p, windows.index), phase=phase)
        steps = partial(steps, max_frames=windows.median_frames, processes=devices.world_size, **self.networks)
        work, allowed = partial(take_steps, steps, devices.device), allowed_tuning(p, phase, devices.world_size)
        check = Check(work, len(numbers), plain, allowed, gpu=devices.device.index or 0)
        name = f"{self.title}: phase {phase + 1} of {len(p.phases())}"
        choice = tuning.choose(check, f"{name}, tuning" if devices.is_main else "", self.is_stopping)
        if choice.remarks:
            report = log.say if devices.is_main else log.note
            report(f"{name} runs with {choice.tuning}: {'; '.join(choice.remarks)}")
        # Compilation changes the order of the gradients, which must be the same in all processes.
        return plain if devices.any(choice.tuning == plain) else choice.tuning


def allowed_tuning(p: params.Train, phase: int, processes: int) -> Tuning:
    """A graph would freeze the random numbers of custom code. Several GPUs and float16 are untested with graphs."""
    runs_user_code = p.own_terms() or (p.custom_discriminator and p.phases()[phase].discriminators)
    can_replay = processes == 1 and p.precision != "float16" and not runs_user_code
    return Tuning(compiled=p.compile == "auto", replayed=can_replay)


def take_steps(
    build: Callable[[torch.device], LateSteps], device: torch.device, chosen: Tuning, is_perturbed: bool
) -> WorkResult:
    """Takes steps with different batches and learning rates. The results are the changes of each network's weights."""
    with device:  # a CPU takes seconds to draw the weights
        steps = build(device)
    trainer = steps.trainer
    networks = [list(network.parameters()) for network in (trainer.generator, trainer.discriminators)]
    windows = [steps.random_window(seed) for seed in range(len(RATE_SCALES))]
    steps.p = steps.p.model_copy(update={"learning_rate_scale": RATE_SCALES[-1]})
    if is_perturbed:
        tuning.perturb([weight for weights in networks for weight in weights], AUTOCAST[steps.p.precision])
    steps.begin_sequence(windows[0])
    trainer.tune(chosen)
    steps.take(windows[-1])  # it compiles, and cuDNN's autotuning takes all memory that is free
    tuning.free_memory()
    steps.take(windows[-1])  # it is captured
    before = [_sample(weights) for weights in networks if weights]
    start = perf_counter()
    for window, scale in zip(windows, RATE_SCALES, strict=True):
        steps.p = steps.p.model_copy(update={"learning_rate_scale": scale})
        steps.take(window)
    torch.cuda.synchronize(device)
    seconds = (perf_counter() - start) / len(windows)
    changes = [_sample(weights) - old for weights, old in zip(filter(None, networks), before, strict=True)]
    return WorkResult(changes, seconds, torch.cuda.max_memory_reserved())


def _sample(weights: list[Any]) -> Tensor:
    return torch.cat([weight.detach().flatten()[:COMPARED_VALUES] for weight in weights]).cpu()
