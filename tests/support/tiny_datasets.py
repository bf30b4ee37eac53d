"""Saves images, and runs the stages with tiny networks."""

from graphlib import TopologicalSorter
from pathlib import Path

import numpy as np
from PIL import Image

from pipeline import paths
from pipeline.engine import raw_scan, runner
from pipeline.engine.stages import STAGES
from tests.conftest import IN_PROCESS, change_params

TINY_TRAINING = {
    "earlier_phases": [],
    "generator": {"width": 4, "downsamplings": 2, "blocks": 1},
    "image_discriminator": {"width": 4},
    "video_discriminator": {"width": 4, "strides": [1]},
    **{"steps": 2, "window_frames": 4, "save_every": 2, "log_every": 1, "preview_every": 2},
}


def run(dataset: str, *stages: str) -> None:
    """Runs all stages if none are named."""
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    raw_scan.scan(dataset)
    for stage in stages or TopologicalSorter({name: stage.reads() for name, stage in STAGES.items()}).static_order():
        assert runner.run(stage, dataset).failed == [], stage


def save(path: Path, image: np.ndarray) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    Image.fromarray(np.ascontiguousarray(image)).save(path)
