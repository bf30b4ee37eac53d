"""The rows of `python -m benchmarks.resolution --paper`: labels, faces and poses with a refiner."""

import time
from collections import deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import islice
from pathlib import Path
from unittest import mock

import cv2
import numpy as np
import psutil  # type: ignore[import-untyped]

import vid2vid
from benchmarks.deployments import vid2vid as command
from pipeline import paths, sample_world
from pipeline.commands.demo_2k import FRAMES_PER_SECOND, HEIGHT, MODEL, WIDTH
from pipeline.evaluation.evaluate import mean_colours
from pipeline.evaluation.frame_metrics import gradient_energy
from pipeline.evaluation.perceptual_distance import FrameFeatures, differences, distance
from pipeline.inference.examples import CITY
from pipeline.inference.generate import FrameMaps
from pipeline.io import arrays, manifest
from pipeline.io.images.pixels import Picture
from pipeline.preprocessing.conditions.maps import Maps
from pipeline.runtime.progress import track
from pipeline.sample_world import shading, street
from pipeline.sample_world.raster import RasterFrame
from pipeline.vision import warping

SEEDS = (149935, 131046, 79980)
"""Streets that were used neither for training nor for choosing settings."""
STREET_FRAMES = 5
LONG_SECONDS = 30
MAX_TEST_FRAMES = 30
COLUMNS = ["row", "method", "distance", "PSNR", "sharpness", "flicker"]

Video = list[Picture]


@dataclass(frozen=True)
class ScoredClip:
    maps: list[FrameMaps]
    real: Video


def psnr(made: Iterable[Picture], real: Iterable[Picture]) -> float:
    return float(np.mean([cv2.PSNR(*pair) for pair in zip(made, real, strict=True)]))


def flicker(made: Video, real: Video) -> float:
    errors = [fake.astype(np.float32) - true for fake, true in zip(made, real, strict=True)]
    grey = [cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY) for rgb in real]
    changes = [
        errors[t] - warping.warped(errors[t - 1], warping.optical_flow(grey[t], grey[t - 1]), cv2.INTER_CUBIC)
        for t in range(4, len(real), 3)
    ]
    return float(np.abs(changes).mean())


def score(videos: list[Video], clips: list[ScoredClip]) -> list[str]:
    made, real = [rgb for video in videos for rgb in video], [rgb for clip in clips for rgb in clip.real]
    features = FrameFeatures("cpu")
    compared = [differences(features(a[None]), features(b[None])) for a, b in zip(made[::3], real[::3], strict=True)]
    sharpness = sum(map(gradient_energy, made)) / sum(map(gradient_energy, real))
    flickers = [flicker(video, clip.real) for video, clip in zip(videos, clips, strict=True)]
    others = psnr(made, real), sharpness, np.mean(flickers)
    return [f"{distance(np.sum(compared, axis=0)):.3f}", *(f"{value:.2f}" for value in others)]


def compare_methods(name: str, clips: list[ScoredClip]) -> Iterator[list[str]]:
    model = vid2vid.load(name)
    row = f"{name}, {clips[0].real[0].shape[1]}x{clips[0].real[0].shape[0]}"
    with mock.patch.dict(model.generator.network._modules, refiner=None):
        yield [row, "base frames", *score([list(model.generate(clip.maps)) for clip in clips], clips)]
    yield [row, "refined", *score([list(model.generate(clip.maps)) for clip in clips], clips)]
    alone = [[next(model.generate([maps])) for maps in clip.maps] for clip in clips]
    yield [row, "alone", *score(alone, clips)]


def measure_streets() -> Iterator[list[str]]:
    clips = []
    for seed in track(SEEDS, "rendering", len(SEEDS)):
        frames = list(sample_world.render(city=CITY, seed=seed, num_frames=STREET_FRAMES, width=WIDTH, height=HEIGHT))
        maps: list[FrameMaps] = [{"label": frame.label, "instance": frame.instance} for frame in frames]
        clips.append(ScoredClip(maps, [frame.rgb for frame in frames]))
    yield from compare_methods(MODEL, clips)
    others = (next(sample_world.render(city=CITY, seed=seed, num_frames=1, width=512, height=256)) for seed in range(8))
    colours = mean_colours((frame.rgb, frame.label) for frame in others)
    yield [MODEL, "mean colours", *score([[colours[maps["label"]] for maps in clip.maps] for clip in clips], clips)]


def measure_long_street() -> Iterator[list[str]]:
    """Scores the last second, and the same frames of a video that starts two frames before them."""
    model, num_frames = vid2vid.load(MODEL), LONG_SECONDS * FRAMES_PER_SECOND
    last_maps, last_frames = deque[FrameMaps](maxlen=FRAMES_PER_SECOND + 2), deque[Picture](maxlen=FRAMES_PER_SECOND)

    def remember(maps: FrameMaps) -> FrameMaps:
        last_maps.append(maps)
        return maps

    rendered = sample_world.render_maps(city=CITY, seed=SEEDS[0], num_frames=num_frames, width=WIDTH, height=HEIGHT)
    memory = []
    for rgb in track(model.generate(map(remember, rendered)), "generating", num_frames):
        last_frames.append(rgb)
        memory.append(psutil.Process().memory_info().rss / 1e9)
    world = street.build_world(CITY, SEEDS[0], num_frames)
    rasters = (RasterFrame(world, t, WIDTH, HEIGHT) for t in range(num_frames)[-FRAMES_PER_SECOND:])
    clips = [ScoredClip([], [shading.pixel_colours(raster, shading.atlas_places(raster)) for raster in rasters])]
    peaks = ", ".join(f"{third.max():.2f}" for third in np.array_split(memory, 3))
    yield [f"{LONG_SECONDS} s; GB in each third: {peaks}", "last second", *score([list(last_frames)], clips)]
    yield ["", "fresh start", *score([list(islice(model.generate(last_maps), 2, None))], clips)]


def measure_footage(task: str, footage: str) -> Iterator[list[str]]:
    """Trains a dataset that is named after its task, unless the project has it."""
    if not paths.files_table(task).is_file():
        command("new", footage, "--task", task, "--name", task, "--quick", "--resolution", "480p")
    start = time.perf_counter()
    command("run", task)
    yield [task, f"the run took {time.perf_counter() - start:.0f} s", "", "", "", ""]
    yield from score_dataset(task)


def score_dataset(name: str) -> Iterator[list[str]]:
    clip = manifest.clips(paths.stage(name, "clips"), "test")[-1]["clip"]
    maps = Maps.of_clip(name, clip)
    frames = maps.usable_frames(len(maps))[-MAX_TEST_FRAMES:]
    real = arrays.reading(paths.stage(name, "clips") / clip / "frames.zip")["rgb"].take(frames)
    yield from compare_methods(name, [ScoredClip(list(maps.read_each_frame(frames)), list(real))])


RENDERED = {"2k": measure_streets, "2k-long": measure_long_street}


def parse_row(text: str) -> Iterator[list[str]]:
    """Returns the lines of a row, which are measured when they are read."""
    if text in RENDERED:
        return RENDERED[text]()
    task, footage = text.split("=", 1)
    return measure_footage(task, str(Path(footage).expanduser().resolve()))
