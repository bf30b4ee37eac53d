"""Training phases, and the logs of a simulated training run."""

from pathlib import Path

import numpy as np

from pipeline.params import Phase
from pipeline.training.monitor import monitoring
from pipeline.training.schedule import Schedule
from tests.support.mapped_clips import TRAINING


def train(folder: Path, first: int, last: int, loss: float) -> None:
    schedule = Schedule([phase(steps=4)], max_frames=100)
    with monitoring(folder, "train", schedule, TRAINING, first - 1) as monitor:
        for number in range(first, last + 1):
            monitor.step(schedule[number], {"generator_total": loss})
        monitor.validation(last, {"reconstruction": loss})
        monitor.preview(np.full((4, 6, 3), last, np.uint8), folder / "previews" / f"{last}.png", last)


def phase(**changes) -> Phase:
    values = {
        "scales": 1,
        "only_finest": False,
        "steps": 10,
        "learning_rate": 1.0,
        "decay_from": 1.0,
        "window_frames": 2,
    }
    values |= {"sequence_frames": 4, "double_every": None, "batch_size": 1, "discriminators": True}
    return Phase(**{**values, **changes})
