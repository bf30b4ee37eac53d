"""Tests whether a training fits into memory, by steps with blank frames, which cost as much as real ones."""

import gc
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from itertools import accumulate, pairwise
from math import ceil
from typing import Any

import pandas as pd
import torch

from models.frame_generator import FrameGenerator
from models.reference_generator import GUIDANCE_CHANNELS
from models.video_generator import VideoGenerator
from pipeline import params
from pipeline.errors import InputError, exceeds_cuda_index, is_out_of_memory, with_unit
from pipeline.inference.references import GUIDANCE
from pipeline.params.phases import RefinerPhase
from pipeline.preprocessing.conditions.maps import MapKind
from pipeline.preprocessing.conditions.tensors import maps_as_tensors
from pipeline.runtime import gpu_checks
from pipeline.runtime.progress import slow_work, track
from pipeline.runtime.user_code import OwnCodeFailed
from pipeline.training import setup
from pipeline.training.batch import Batch, CarriedState, StepInput, carry_over
from pipeline.training.devices import Devices
from pipeline.training.diagnostics import MEASURE_EVERY
from pipeline.training.monitor import preview
from pipeline.training.refiner_windows import coarse_size
from pipeline.training.schedule import Schedule, TrainingStep
from pipeline.training.windows import Window, frame_groups, window_size

TakeSteps = Callable[[params.Train, int], object]
"""Takes late steps with these settings, of the phase with this number."""


def late_step(schedule: Schedule, phase: int) -> TrainingStep:
    """Returns the last step of the phase's last whole sequence. `phase` counts from 0."""
    first = schedule.ends[phase - 1] + 1 if phase else 1
    for number in reversed(range(first, schedule.ends[phase] + 1)):
        step = schedule[number]
        if step.first_frame + step.phase.window_frames == step.sequence_frames:
            return step
    return schedule[schedule.ends[phase]]


def blank_window(
    step: TrainingStep, p: params.Train, kind: MapKind, size: tuple[int, int], *, past: int, sequences: int
) -> Window:
    """Returns a window like those of `Windows`, in which all is 0.

    `size`: width and height. `past`: number of past frames that the generator sees.
    If only some sequences start from nothing, this is one of the others, which need more memory.
    """
    frames, (width, height) = step.phase.window_frames, size
    strides = p.group_strides if step.phase.discriminators else []
    needed = max(past, min(step.first_frame, 2 * max(strides, default=0)))
    before = min(needed, step.first_frame) if p.start_from_nothing == 1 else needed

    def blank(*shape: int, dtype: torch.dtype = torch.uint8) -> torch.Tensor:
        return torch.zeros(sequences, *shape, dtype=dtype)

    window = {
        "before": blank(before, height, width, 3),
        "real": blank(frames, height, width, 3),
        "faces": blank(frames, 2, dtype=torch.int16),
        "optical_flow": blank(frames, height, width, 2, dtype=torch.float16),
        "confidence": blank(frames, height, width),
    }
    for name, blank_map in maps_as_tensors(kind.blank(height, width)).items():
        window[name] = blank(past + frames, *blank_map.shape, dtype=blank_map.dtype)
    if p.encoder:
        window |= {
            "seen": blank(past + frames, height, width, 3),
            "appearance_id": blank(past + frames, height, width, dtype=torch.int32),
        }
    if p.generator.kind.takes_reference:
        window[GUIDANCE] = blank(frames, height, width, GUIDANCE_CHANNELS)
    for stride in strides:
        if groups := frame_groups(step, stride):
            window[f"group_flow/{stride}"] = blank(len(groups), 2, height, width, 2, dtype=torch.float16)
    return window


def repeated_step(
    p: params.Train,
    kind: MapKind,
    size: tuple[int, int],
    device: str | torch.device,
    *,
    phase: int = -1,
    max_frames: int = 1000,
    processes: int = 1,
    network: type[FrameGenerator] = VideoGenerator,
    image: params.ImageGenerator | None = None,
    with_diagnostics: bool = False,
) -> Callable[[], None]:
    """Returns a function that takes a late step of this phase with new networks, and waits for it.

    `size`: width and height of the clips. `max_frames` limits the length of sequences. `processes` share a batch.
    `image`: train pix2pixHD with this generator, in place of `network`.
    `with_diagnostics`: it is a step with the test losses, the AUCs and a preview.
    The first call also takes the first step of the sequence, for the frames before and the state of the optimizers.
    Only the second call is sure to have all of that state: a frame without a past does not train the optical flow.
    """
    devices, schedule = Devices(device, alone=True), Schedule(p.phases(), max_frames)
    late = late_step(schedule, phase % len(p.phases()))
    first, crops = schedule[late.sequence_start], 1
    if p.refiner and isinstance(late.phase, RefinerPhase):
        size, crops = (p.refiner.crop, p.refiner.crop), p.refiner.crops
        p = p.refiner_settings()
        trainer = setup.refiner_trainer(p, kind, devices)
    else:
        if p.refiner and p.refiner.coarse_side:
            size = coarse_size(size, p.refiner.coarse_side)
        trainer = setup.generator_trainer(p, kind, devices, image=image, network=network, size=size)
    carried = list[CarriedState]()

    def blank_input(step: TrainingStep, earlier: CarriedState | None, batch_size: int = 0) -> StepInput:
        sequences = crops * (batch_size or ceil(step.phase.batch_size / processes))
        window = blank_window(step, p, kind, size, past=trainer.generator.past_frames, sequences=sequences)
        if isinstance(step.phase, RefinerPhase):
            window["base"] = window["real"]
        batch = Batch.from_window(window, step, kind, devices.device, p)
        if p.accumulate > 1:  # a later batch needs more memory, because the gradients of the first are kept
            batch = replace(batch, accumulated=[partial(replace, batch)])
        return StepInput(step, batch, earlier)

    def carried_from_first_step() -> list[CarriedState]:
        fake, _ = trainer.step(blank_input(first, None), p, devices)
        if not fake:
            return []
        state = carry_over(fake, None, p.group_strides)
        missing = min(2 * max(p.group_strides, default=0), late.first_frame) - state.frames.shape[1]
        return [replace(state, frames=torch.cat([state.frames, *[state.frames[:, :1]] * missing], dim=1))]

    def take_late() -> None:
        if late.first_frame and not carried:
            carried.extend(carried_from_first_step())
        step_input = blank_input(_when_due(late) if with_diagnostics else late, carried[0] if carried else None)
        fake, _ = trainer.step(step_input, p, devices)
        if with_diagnostics:  # as in the loop, the step's batch and frames still take memory
            trainer.test_loss(blank_input(first, None, batch_size=1), p)
            if late.phase.discriminators and trainer.discriminators:
                trainer.aucs(blank_input(first, None), p)
            preview(step_input.batch, fake or trainer.sample(step_input, p), kind, warping=p.generator.warps)
        if devices.device.type == "cuda":
            torch.cuda.synchronize()

    return take_late


def _when_due(step: TrainingStep) -> TrainingStep:
    """Returns the same step with a number at which the diagnostics are due."""
    shift = -step.number % MEASURE_EVERY
    return replace(step, number=step.number + shift, sequence_start=step.sequence_start + shift)


def require_memory(
    p: params.Train, clips: pd.DataFrame, kind: MapKind, devices: Devices, network: type[FrameGenerator], done: int = 0
) -> None:
    """Raises InputError if the GPU has too little memory for the steps after the first `done`."""
    shared: dict[str, Any] = {
        "max_frames": int(clips["num_frames"].median()),
        "processes": devices.world_size,
        "network": network,
        "with_diagnostics": True,
    }

    def take_steps(p: params.Train, phase: int) -> None:
        take = repeated_step(p, kind, window_size(p, clips), devices.device, phase=phase, **shared)
        take()
        take()  # with the state that the first step gave to the optimizers

    refuse_too_large(p, take_steps, devices, done)


def refuse_too_large(p: params.Train, take_steps: TakeSteps, devices: Devices, done: int = 0) -> None:
    """Raises InputError if a remaining phase runs out of memory. The message names settings that fit, if any do."""
    too_large = _first_too_large(p, take_steps, devices, done)
    if too_large is None:
        return
    problem = f"phase {too_large + 1} of {len(p.phases())} needs more memory than the GPU has"
    cost = f". That discards the {with_unit(done, 'saved step')}: more or larger GPUs keep them" if done else ""
    changes: dict[str, Any] = {}
    can_checkpoint = p.generator.norm != "batch"
    precision = gpu_checks.half_precision() if devices.device.type == "cuda" else "bfloat16"
    for name, value in (
        ("checkpointing", can_checkpoint),
        ("precision", precision),
        ("batch_size", devices.world_size),
    ):
        if _change_settings(p, {name: value}) == p:
            continue
        changes[name] = value
        if _first_too_large(_change_settings(p, changes), take_steps, devices, done) is None:
            settings = ", ".join(f"train.{name} {str(value).lower()}" for name, value in changes.items())
            everywhere = " (also in train.earlier_phases)" if "batch_size" in changes and p.earlier_phases else ""
            keeps_steps = changes.keys() <= p.not_in_key
            raise InputError(f"{problem}; it fits with {settings}{everywhere}{'' if keeps_steps else cost}")
    frames = "train.refiner.crop, crops or coarse_side" if p.refiner else "clips"
    raise InputError(f"{problem}: try smaller {frames}, or a smaller train.window_frames")


def _first_too_large(p: params.Train, take_steps: TakeSteps, devices: Devices, done: int) -> int | None:
    """Returns the number of the first remaining phase that does not fit on all devices, or None."""
    bounds = pairwise(accumulate((phase.steps for phase in p.phases()), initial=0))
    remaining = [number for number, (before, end) in enumerate(bounds) if max(before, done) < min(end, p.last_step)]
    for phase in track(remaining, "probing the GPU memory of each phase" if devices.is_main else "", len(remaining)):
        if devices.any(not _fits(p, phase, take_steps)):
            return phase
    return None


def _change_settings(p: params.Train, changes: dict[str, Any]) -> params.Train:
    """Changes the settings of all phases."""
    phase_changes = {name: value for name, value in changes.items() if name in params.PhaseSettings.model_fields}
    return p.with_phases(lambda _: phase_changes).model_copy(update=changes)


@slow_work()  # cuDNN tries its algorithms for each new shape
def _fits(p: params.Train, phase: int, take_steps: TakeSteps) -> bool:
    try:
        take_steps(p, phase)
    except OwnCodeFailed as error:
        raise InputError(
            f"{error} (in the memory probe, whose frames and maps are blank: the code must accept them)"
        ) from None
    except Exception as error:
        if not (is_out_of_memory(error) or exceeds_cuda_index(error)):
            raise
        return False
    finally:
        gc.collect()  # some networks refer to themselves
        torch.cuda.empty_cache()  # does nothing without a GPU
    return True
