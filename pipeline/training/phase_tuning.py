"""Tunes each phase of a training on a GPU when it begins: see runtime/tuning.py."""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from itertools import groupby
from typing import Any

import torch

from pipeline import params
from pipeline.runtime import log, tuning
from pipeline.runtime.tuning import Check, Tuning
from pipeline.training.batch import Batch
from pipeline.training.blank_steps import LateSteps
from pipeline.training.checked_steps import take_steps
from pipeline.training.parts import Training
from pipeline.training.schedule import TrainingStep
from pipeline.training.windows import window_size


@dataclass(frozen=True)
class PhaseTuner:
    training: Training
    title: str
    networks: dict[str, Any]
    """The arguments of LateSteps that choose the network."""
    memory_shares: Mapping[int, float]
    """By phase: see MemoryProbe.shares."""
    failed_phases: Collection[int]
    """Those that are not tuned again."""

    def batches(self, numbers: Iterable[int], is_stopping: Callable[[], bool]) -> Iterator[tuple[TrainingStep, Batch]]:
        """Yields what `Training.batches` does, and tunes the trainer of each phase before its first batch."""
        for phase, group in groupby(numbers, self.training.schedule.phase_of):
            own_numbers = list(group)
            trainer = self.training.part_of(own_numbers[0]).trainer
            plain = trainer.tuning
            if trainer.generator.is_replayable and phase not in self.failed_phases:
                is_alone = self.training.devices.world_size == 1  # one of several processes cannot repeat a step
                trainer.tune(self._choose(phase, own_numbers, plain, is_stopping), fallback=plain if is_alone else None)
            yield from self.training.batches(own_numbers)
            trainer.tune(plain)

    def _choose(self, phase: int, numbers: list[int], plain: Tuning, is_stopping: Callable[[], bool]) -> Tuning:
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
        memory = self.memory_shares.get(phase, 0) * torch.cuda.get_device_properties(devices.device).total_memory
        choice = tuning.choose(check, f"{name}, tuning" if devices.is_main else "", lambda: memory, is_stopping)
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
