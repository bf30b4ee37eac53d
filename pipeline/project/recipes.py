"""How much `vid2vid new` lets a data set compute, and how long that takes."""

from dataclasses import dataclass, field
from functools import cache
from math import ceil
from time import process_time
from typing import Any

import numpy as np

from pipeline import params
from pipeline.errors import with_unit
from pipeline.params.sources import has_real_person
from pipeline.params.training import HUB_MOBILENET
from pipeline.runtime.progress import format_duration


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
    coarse: dict[str, Any] = field(default_factory=dict)
    """Changes to `train` if a refiner follows the generator."""
    refiner: dict[str, Any] = field(default_factory=dict)
    """`train.refiner`, without its loss."""
    refiner_alone: dict[str, Any] = field(default_factory=dict)
    """Changes to `refiner` if the input is the base frame. The refiner then also has the generator's time."""
    resolution: str = "low"
    """The default of --resolution for edges, and for streets that get a refiner."""
    train_pixels: int | None = None
    test_pixels: int | None = None
    """Budgets for all frames of a split together. They limit the number of large frames. None = no limit."""
    is_quick: bool = False
    is_for_gpu: bool = False

    def refiner_for(self, task: str) -> dict[str, Any]:
        """Returns changes to `refiner`. Eyes and glasses need many different crops, so faces get more single frames."""
        settings = GENERATING | REFINER_OF_TASK.get(task, {})
        if task == "face":
            steps = 2 * self.refiner["steps"] // 3
            settings |= {"single_frame_steps": 2 * steps, "steps": steps}
        return settings

    def limit_stills(self, stills: params.Stills) -> params.Stills:
        """More scenes matter more than more frames, so a still counts as only two frames of the budget."""
        max_test = None if self.is_for_gpu else self.test_frames // 4
        return stills.model_copy(update={"max_train": self.train_frames // 2, "max_test": max_test})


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


def _coarse_settings(
    single_steps: int, sequence_steps: int, *, learning_rate: float, batch_size: int
) -> dict[str, Any]:
    """Returns the settings of a generator whose frames a refiner sharpens, so that it needs no discriminators."""
    single = {"window_frames": 1, "sequence_frames": 1, "batch_size": batch_size}
    return {
        "earlier_phases": [{"steps": single_steps, "learning_rate": learning_rate, **single}],
        "steps": sequence_steps,
        "discriminators": False,
        "optimizer": "muon",
    }


RESTORING = {"discriminators": False, "weights": {"perceptual": 0.0, "temporal_warp": 0.0}}
"""For the refiner of pairs whose input has the target's detail or colours. L1 alone gives the smallest error."""
GENERATING = {"discriminators": True, "weights": {"image_gan": 0.2, "temporal_warp": 2.0}}
"""For a refiner that must invent detail. A higher `image_gan` leaves a regular pattern in flat areas."""
REFINER_OF_TASK: dict[str, dict[str, Any]] = {
    "street": {"focus": 0.6},
    "face": {
        "focus": 0.5,
        "downsamplings": 3,
        "sequence_frames": 4,
        "weights": {"image_gan": 0.05, "temporal_warp": 2.0},
    },
    "person": {"focus": 0.5, "downsamplings": 3, "sequence_frames": 4},
}
"""Changes to GENERATING."""
WEIGHTS_FOR_STILLS = {"temporal_warp": 20.0}
"""Without a refiner. Simulated motion is smoother than real motion, so the usual weight leaves more flicker."""

QUICK = Recipe(
    pixels=25_000,
    train_frames=600,
    test_frames=60,
    train=_training_settings(700, 200, 100, learning_rate=0.003, batch_size=1),
    coarse=_coarse_settings(700, 60, learning_rate=0.003, batch_size=1),
    refiner={"single_frame_steps": 300, "steps": 600, "crop": 96, "batch_size": 2, "crops": 2},
    refiner_alone={"single_frame_steps": 600, "steps": 2000},
    resolution="480p",
    train_pixels=100_000_000,
    test_pixels=25_000_000,
    is_quick=True,
)
GOOD = Recipe(
    pixels=65_000,
    train_frames=3000,
    test_frames=150,
    train=_training_settings(2200, 600, 300, learning_rate=0.003, batch_size=1),
    coarse=_coarse_settings(2200, 200, learning_rate=0.003, batch_size=1),
    refiner={"single_frame_steps": 1000, "steps": 3000, "crop": 128, "batch_size": 2, "crops": 2},
    refiner_alone={"single_frame_steps": 2000, "steps": 8000},
    resolution="720p",
    train_pixels=1_000_000_000,
)
ON_GPU = Recipe(
    pixels=260_000,
    train_frames=20_000,
    test_frames=300,
    train=_training_settings(15_000, 5000, 4100, learning_rate=0.002, batch_size=2),
    coarse=_coarse_settings(15_000, 4100, learning_rate=0.002, batch_size=2),
    refiner={"single_frame_steps": 5000, "steps": 20_000, "crop": 256, "batch_size": 2, "crops": 4, "width": 64},
    refiner_alone={"single_frame_steps": 10_000, "steps": 40_000},
    resolution="1080p",
    is_for_gpu=True,
)
GPU_WIDTH = 64
"""`train.generator.width` on a GPU."""


def for_gpus(train: dict[str, Any], gpus: int, precision: str) -> dict[str, Any]:
    """Returns the settings of a training with a wider generator, and in every phase a batch for all GPUs."""

    def with_shared_batch(phase: dict[str, Any]) -> dict[str, Any]:
        return phase | {"batch_size": ceil(phase.get("batch_size", 1) / gpus) * gpus}

    changes = {
        "generator": train["generator"] | {"width": GPU_WIDTH},
        "earlier_phases": [with_shared_batch(phase) for phase in train["earlier_phases"]],
        "precision": precision,
    }
    if "refiner" in train:
        changes["refiner"] = with_shared_batch(train["refiner"])
    return with_shared_batch(train) | changes


CORE_SPEED = 64.0
"""The speed of the cores on which the times below were measured (AMD EPYC), as `core_speed` gives it."""
RGB_BYTES = 2.3
FLOW_BYTES = 0.5
"""What a stored pixel takes, of lossless frames and of the cheap optical flow."""
STATES_BYTES = 200e6
"""Of the saved states and checkpoints of a generator with 16 channels."""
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
    stages (a third of that with the cheap optical flow of a refiner), and a minute to start them.
    DINOv2 labels two frames a second, after 2 minutes for the parts. Muon adds 0.07
    seconds to a step.
    The pose and the outline of a person take a second a frame.
    """
    frames = sum(phase.steps * entry.train.work(phase) for phase in entry.train.phases())
    million_pixels = entry.clips.width * entry.clips.height / 1e6
    model = entry.segmentation_model
    is_slow = model.architecture == "fine_dinov2" or not model.needs_labels
    finds_labels = entry.segmentation.backend == "trained" and is_slow
    labels = 2 + num_frames / 120 / min(threads, 2) if finds_labels else 0
    muon = entry.train.generator_steps * 0.07 / 60 if entry.train.optimizer == "muon" else 0
    outlines = num_frames / 60 / min(threads, 2) ** 0.5 if has_real_person(entry.source) else 0
    trained_pixels = entry.train.coarse_pixels / 1e6 if entry.train.refiner else million_pixels
    training = trained_pixels * frames * 10 / 60 / min(threads, 2) ** 0.7
    other_stages = million_pixels * num_frames * (0.015 if entry.train.refiner else 0.05)
    minutes = 1 + labels + muon + outlines + training + other_stages
    return minutes * CORE_SPEED / speed


def describe_time_on_two_cores(seconds: float) -> str:
    """Converts a time that was measured at CORE_SPEED for this machine."""
    return f"about {max(2, round(seconds / 60 * CORE_SPEED / core_speed()))} minutes on 2 CPU cores"


def is_worth_a_trial(entry: params.Entry, num_frames: int, machine: params.Machine) -> bool:
    """Returns whether a run may take more than an hour. No GPU has been measured, so the time on a CPU decides."""
    return not entry.application and expected_minutes(entry, num_frames, machine.threads, core_speed()) > 60


def expected_time(entry: params.Entry, num_frames: int, machine: params.Machine) -> str:
    if machine.device == "cuda" or entry.train.precision != "float32":
        return "not measured on GPUs yet"
    minutes = expected_minutes(entry, num_frames, machine.threads, core_speed())
    time = f"{minutes:.0f} minutes" if minutes < 100 else f"{minutes / 60:.0f} hours"
    return f"about {time} on {'2 CPU cores' if machine.threads > 1 else 'one CPU core'}"


def expected_bytes(entry: params.Entry, num_frames: int, test_frames: int) -> float:
    """Estimates the disk space of all stages. `num_frames` includes the `test_frames`, which are also generated."""
    pictures = 1 + len(entry.extra_maps)
    flow = FLOW_BYTES * (1 if entry.optical_flow.scale < 1 else 2 * len(entry.optical_flow.strides))
    per_pixel = num_frames * (pictures * RGB_BYTES + flow) + test_frames * pictures * RGB_BYTES
    states = STATES_BYTES * (entry.train.generator.width / 16) ** 2
    return entry.clips.width * entry.clips.height * per_pixel + states


def expected_caption_time(num_clips: int, machine: params.Machine) -> str:
    workers = min(num_clips, machine.workers)
    seconds = CAPTION_SECONDS * (1 + ceil(num_clips / workers)) * CORE_SPEED / core_speed()  # loading counts as a clip
    on_gpu = "; GPUs have not been measured yet" if machine.device == "cuda" else ""
    return f"about {format_duration(seconds)} on {with_unit(workers, 'CPU core')}{on_gpu}"
