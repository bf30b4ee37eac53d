"""Takes training steps with blank or random frames, which cost as much time and memory as real ones."""

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from math import ceil
from typing import Any

import torch

from models.frame_generator import FrameGenerator
from models.reference_generator import GUIDANCE_CHANNELS
from models.video_generator import Generated, VideoGenerator
from pipeline import params
from pipeline.inference.references import GUIDANCE
from pipeline.maps.conditions.maps import MapKind
from pipeline.maps.conditions.tensors import maps_as_tensors
from pipeline.params.phases import MEASURE_EVERY, RefinerPhase
from pipeline.training import setup
from pipeline.training.batch import Batch, CarriedState, StepInput, carry_over
from pipeline.training.devices import Devices
from pipeline.training.excerpt import frame_groups
from pipeline.training.losses import Terms
from pipeline.training.monitor import preview
from pipeline.training.refiner_windows import coarse_size
from pipeline.training.schedule import Schedule, TrainingStep
from pipeline.training.windows import Window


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


class LateSteps:
    """New networks that take a late step of a phase again and again. Such steps need the most time and memory."""

    def __init__(
        self,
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
    ) -> None:
        """`size`: width and height of the clips. `max_frames` limits the length of sequences.

        `processes` share a batch. `image`: train pix2pixHD with this generator, in place of `network`.
        """
        self.devices, schedule = Devices(device, alone=True), Schedule(p.phases(), max_frames)
        self.late = late_step(schedule, phase % len(p.phases()))
        self.first, self._crops = schedule[self.late.sequence_start], 1
        if p.refiner and isinstance(self.late.phase, RefinerPhase):
            size, self._crops = (p.refiner.crop, p.refiner.crop), p.refiner.crops
            p = p.refiner_settings()
            self.trainer = setup.refiner_trainer(p, kind, self.devices)
        else:
            if p.refiner and p.refiner.coarse_side:
                size = coarse_size(size, p.refiner.coarse_side)
            self.trainer = setup.generator_trainer(p, kind, self.devices, image=image, network=network, size=size)
        self.p, self._kind, self._size = p, kind, size
        self._batch_size = ceil(self.late.phase.batch_size / processes)
        self._carried: CarriedState | None = None

    def blank_window(self, step: TrainingStep, batch_size: int = 0) -> Window:
        sequences, past = self._crops * (batch_size or self._batch_size), self.trainer.generator.past_frames
        window = blank_window(step, self.p, self._kind, self._size, past=past, sequences=sequences)
        return window | {"base": window["real"]} if isinstance(step.phase, RefinerPhase) else window

    def random_window(self, step: TrainingStep, seed: int, batch_size: int = 0) -> Window:
        """Returns a window of noise, as a reader would. Consecutive seeds have another brightness."""
        torch.manual_seed(seed)
        device, window = self.devices.device, self.blank_window(step, batch_size)
        limits = {one.name: one.channels for one in self._kind if one.encoding == "classes"}
        limits |= {"faces": min(self._size), "confidence": 256, "appearance_id": 16}
        for name, blank in window.items():
            noise = torch.rand(blank.shape, device=device) * limits.get(name, 256 // (1 + seed % 3))
            window[name] = (noise / 256 if blank.is_floating_point() else noise).to(blank.dtype).cpu()
        return {name: x.pin_memory() for name, x in window.items()} if device.type == "cuda" else window

    def step_input(self, window: Window, step: TrainingStep) -> StepInput:
        batch = Batch.from_window(window, step, self._kind, self.devices.device, self.p)
        if self.p.accumulate > 1:  # a later batch needs more memory, because the gradients of the first are kept
            batch = replace(batch, accumulated=[partial(replace, batch)])
        return StepInput(step, batch, None if step.starts_sequence else self._carried)

    def begin_sequence(self) -> None:
        """Takes the first step of the sequence once, with blank frames, for the frames before the late step."""
        if self.late.first_frame and not self._carried:
            step_input = self.step_input(self.blank_window(self.first), self.first)
            self.continue_from(self.trainer.step(step_input, self.p, self.devices)[0])

    def continue_from(self, fake: Generated | None) -> None:
        """Repeats the frames of a first step, as those before the late step."""
        if fake:
            state = carry_over(fake, None, self.p.group_strides)
            missing = min(2 * max(self.p.group_strides, default=0), self.late.first_frame) - state.frames.shape[1]
            self._carried = replace(state, frames=torch.cat([state.frames, *[state.frames[:, :1]] * missing], dim=1))

    def take(self, window: Window, *, with_diagnostics: bool = False) -> None:
        """Takes the late step. `with_diagnostics`: also compute the test losses, the AUCs and a preview."""
        trainer, p = self.trainer, self.p
        step_input = self.step_input(window, renumbered(self.late, is_due=with_diagnostics))
        fake, _ = trainer.step(step_input, p, self.devices)
        if with_diagnostics:  # as in the loop, the step's batch and frames still take memory
            self.test_terms(self.blank_window)
            preview(step_input.batch, fake or trainer.sample(step_input, p), self._kind, warping=p.generator.warps)

    def test_terms(self, make_window: Callable[..., Window]) -> Terms:
        """Returns the test losses and the AUCs. `make_window` has the arguments of `blank_window`."""
        terms = self.trainer.test_loss(self.step_input(make_window(self.first, batch_size=1), self.first), self.p)
        if self.late.phase.discriminators and self.trainer.discriminators:
            terms |= self.trainer.aucs(self.step_input(make_window(self.first), self.first), self.p)
        return terms


def repeated_step(*arguments: Any, with_diagnostics: bool = False, **options: Any) -> Callable[[], None]:
    """Returns a function that takes a late step with blank frames, and waits for it. See LateSteps for the arguments.

    Only its second call is sure to have all state of the optimizers: a frame without a past does not train the flow.
    """
    steps = LateSteps(*arguments, **options)

    def take() -> None:
        steps.begin_sequence()
        steps.take(steps.blank_window(steps.late), with_diagnostics=with_diagnostics)
        if steps.devices.device.type == "cuda":
            torch.cuda.synchronize()

    return take


def renumbered(step: TrainingStep, *, is_due: bool) -> TrainingStep:
    """Returns the same step with a number at which the diagnostics are due, or are not."""
    shift = -step.number % MEASURE_EVERY if is_due else int(step.number % MEASURE_EVERY == 0)
    return replace(step, number=step.number + shift, sequence_start=step.sequence_start + shift)
