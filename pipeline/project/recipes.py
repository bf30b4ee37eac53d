"""How much `vid2vid new` lets a data set compute, and how long that takes."""

from dataclasses import dataclass
from functools import cache
from math import ceil
from time import process_time
from typing import Any

import numpy as np

from pipeline import params
from pipeline.errors import with_unit
from pipeline.params.sources import has_real_person
from pipeline.params.training import HUB_MOBILENET
from pipeline.progress import format_duration


@dataclass(frozen=True)
class Recipe:
    """How large, and how long trained, a new data set is."""

    pixels: int
    """Number of pixels of a frame."""
    train_frames: int
    """From longer footage, clips with about this many frames are used, evenly spread."""
    test_frames: int
    """Maximum number of frames for testing."""
    train: dict[str, Any]
    """Settings of the training."""


def _training_settings(
    single_steps: int, sharp_steps: int, sequence_steps: int, *, learning_rate: float, batch_size: int
) -> dict[str, Any]:
    """Returns the settings of a training in three phases.

    Single frames come first, which is the fastest way to good pictures. Discriminators then sharpen what has been
    learned. Sequences come last.
    """
    single = {"window_frames": 1, "sequence_frames": 1, "batch_size": batch_size}
    return {
        "earlier_phases": [
            {"steps": single_steps, "learning_rate": learning_rate, **single, "discriminators": False},
            {"steps": sharp_steps, "learning_rate": learning_rate / 2, **single},
        ],
        "steps": sequence_steps,
        "discriminators_see": "features",
        "mobilenet_weights": HUB_MOBILENET,
        "generator": {"flow_from_maps": True},
        "weights": {"image_gan": 0.5, "temporal_warp": 10.0},
        "save_every": 100,  # saving takes as long as a step of a single frame
    }


QUICK = Recipe(
    pixels=25_000,
    train_frames=600,
    test_frames=60,
    train=_training_settings(700, 200, 100, learning_rate=0.003, batch_size=1),
)
GOOD = Recipe(
    pixels=65_000,
    train_frames=3000,
    test_frames=150,
    train=_training_settings(2200, 600, 300, learning_rate=0.003, batch_size=1),
)
ON_GPU = Recipe(
    pixels=260_000,
    train_frames=20_000,
    test_frames=300,
    train=_training_settings(15_000, 5000, 4100, learning_rate=0.002, batch_size=2),
)


CORE_SPEED = 64.0
"""The speed of the cores on which the times below were measured (AMD EPYC), as `core_speed` gives it."""
CAPTION_SECONDS = 16
"""What the default model takes for a clip, on one such core."""


@cache
def core_speed() -> float:
    """Returns how many billions of operations per second one core takes for products of small matrices."""
    matrices, taken = np.ones((300, 64, 64), np.float32), []
    for _ in range(10):
        start = process_time()  # it does not count the time of other programs
        matrices @ matrices
        taken.append(process_time() - start)
    speed = 300 * 2 * 64**3 / min(taken) / 1e9
    return min(speed, 2 * CORE_SPEED)  # some processors have a unit for matrix products, which hardly helps a training


def expected_minutes(entry: params.Entry, num_frames: int, threads: int, speed: float) -> float:
    """Estimates how long all stages take on a CPU. `num_frames`: length of all clips together.
    `speed`: see `core_speed`.

    One core takes 10 microseconds for each pixel of `Train.work`; 3 seconds for each million pixels in the other
    stages, and a minute to start them. DINOv2 labels two frames a second, after 2 minutes for the parts. Muon adds 0.07
    seconds to a step.
    The pose and the outline of a person take a second a frame.
    """
    frames = sum(phase.steps * entry.train.work(phase) for phase in entry.train.phases())
    million_pixels = entry.clips.width * entry.clips.height / 1e6
    model = entry.segmentation_model
    is_slow = model.architecture == "fine_dinov2" or not model.needs_labels
    finds_labels = entry.segmentation.backend == "trained" and is_slow
    labels = 2 + num_frames / 120 / min(threads, 2) if finds_labels else 0
    muon = entry.train.total_steps * 0.07 / 60 if entry.train.optimizer == "muon" else 0
    outlines = num_frames / 60 / min(threads, 2) ** 0.5 if has_real_person(entry.source) else 0
    per_million_pixels = frames * 10 / 60 / min(threads, 2) ** 0.7 + num_frames * 0.05
    minutes = 1 + labels + muon + outlines + million_pixels * per_million_pixels
    return minutes * CORE_SPEED / speed


def describe_time_on_two_cores(seconds: float) -> str:
    """Converts a time that was measured at CORE_SPEED for this machine."""
    return f"about {max(2, round(seconds / 60 * CORE_SPEED / core_speed()))} minutes on 2 CPU cores"


def is_worth_a_trial(entry: params.Entry, num_frames: int, machine: params.Machine) -> bool:
    """Returns whether a run may take more than an hour. No GPU has been measured, so the time on a CPU decides."""
    return not entry.application and expected_minutes(entry, num_frames, machine.threads, core_speed()) > 60


def expected_time(entry: params.Entry, num_frames: int, machine: params.Machine) -> str:
    if machine.device == "cuda":
        return "not measured on GPUs yet"
    minutes = expected_minutes(entry, num_frames, machine.threads, core_speed())
    time = f"{minutes:.0f} minutes" if minutes < 100 else f"{minutes / 60:.0f} hours"
    return f"about {time} on {'2 CPU cores' if machine.threads > 1 else 'one CPU core'}"


def expected_caption_time(num_clips: int, machine: params.Machine) -> str:
    workers = min(num_clips, machine.workers)
    seconds = CAPTION_SECONDS * (1 + ceil(num_clips / workers)) * CORE_SPEED / core_speed()  # loading counts as a clip
    on_gpu = "; GPUs have not been measured yet" if machine.device == "cuda" else ""
    return f"about {format_duration(seconds)} on {with_unit(workers, 'CPU core')}{on_gpu}"
