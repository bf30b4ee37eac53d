"""Builds what a training consists of: the generator, the refiner, or one after the other, each with its windows."""

import shutil
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import cached_property, partial
from itertools import groupby
from pathlib import Path
from typing import Any

import pandas as pd

from models.frame_generator import FrameGenerator
from pipeline import params
from pipeline.errors import InputError
from pipeline.inference.generator import save_generator
from pipeline.io.split_table import read_index
from pipeline.maps.conditions.maps import MapKind, Maps
from pipeline.runtime.progress import slow_work
from pipeline.training import diagnostics, networks, setup
from pipeline.training.batch import Batch, batches, sequence_starts
from pipeline.training.devices import Devices
from pipeline.training.diagnostics import fixed_window_number
from pipeline.training.frame_cache import CACHE
from pipeline.training.objectives import FrameObjective
from pipeline.training.phase_cache import PhaseCache
from pipeline.training.refiner_windows import BaseFrames, CoarseWindows, RefinerWindows
from pipeline.training.schedule import Schedule, TrainingStep
from pipeline.training.trainer import Trainer
from pipeline.training.training_state import TrainingState
from pipeline.training.validation import Validation, hold_out
from pipeline.training.windows import Windows, stored_guidance, window_size


@dataclass(frozen=True)
class TrainingData:
    """The outputs of the earlier stages, and the tables of the clips for training, validation and testing."""

    clips: Path
    maps: Maps
    optical_flow: Path | None
    dataset: Path
    training: pd.DataFrame
    validation: pd.DataFrame
    test: pd.DataFrame

    @classmethod
    def read(
        cls, clips: Path, maps: Maps, optical_flow: Path | None, dataset: Path, p: params.TrainingValidation
    ) -> TrainingData:
        training, validation = hold_out(read_index(dataset, "train"), p)
        return cls(clips, maps, optical_flow, dataset, training, validation, read_index(dataset, "test"))

    def with_at_most(self, count: int | None) -> TrainingData:
        """Returns the data with at most this many evenly spaced training clips."""
        total = len(self.training)
        if count is None or count >= total:
            return self
        return replace(self, training=self.training.take([n * total // count for n in range(count)]))

    @cached_property
    def kind(self) -> MapKind:
        return self.maps.for_clip(self.training["clip"].iloc[0]).kind


@dataclass(frozen=True, eq=False)
class Part:
    """A network that successive phases train, with its data. `windows.p` are its settings."""

    trainer: Trainer
    windows: Windows
    validation: Validation
    test_windows: Windows | None
    fixed_windows: Windows | None
    """The test windows on which the test loss is computed each time."""

    def batches(self, numbers: Sequence[int], devices: Devices) -> Iterator[tuple[TrainingStep, Batch]]:
        """Yields these steps of one phase. For the main process, the batches bring the test windows that are due."""
        if isinstance(self.windows, RefinerWindows) and self.windows.base_frames:
            self.windows.base_frames.generate_own()  # a reader's thread must not use the GPU during a capture
        steps = batches(self.windows, numbers, devices)
        if not (self.test_windows and self.fixed_windows and devices.is_main):
            yield from steps
            return
        due = [step for step in map(self.windows.schedule.__getitem__, numbers) if diagnostics.is_due(step)]
        tests = {"for_test_loss": sequence_starts(self.fixed_windows, [*map(fixed_window_number, due)], devices)}
        if due and due[0].phase.discriminators and self.trainer.discriminators:
            tests["for_aucs"] = sequence_starts(self.test_windows, [step.number for step in due], devices)

        def with_tests(item: tuple[TrainingStep, Batch]) -> tuple[TrainingStep, Batch]:
            step, batch = item
            return step, replace(batch, **tests) if diagnostics.is_due(step) else batch  # type: ignore[arg-type]

        yield from map(with_tests, steps)  # a loop would keep the last batch on the device


@dataclass(frozen=True)
class Training:
    p: params.Train
    devices: Devices
    work: Path
    """The folder for saved states."""
    generator: Part | None
    refiner: Part | None
    phases_without_checkpointing: Collection[int] = ()
    """Those that `checkpointing: auto` has chosen, counted from 0."""

    @property
    def parts(self) -> list[Part]:
        return [part for part in (self.generator, self.refiner) if part]

    @cached_property
    def schedule(self) -> Schedule:
        """The phases of all parts. The lengths of their sequences are in the schedule of each part's windows."""
        return Schedule(self.p.phases(), max_frames=1, stop_at=self.p.stop_at)

    @cached_property
    def _generator_steps(self) -> int:
        return self.p.generator_steps

    def part_of(self, step: int) -> Part:
        """Returns the part that the step with this number trains."""
        return self.parts[0 if step <= self._generator_steps else -1]

    def settings_of(self, step: int) -> params.Train:
        """Returns the settings of the step with this number."""
        p = self.part_of(step).windows.p
        has_room = self.schedule.phase_of(step) in self.phases_without_checkpointing
        return p.model_copy(update={"checkpointing": False}) if has_room else p

    def batches(self, numbers: Iterable[int]) -> Iterator[tuple[TrainingStep, Batch]]:
        """Yields the steps with these numbers. No batch of a phase is read before the earlier phase has ended."""
        for _, group in groupby(numbers, self.schedule.phase_of):
            own_numbers = list(group)
            try:
                yield from self.part_of(own_numbers[0]).batches(own_numbers, self.devices)
            finally:
                CACHE.clear()  # the next phase may need other frames

    def new_state(self, cache: PhaseCache | None) -> TrainingState:
        of_generator = self.generator.trainer.stateful() if self.generator else {}
        of_refiner = self.refiner.trainer.stateful() if self.refiner else {}
        later = {networks.REFINER + name: component for name, component in of_refiner.items()}
        starts = dict.fromkeys(later, self.p.generator_steps)
        return TrainingState(
            self.work, of_generator | later, self.devices, cache, starts, saves_rng=bool(self.p.own_terms())
        )

    def model(self, step: int) -> Any:
        """Returns the networks that have begun to train by this step. They share their weights with the parts."""
        generator = self.generator.trainer.result() if self.generator else None
        refiner = self.refiner.trainer.result() if self.refiner and step > self.p.generator_steps else None
        return networks.whole_model(self.p, generator, refiner)

    @slow_work()
    def save_model(self, folder: Path, step: int) -> None:
        trainer = self.parts[0].trainer
        save_generator(folder, self.model(step), trainer.arguments, trainer.kind)

    @contextmanager
    def temporary_files(self) -> Iterator[None]:
        """Removes the refiner's base frames after the block, and before it those of a killed run."""
        self._remove_base_frames()
        self.devices.wait()
        try:
            yield
        finally:
            self._remove_base_frames()

    def _remove_base_frames(self) -> None:
        if self.devices.is_main:
            shutil.rmtree(_folder_of_base_frames(self.work), ignore_errors=True)


def build(
    p: params.Train,
    data: TrainingData,
    devices: Devices,
    work: Path,
    *,
    image: params.TrainImageGenerator | None,
    network: type[FrameGenerator],
    reader: type[Windows],
) -> Training:
    """Builds the networks and their windows. See `train.run` for the arguments."""
    generator, refiner, base_frames = None, None, None
    if p.generator_steps:
        size, pix2pix_hd = window_size(p, data.training), image.generator if image else None
        trainer = setup.generator_trainer(p, data.kind, devices, image=pix2pix_hd, network=network, size=size)
        if p.generator.kind.takes_reference and data.kind.shows_person:
            from pipeline.training.keypoint_windows import KeypointWindows  # slow to import

            reader = KeypointWindows
        generator = _part(trainer, CoarseWindows if p.refiner else reader, p.generator_settings(), data, devices)
    if p.trains_refiner:
        if generator and p.refiner and p.refiner.coarse_side and p.refiner.generates_base_frames:
            data = data.with_at_most(p.refiner.max_base_clips)
            own_clips = list(data.training["clip"])[devices.rank :: devices.world_size]
            if devices.device.type == "cuda" and devices.world_size == 1:
                own_clips += list(data.test["clip"])
            folder = _folder_of_base_frames(work)
            guidance = partial(stored_guidance, data.clips, data.dataset) if p.generator.kind.takes_reference else None
            base_frames = BaseFrames(folder, generator.trainer, data.maps, p.refiner.coarse_side, own_clips, guidance)
        trainer = setup.refiner_trainer(p.refiner_settings(), data.kind, devices)
        refiner = _part(trainer, RefinerWindows, p.refiner_settings(), data, devices, base_frames=base_frames)
    setup.reseed_custom_losses(p, devices)
    return Training(p, devices, work, generator, refiner)


def _part(
    trainer: Trainer, reader: type[Windows], p: params.Train, data: TrainingData, devices: Devices, **options: Any
) -> Part:
    options |= {"past_frames": trainer.generator.past_frames, "rank": devices.rank, "world_size": devices.world_size}
    optical_flow = data.optical_flow if _needs_flow(trainer, p) else None
    windows = reader(data.clips, optical_flow, data.maps, data.training, p, dataset=data.dataset, **options)
    test_windows = diagnostics.test_windows(windows, data.test) if reader.reads_test_clips else None
    if test_windows and test_windows.kind != data.kind:
        raise InputError(
            f"the maps of the test clips are {test_windows.kind}, but those of the training clips are {data.kind}"
        )
    fixed_windows = diagnostics.fixed_windows(test_windows) if test_windows else None
    return Part(trainer, windows, Validation(windows, data.validation, trainer), test_windows, fixed_windows)


def _needs_flow(trainer: Trainer, p: params.Train) -> bool:
    """Returns whether the generator, a loss or a discriminator uses the real optical flow."""
    measures_flicker = p.weights.temporal_warp or p.validation.measure == "temporal_warp"
    judges_motion = p.group_strides or p.discriminators_see == "features"
    in_losses = p.generator.warps or measures_flicker or judges_motion or p.has_custom_objective
    return trainer.generator.sees_real_flow or bool(in_losses and isinstance(trainer.objective, FrameObjective))


def _folder_of_base_frames(work: Path) -> Path:
    """It is beside the work folder, because the phase cache keeps all that is inside."""
    return work.with_name(f".{work.name}.base")
