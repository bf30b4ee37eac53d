"""Takes training steps with blank frames, which cost as much time and memory as real ones."""

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from math import ceil

import torch

from models.frame_generator import FrameGenerator
from models.reference_generator import GUIDANCE_CHANNELS
from models.video_generator import VideoGenerator
from pipeline import params
from pipeline.inference.references import GUIDANCE
from pipeline.params.phases import RefinerPhase
from pipeline.preprocessing.conditions.maps import MapKind
from pipeline.preprocessing.conditions.tensors import maps_as_tensors
from pipeline.training import setup
from pipeline.training.batch import Batch, CarriedState, StepInput, carry_over
from pipeline.training.devices import Devices
from pipeline.training.diagnostics import MEASURE_EVERY
from pipeline.training.monitor import preview
from pipeline.training.refiner_windows import coarse_size
from pipeline.training.schedule import Schedule, TrainingStep
from pipeline.training.windows import Window, frame_groups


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
        step_input = blank_input(
            _with_diagnostics_due(late) if with_diagnostics else late, carried[0] if carried else None
        )
        fake, _ = trainer.step(step_input, p, devices)
        if with_diagnostics:  # as in the loop, the step's batch and frames still take memory
            trainer.test_loss(blank_input(first, None, batch_size=1), p)
            if late.phase.discriminators and trainer.discriminators:
                trainer.aucs(blank_input(first, None), p)
            preview(step_input.batch, fake or trainer.sample(step_input, p), kind, warping=p.generator.warps)
        if devices.device.type == "cuda":
            torch.cuda.synchronize()

    return take_late


def _with_diagnostics_due(step: TrainingStep) -> TrainingStep:
    """Returns the same step with a number at which the diagnostics are due."""
    shift = -step.number % MEASURE_EVERY
    return replace(step, number=step.number + shift, sequence_start=step.sequence_start + shift)
