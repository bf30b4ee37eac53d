"""Measures loss terms on validation clips: training clips that the networks are not trained on."""

from typing import Any

import numpy as np
import pandas as pd
import torch

from pipeline import params
from pipeline.errors import InputError
from pipeline.training.batch import Batch, StepInput, carry_over
from pipeline.training.losses import generate, loss_components
from pipeline.training.trainer import Trainer
from pipeline.training.training_state import mean_terms
from pipeline.training.windows import Windows


def hold_out(index: pd.DataFrame, p: params.TrainingValidation) -> tuple[pd.DataFrame, pd.DataFrame]:
    """Splits the table of clips into those for training and those for validation. The latter are evenly spaced."""
    if p.every is None:
        return index, index.head(0)
    if p.clips >= len(index):
        raise InputError(f"train.validation.clips is {p.clips}, but there are only {len(index)} training clips")
    chosen = np.linspace(0, len(index) - 1, p.clips).round().astype(int)
    return index.drop(index.index[chosen]), index.iloc[chosen]


class Validation:
    """Generates one sequence of each validation clip.

    It is always the same sequence, so that the results are comparable.
    """

    def __init__(self, windows: Windows, clips: pd.DataFrame, trainer: Trainer) -> None:
        """Prepares one sequence of each of `clips`. `windows` are those of the training."""
        p, frames = windows.p, windows.p.validation.frames
        changes: dict[str, Any] = {
            "augmentation": p.augmentation.off(),
            "start_from_nothing": float(p.start_from_nothing > 0),  # always or never, instead of at random
            "earlier_phases": [],
            "steps": frames,  # enough for one sequence
            "step_share": 1.0,
            "sequence_frames": frames,
            "double_every": None,
            "batch_size": 1,
            "accumulate": 1,
            "discriminators": False,
        }
        self.trainer, self.p = trainer, p.model_copy(update=changes)
        self.clips = [windows.with_clips(clips.take([n]), self.p) for n in range(len(clips))]

    def run(self) -> dict[str, float]:
        """Returns the mean of each loss term over all clips."""
        return mean_terms([terms for clip in self.clips for terms in self._terms(clip)])

    @torch.no_grad()
    def _terms(self, windows: Windows) -> list[dict[str, float]]:
        """Returns the terms of each window in the clip's sequence."""
        generator = self.trainer.result()
        carried, by_window = None, []
        device = next(generator.parameters()).device
        num_steps = windows.schedule[1].sequence_frames // self.p.window_frames
        for number in range(1, num_steps + 1):
            step = windows.schedule[number]
            step_input = StepInput(
                step, Batch.from_window(windows[number], step, windows.kind, device, self.p), carried
            )
            fake = generate(generator, step_input, self.p)
            carried = carry_over(fake, carried, [])
            components = loss_components(self.trainer.discriminators, self.trainer.perceptual, step_input, fake, self.p)
            losses = [component() for component in components]
            by_window.append({name: float(term) for loss in losses for name, term in loss.generator.items()})
        return by_window
