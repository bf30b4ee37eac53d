"""The rows of `make gpu-check` for inference with the paper's model at 2048x1024, with random weights."""

import sys
import time
from contextlib import chdir, redirect_stdout
from functools import partial
from pathlib import Path
from typing import Any
from unittest import mock

import numpy as np
from PIL import Image

from benchmarks.gpu_recipes import kind_of
from models.video_generator import VideoGenerator
from pipeline import params
from pipeline.cli.main import main as run_command
from pipeline.inference import frame_maker
from pipeline.inference.generator import open_maker, save_generator
from pipeline.maps.conditions.tensors import maps_as_tensors
from pipeline.runtime import tuning
from pipeline.runtime.tuning import Tuning, TuningChoice, WorkResult
from pipeline.training.networks import generator_arguments

COMMAND_FRAMES = 240
BLOCK = 32
"""The side of the squares of one class in the label maps, in pixels."""


def write_inputs(entry: params.Entry, folder: Path) -> None:
    """Writes a model, and the label maps of a camera that pans."""
    kind, clips = kind_of(entry), entry.clips
    arguments = generator_arguments(entry.train, kind)
    save_generator(folder / "model", VideoGenerator(**arguments), arguments, kind)
    classes = np.random.default_rng(0).choice(np.uint8([7, 11, 23, 26]), (clips.height // BLOCK, clips.width // BLOCK))
    scene = classes.repeat(BLOCK, axis=0).repeat(BLOCK, axis=1)
    (folder / "maps").mkdir()
    for t in range(COMMAND_FRAMES):
        Image.fromarray(np.roll(scene, t, axis=1)).save(folder / f"maps/{t:04d}.png", compress_level=1)


def make_frames(folder: Path, chosen: Tuning, is_perturbed: bool = False) -> WorkResult:
    """Generates frames as the tuning check of a long video does."""
    label = np.array(Image.open(folder / "maps/0000.png"))
    first = maps_as_tensors({"label": label, "instance": label.astype(np.uint16)})
    return frame_maker.make_frames(partial(open_maker, folder / "model", "cuda"), first, chosen, is_perturbed)


def command_seconds(folder: Path, chosen: Tuning) -> float:
    """Returns the seconds for each frame of `synthesize --maps`, with loading the model but without tuning it."""
    options = "--model model --maps maps --palette cityscapes --frames-per-second 17 --out out.mp4 --device cuda"
    tune, tuning_seconds = frame_maker.FrameMaker.tune, list[float]()

    def timed_tune(*arguments: Any, **options: Any) -> None:
        before = time.perf_counter()
        tune(*arguments, **options)
        tuning_seconds.append(time.perf_counter() - before)

    with (
        chdir(folder),
        redirect_stdout(sys.stderr),
        mock.patch.multiple(tuning, choose=lambda *_: TuningChoice(chosen), MIN_REPEATS=1),
        mock.patch.object(frame_maker.FrameMaker, "tune", timed_tune),
    ):
        start = time.perf_counter()
        run_command(["synthesize", *options.split()])
    return (time.perf_counter() - start - sum(tuning_seconds)) / COMMAND_FRAMES
