"""Rehearses the life of a custom generator on random maps: training, saving, resuming, loading and generating."""

import gc
from collections.abc import Iterator
from contextlib import suppress
from copy import copy
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import numpy as np
import pandas as pd
import torch

from models.frame_generator import FrameGenerator
from pipeline import params, paths
from pipeline.errors import InputError, as_input_error, format_names
from pipeline.inference.generate import generate
from pipeline.inference.generator import TrainedGenerator
from pipeline.inference.references import GUIDANCE
from pipeline.maps.conditions.maps import MapKind
from pipeline.maps.conditions.reference import without_reference
from pipeline.maps.conditions.tensors import maps_as_tensors
from pipeline.runtime import user_code
from pipeline.runtime.progress import track
from pipeline.training import loop, setup
from pipeline.training.blank_steps import blank_window
from pipeline.training.devices import Devices
from pipeline.training.parts import Part, Training
from pipeline.training.rehearsal import chosen_steps, trial_settings
from pipeline.training.schedule import Schedule
from pipeline.training.trainer import Diverged, Trainer
from pipeline.training.training_state import TrainingState
from pipeline.training.validation import Validation
from pipeline.training.windows import Window, Windows

BATCH_SIZE = 2
"""With 1, a state would pass whose first axis is not the batch."""
TOLERANCE = 1e-3
"""A frame may exceed [-1, 1] by this much, through rounding."""
LATE = 0.9
"""After this share of the steps, a scheduler should still have a learning rate."""
NEGLIGIBLE = 1e-3
"""A learning rate below this share of the highest one hardly trains. It should not last for half of the steps."""
SHOWN_SHARES = (0.02, 0.2, 0.5, 1.0)
"""The learning rate is printed after these shares of the steps."""
SAME_LEVELS = 1
"""Two frames are the same if no value differs by more than this, of 255."""


class RandomWindows(Windows):
    """Windows of random maps and dark noise, which need no dataset."""

    def __init__(self, p: params.Train, kind: MapKind, size: tuple[int, int]) -> None:
        self.p, self.kind, self.size = p, kind, size
        self.schedule = Schedule(p.phases(), max(phase.sequence_frames for phase in p.phases()))

    def __getitem__(self, number: int) -> Window:
        step, random = self.schedule[number], np.random.default_rng(number)
        sequences = step.phase.batch_size * self.p.accumulate
        window = blank_window(step, self.p, self.kind, self.size, past=0, sequences=sequences)
        window["real"] = torch.from_numpy(random.integers(128, size=window["real"].shape, dtype=np.uint8))
        return window | maps_as_tensors(self.maps_of(random, sequences, step.phase.window_frames))

    def maps_of(self, random: np.random.Generator, *counts: int) -> dict[str, np.ndarray]:
        """Returns maps with these leading axes."""
        maps = {}
        for condition in self.kind:
            blank = condition.blank(*self.size[::-1])
            end = {"classes": condition.channels, "values": 1}.get(condition.encoding, 256)
            maps[condition.name] = (end * random.random((*counts, *blank.shape), np.float32)).astype(blank.dtype)
        return maps


def rehearse(p: params.Train, kind: MapKind, size: tuple[int, int], device: str) -> list[str]:
    """Returns the lines to print. Raises InputError if the generator fails, or gives other frames after loading."""
    file = p.generator.path
    assert file
    with TemporaryDirectory() as work, user_code.naming_the_line(file):
        check = GeneratorCheck(p, RandomWindows(_settings(p), kind, size), Devices(device, alone=True), Path(work))
        try:
            warnings = [f"warning: {file}: {warning}" for warning in check.run()]
        except Diverged:
            return [f"warning: {file}: its loss is NaN or infinite on random maps, so it is not checked further"]
    return [f"{file} trains, resumes and loads on random maps of {size[0]}x{size[1]}", *check.notes, *warnings]


def light_settings(p: params.Train) -> params.Train:
    """Returns the settings with L1 as the only built-in loss, which needs no download or data."""
    weights = params.Weights(**dict.fromkeys(params.Weights.model_fields, 0.0) | {"reconstruction": 1.0})
    changes: dict[str, Any] = {"weights": weights, "discriminators_see": "maps_and_frames", "face_discriminator": None}
    changes |= {"accumulate": min(p.accumulate, 2), "compile": False, "losses": {}, "custom_discriminator": None}
    return p.model_copy(update=changes | {"validation": p.validation.model_copy(update={"every": None})})


def _settings(p: params.Train) -> params.Train:
    """Returns the settings of a trial with small batches."""
    small = p.with_phases(lambda phase: {"batch_size": min(phase.batch_size, BATCH_SIZE), "discriminators": False})
    return light_settings(trial_settings(small, 2 * max(phase.window_frames for phase in p.phases())))


@dataclass(frozen=True)
class GeneratorCheck:
    p: params.Train
    """The settings of the real training."""
    windows: RandomWindows
    devices: Devices
    work: Path
    notes: list[str] = field(default_factory=list)
    """Messages for the user that are not warnings."""

    def run(self) -> Iterator[str]:
        """Yields warnings."""
        training, state = self._new_training()
        trainer = training.parts[0].trainer
        setup.require_suitable_objective(trainer.generator, self.p)
        self._require_range(trainer.generator)
        yield from self._first_steps(training, state)
        state.save()
        self._take_steps(training, state, [state.step + 1])
        weights = _weights_of(trainer)
        if not self._has_negative_values(trainer.generator):
            yield "its frames are never negative, so no pixel can be darker than grey: return values from -1 to 1"
        self._require_same_frames(training, state.step)
        yield from self._try_whole_schedule(trainer)
        del training, state, trainer  # the resumed training needs the memory
        gc.collect()
        changed = _changed(weights, self._weights_after_resuming())
        if changed and self.devices.device.type == "cpu":  # a GPU does not repeat its results exactly
            yield f"resuming changes {format_names(changed)}: keep what changes in parameters or buffers"

    def _new_training(self) -> tuple[Training, TrainingState]:
        p = self.windows.p
        trainer = setup.custom_trainer(p, self.windows.kind, self.devices, self.windows.size)
        part = Part(trainer, self.windows, Validation(self.windows, pd.DataFrame(), trainer), None, None)
        training = Training(p, self.devices, self.work, part, None)
        return training, training.new_state(None)

    def _take_steps(self, training: Training, state: TrainingState, numbers: list[int]) -> None:
        steps = track(training.batches(numbers), f"trying {self.p.generator.file}", len(numbers))
        loop.fit(training, steps, state=state, monitor=None, signals=[], is_rehearsal=True)

    def _first_steps(self, training: Training, state: TrainingState) -> Iterator[str]:
        """Takes a few steps of each phase, and yields which parameters they do not train."""
        schedule = self.windows.schedule
        numbers = [number for end in (0, *schedule.ends[:-1]) for number in chosen_steps(schedule, end + 1, [])]
        trainer = training.parts[0].trainer
        trainable = {name: x for name, x in _parameters(trainer).items() if x.requires_grad}
        before, reached = _weights_of(trainer), set[torch.Tensor]()
        for parameter in trainable.values():
            parameter.register_post_accumulate_grad_hook(reached.add)  # type: ignore[no-untyped-call]
        self._take_steps(training, state, numbers)
        optimized = {x for group in trainer.optimizers["generator"].param_groups for x in group["params"]}
        if names := [name for name, x in trainable.items() if x not in optimized]:
            yield f"the optimizer lacks {format_names(names)}: add them, or freeze them"
        if names := [name for name, x in trainable.items() if x not in reached]:
            yield (
                f"{format_names(names)} got no gradient in {len(numbers)} steps: "
                "freeze unused layers, and call torch.utils.checkpoint with use_reentrant=False"
            )
        if not _changed(before, _weights_of(trainer)) and not trainer.scaler.is_enabled():  # it skips the first steps
            yield f"no weight has changed in {len(numbers)} steps: check the learning rate and the loss"

    @torch.no_grad()
    def _random_frames(self, generator: FrameGenerator, *shape: int, gain: float = 1.0) -> torch.Tensor:
        """Generates a batch of videos in float32, as previews do."""
        maps = torch.rand(*shape, self.windows.kind.channels, *self.windows.size[::-1], device=self.devices.device)
        frames: torch.Tensor = generator(0.5 + gain * (maps - 0.5), None, None).image
        return frames

    def _require_range(self, generator: FrameGenerator) -> None:
        largest = float(self._random_frames(generator, BATCH_SIZE, 2).abs().max())  # the second frame gets a state
        if not largest <= 1 + TOLERANCE:
            problem = f"forward must return values in [-1, 1], not {largest:.3g}: end it with tanh or clamp"
            raise InputError(f"{self.p.generator.file}: {problem}")

    def _has_negative_values(self, generator: FrameGenerator) -> bool:
        frames = self._random_frames(generator, 1, 1)
        if frames.min() >= 0:  # an untrained network may return little but its biases, unless its input is large
            with suppress(InputError):
                frames = self._random_frames(generator, 1, 1, gain=1000)
        return bool(frames.min() < 0 or frames.max() == 0)  # a head may start with zeros

    def _require_same_frames(self, training: Training, step: int) -> None:
        device, folder = self.devices.device.type, paths.networks(self.work)
        training.save_model(folder, step)
        loaded = TrainedGenerator(folder, device, self.p.generator.path)
        trained = copy(loaded)
        trained.network = training.model(step).eval()
        maps = [self.windows.maps_of(np.random.default_rng(t)) for t in range(2)]
        if self.p.generator.kind.takes_reference:
            maps = [one | {GUIDANCE: without_reference(*next(iter(one.values())).shape[:2])} for one in maps]
        before, after = (np.array([*generate(generator.maker, maps)], int) for generator in (trained, loaded))
        if (difference := np.abs(after - before).max()) > SAME_LEVELS:
            raise InputError(
                f"{self.p.generator.file}: after saving and loading, its frames differ by up to {difference} levels: "
                "keep what changes in parameters or buffers, and draw random numbers from the global generators"
            )

    def _try_whole_schedule(self, trainer: Trainer) -> Iterator[str]:
        file, steps = self.p.generator.file, self.p.last_step
        for scheduler in trainer.schedulers.values():
            rates = {}
            with as_input_error(f"{file}: its scheduler must last for {steps} steps"):
                for step in range(scheduler.state_dict()["steps"] + 1, steps + 1):
                    rates[step] = scheduler.rate
                    scheduler.step()
            if shown := sorted(rates.keys() & {int(share * steps) for share in SHOWN_SHARES}):
                self.notes.append(f"{file}: learning rate " + ", ".join(f"{rates[n]:.2g} at step {n}" for n in shown))
                if problem := _schedule_problem(rates, is_whole=not self.p.early_stop):
                    yield f"its scheduler {problem}: it counts steps, not epochs, so fit it to {steps} steps"

    def _weights_after_resuming(self) -> dict[str, torch.Tensor]:
        training, state = self._new_training()
        try:
            state.resume()
        except InputError:
            raise InputError(
                f"{self.p.generator.file}: its training cannot be resumed: "
                "keep only tensors, numbers and text in the optimizer"
            ) from None
        self._take_steps(training, state, [state.step + 1])
        return _weights_of(training.parts[0].trainer)


def _schedule_problem(rates: dict[int, float], *, is_whole: bool) -> str:
    """Returns why these learning rates, by step, do not suit the length of the training, or an empty string."""
    steps, values = max(rates), np.array([*rates.values()])
    if rates.get(late := int(LATE * steps)) == 0:
        return f"has the learning rate 0 at step {late} of {steps}"
    if np.all(values[-(steps // 2) :] < NEGLIGIBLE * values.max()):
        return f"has the learning rate {values[-(steps // 2) :][0]:.2g} after half of the steps"
    rises, has_fallen = np.diff(values) > 0, np.cumsum(np.diff(values) < 0) > 0
    if is_whole and rises.size and rises.all():
        return "is still warming up at the last step"
    climbs_again = rises[1:] & rises[:-1] & has_fallen[1:]  # a warm restart rises for only one step
    if climbs_again.any():
        return f"rises again after step {min(rates) + climbs_again.argmax()}, which suits only a cyclic schedule"
    return ""


def _parameters(trainer: Trainer) -> dict[str, torch.nn.Parameter]:
    return dict(trainer.generator.get_submodule("module").named_parameters())


def _weights_of(trainer: Trainer) -> dict[str, torch.Tensor]:
    return {name: x.detach().to("cpu", copy=True) for name, x in _parameters(trainer).items()}


def _changed(before: dict[str, torch.Tensor], after: dict[str, torch.Tensor]) -> list[str]:
    return [name for name in before if not torch.equal(before[name], after[name])]
