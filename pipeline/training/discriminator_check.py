"""Rehearses a custom discriminator on random frames: a step of each shape, saving and resuming."""

from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import torch

from pipeline import params
from pipeline.errors import InputError, as_input_error, format_names
from pipeline.maps.conditions.maps import MapKind
from pipeline.training.blank_steps import LateSteps
from pipeline.training.discriminators import CUSTOM
from pipeline.training.generator_check import BATCH_SIZE, light_settings
from pipeline.training.training_state import TrainingState

STAND_IN = params.ImageGenerator(width=4, downsamplings=1, blocks=1)
"""It replaces the generator, which may be large."""


def rehearse(p: params.Train, kind: MapKind, size: tuple[int, int], device: str) -> list[str]:
    """Returns the lines to print. Raises InputError if the discriminator fails, or cannot be resumed."""
    assert p.custom_discriminator
    file, p = p.custom_discriminator.file, _settings(p)
    shapes = {(one.window_frames, one.scales, type(one)): n for n, one in enumerate(p.phases()) if one.discriminators}
    for phase in shapes.values():
        new_steps = partial(LateSteps, p, kind, size, device, phase=phase, image=STAND_IN)
        steps = new_steps()
        window, initial = steps.random_window(steps.late, seed=0), _weights(steps)
        steps.take(window, with_diagnostics=True)
    resumed = new_steps()
    with TemporaryDirectory() as work:
        TrainingState(Path(work), steps.trainer.stateful(), steps.devices, step=1).save()
        with as_input_error(f"{file} cannot be resumed: keep only tensors, numbers and text in its state"):
            TrainingState(Path(work), resumed.trainer.stateful(), resumed.devices).resume()
    for one in (steps, resumed):
        one.take(window)
    trained, after_resuming = _weights(steps), _weights(resumed)
    if not _differing(initial, trained) and not steps.trainer.scaler.is_enabled():  # it skips the first steps
        return [f"warning: {file}: no weight has changed in two steps: check its optimizer"]
    if (changed := _differing(trained, after_resuming)) and device == "cpu":  # a GPU does not repeat its results
        raise InputError(
            f"{file}: resuming changes {format_names(changed)}: keep what changes in parameters or buffers"
        )
    return [f"{file} trains and resumes on random frames"]


def _settings(p: params.Train) -> params.Train:
    """Returns settings in which it is the only discriminator, and each sequence is one small batch."""
    assert p.custom_discriminator
    small = p.with_phases(
        lambda phase: {
            "batch_size": min(phase.batch_size, BATCH_SIZE),
            "sequence_frames": phase.window_frames,
            "double_every": None,
        }
    )
    changes: dict[str, Any] = {"custom_discriminator": p.custom_discriminator.model_copy(update={"alone": True})}
    changes |= {"generator": params.Generator(scales=p.generator.scales, warping=False), "accumulate": 1}
    changes |= {"appearance": None, "initial_weights": None, "start_from_nothing": 1.0, "discriminators_ahead": 0}
    return light_settings(small).model_copy(update=changes)


def _weights(steps: LateSteps) -> dict[str, torch.Tensor]:
    module = steps.trainer.discriminators[CUSTOM].get_submodule("module")
    return {name: weight.detach().clone() for name, weight in module.named_parameters()}


def _differing(before: dict[str, torch.Tensor], after: dict[str, torch.Tensor]) -> list[str]:
    return [name for name in before if not torch.equal(before[name], after[name])]
