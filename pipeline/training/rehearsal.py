"""A training in a trial: a few steps of each phase through the real loop, and a checkpoint that is saved and loaded."""

import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from itertools import accumulate
from math import ceil
from pathlib import Path
from typing import Any

import torch

from pipeline import params, paths
from pipeline.params.phases import MEASURE_EVERY, RefinerPhase
from pipeline.runtime.costs import Cost, cost_since, logging_part
from pipeline.runtime.progress import track
from pipeline.training.batch import Batch
from pipeline.training.parts import Training
from pipeline.training.refiner_windows import RefinerWindows
from pipeline.training.schedule import Schedule, TrainingStep, decay_starts
from pipeline.training.timing import Stopwatch
from pipeline.training.training_state import TrainingState

SHORTEST_TIMING = 1.5
"""In seconds. Steps that take less together are timed again, with more of them."""
NEVER = 1_000_000_000


def trial_settings(p: params.Train, clip_frames: int) -> params.Train:
    """Returns settings with which a few chosen steps stand for each phase.

    A phase has its longest sequences from the start. It is long enough for one of them to end at a multiple of
    MEASURE_EVERY. At such a step, all is due that a training does only now and then.
    """
    schedule = Schedule(p.model_copy(update={"refiner": None}).phases(), clip_frames)
    longest = [schedule[end].sequence_frames for end in schedule.ends]
    for_all = {"steps": MEASURE_EVERY * (clip_frames + 1), "double_every": None}
    earlier = [
        phase.model_copy(update={**for_all, "sequence_frames": frames})
        for phase, frames in zip(p.earlier_phases, longest, strict=False)
    ]
    changes: dict[str, Any] = {
        **for_all,
        "sequence_frames": longest[-1],
        "earlier_phases": earlier,
        "step_share": 1.0,
        "stop_at": None,
        "discriminators_ahead": 0 if p.discriminators_ahead == 0 else 1,
        "save_every": NEVER,
        "preview_every": MEASURE_EVERY,
        "validation": p.validation.model_copy(
            update={"every": MEASURE_EVERY if p.validation.every else p.validation.every}
        ),
        "checkpoints": p.checkpoints.model_copy(update={"every": MEASURE_EVERY}),
    }
    if p.refiner:
        lengths = {name: for_all["steps"] for name in ("single_frame_steps", "steps") if getattr(p.refiner, name)}
        changes["refiner"] = p.refiner.model_copy(update=lengths)
    return p.model_copy(update=changes)


def chosen_steps(schedule: Schedule, first: int, strides: list[int]) -> list[int]:
    """Returns the number of a phase's first step, those that lead to its most demanding one, and that one.

    It ends a sequence, so the video discriminators of these `strides` also get frames of earlier steps.
    """
    step = schedule[first]
    windows = step.sequence_frames // step.phase.window_frames
    carried_frames = 2 * max(strides, default=0)
    leading = max(1, min(windows - 1, ceil(carried_frames / step.phase.window_frames)))
    return [*range(first, first + leading), first - 1 + MEASURE_EVERY * windows]


@dataclass(frozen=True)
class Rehearsal:
    """Measures the time, memory and disk that a training will need, by taking a few of its steps."""

    take_steps: Callable[[Iterable[tuple[TrainingStep, Batch]]], None]
    """The loop of the training."""
    training: Training
    """With the `trial_settings`."""
    state: TrainingState
    p: params.Train
    """The settings of the real training."""
    stage: str
    periodic_work: dict[str, Stopwatch]
    """The loop writes to it: see `Monitor.periodic_work`."""

    def run(self, log: Path) -> None:
        """Adds each phase and the checkpoint to the log. All processes of a training must call this."""
        is_main, phases = self.state.devices.is_main, self.p.phases()
        own_log = log if is_main else None
        section = "train_image_generator" if self.stage == "train_image_generator" else "train"
        for number, phase in enumerate(track(phases, f"{self.stage}, phases" if is_main else "", len(phases))):
            settings = f"{section}.earlier_phases[{number}]" if number < len(self.p.earlier_phases) else section
            if isinstance(phase, RefinerPhase):
                settings = f"{section}.refiner"
                self._generate_base_frames(own_log, settings)
            with logging_part(own_log, f"phase {number + 1}", settings) as measurement:
                self.periodic_work.clear()
                measurement.cost, measurement.unit = self._cost_of_step(number), "step"
                before = sum(earlier.steps for earlier in phases[:number])
                steps = min(phase.steps, max(0, self.p.last_step - before))
                measurement.total_seconds = steps * (measurement.cost.seconds + self._periodic_seconds_per_step())
                measurement.disk = self._bytes_of_previews(steps) if is_main else 0
        with logging_part(own_log, "checkpoints", section) as measurement:
            start = time.perf_counter()
            self.state.save()
            measurement.cost, measurement.unit = cost_since(start), "save"
            self.state.devices.wait()
            self.state.resume()
            self._time_steps([self.state.step + 1])
            measurement.total_seconds = (self.p.last_step // self.p.save_every + len(phases)) * measurement.cost.seconds
            kept_steps = {*accumulate(phase.steps for phase in phases), *decay_starts(phases)} - {0}
            states = len(kept_steps) if self.state.cache else 1
            measurement.disk = states * paths.training_state(self.state.work).stat().st_size

    def _periodic_seconds_per_step(self) -> float:
        p = self.p
        intervals = {"tests": MEASURE_EVERY, "preview": p.preview_every, "checkpoint": p.checkpoints.every}
        intervals["validation"] = p.validation.every or NEVER
        return sum(watch.seconds() / intervals[work] for work, watch in self.periodic_work.items())

    def _generate_base_frames(self, log: Path | None, settings: str) -> None:
        """Measures the time for a clip, if the refiner needs base frames that are still missing."""
        windows = self.training.parts[-1].windows
        if isinstance(windows, RefinerWindows) and windows.base_frames and (clips := windows.base_frames.own_clips):
            with logging_part(log, "base frames", settings) as measurement:
                start = time.perf_counter()
                windows.base_frames.generate_own()
                cost = cost_since(start)
                measurement.cost, measurement.unit = replace(cost, seconds=cost.seconds / len(clips)), "clip"

    def take_chosen_steps(self, phase: int) -> list[int]:
        """Takes the steps that stand for the phase, and returns their numbers. At the last one, everything is due."""
        first = [0, *self.training.schedule.ends][phase] + 1
        windows = self.training.part_of(first).windows
        chosen = chosen_steps(windows.schedule, first, windows.p.group_strides)
        self._time_steps(chosen)
        return chosen

    def _cost_of_step(self, phase: int) -> Cost:
        """Takes the chosen steps of the phase. Then times others, because the first of each shape are slower."""
        devices, chosen = self.state.devices, self.take_chosen_steps(phase)
        if devices.device.type == "cuda":  # for each new shape, cuDNN's autotuning takes all memory that is free
            torch.cuda.reset_peak_memory_stats()
            self._time_steps(chosen)
        for count in (min(len(chosen), MEASURE_EVERY - 1), MEASURE_EVERY - 1):
            cost = self._time_steps(range(chosen[0], chosen[0] + count))
            if devices.any(cost.seconds > SHORTEST_TIMING):
                break
        return replace(cost, seconds=cost.seconds / count)

    def _time_steps(self, numbers: Iterable[int]) -> Cost:
        """Takes these steps. The time counts from the first batch, because a GPU does not wait for later ones."""
        arrivals = []

        def record_arrival(batch: tuple[TrainingStep, Batch]) -> tuple[TrainingStep, Batch]:
            arrivals.append(time.perf_counter())
            return batch

        self.take_steps(map(record_arrival, self.training.batches(numbers)))
        if self.state.devices.device.type == "cuda":
            torch.cuda.synchronize()
        return cost_since(arrivals[0])

    def _bytes_of_previews(self, steps: int) -> float:
        """Estimates the disk space of the previews. Each is in the result, and beside the curves for TensorBoard."""
        newest = max(paths.previews(self.state.work).glob("*.png"))
        return 2 * newest.stat().st_size * steps / self.p.preview_every
