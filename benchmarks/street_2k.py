"""Scores pretrained/street-2k on unseen rendered streets at 2048x1024, beside the mean colour of each label."""

import argparse
from collections.abc import Iterator
from dataclasses import dataclass

import numpy as np

import vid2vid
from benchmarks.measure import print_table
from benchmarks.resolution import Video, flicker, psnr
from pipeline import sample_world
from pipeline.commands.demo_2k import HEIGHT, MODEL, WIDTH
from pipeline.evaluation.evaluate import mean_colours
from pipeline.evaluation.frame_metrics import gradient_energy
from pipeline.evaluation.perceptual_distance import FrameFeatures, differences, distance
from pipeline.inference.examples import CITY
from pipeline.inference.generate import FrameMaps
from pipeline.runtime import determinism
from pipeline.runtime.progress import track
from pipeline.runtime.resources import cores

SEEDS = (149935, 131046, 79980)
"""Streets that were used neither for training nor for choosing settings."""
STREET_FRAMES = 5


@dataclass(frozen=True)
class ScoredClip:
    maps: list[FrameMaps]
    real: Video


def score(videos: list[Video], clips: list[ScoredClip]) -> list[str]:
    made, real = [rgb for video in videos for rgb in video], [rgb for clip in clips for rgb in clip.real]
    features = FrameFeatures("cpu")
    compared = [differences(features(a[None]), features(b[None])) for a, b in zip(made[::3], real[::3], strict=True)]
    sharpness = sum(map(gradient_energy, made)) / sum(map(gradient_energy, real))
    flickers = [flicker(video, clip.real) for video, clip in zip(videos, clips, strict=True)]
    others = psnr(made, real), sharpness, np.mean(flickers)
    return [f"{distance(np.sum(compared, axis=0)):.3f}", *(f"{value:.2f}" for value in others)]


def measure_streets() -> Iterator[list[str]]:
    clips = []
    for seed in track(SEEDS, "rendering", len(SEEDS)):
        frames = list(sample_world.render(city=CITY, seed=seed, num_frames=STREET_FRAMES, width=WIDTH, height=HEIGHT))
        maps: list[FrameMaps] = [{"label": frame.label, "instance": frame.instance} for frame in frames]
        clips.append(ScoredClip(maps, [frame.rgb for frame in frames]))
    model = vid2vid.load(MODEL)
    yield ["vid2vid", *score([list(model.generate(clip.maps)) for clip in clips], clips)]
    width, height = WIDTH // 4, HEIGHT // 4
    others = (next(sample_world.render(city=CITY, seed=n, num_frames=1, width=width, height=height)) for n in range(8))
    colours = mean_colours((frame.rgb, frame.label) for frame in others)
    yield ["mean colours", *score([[colours[maps["label"]] for maps in clip.maps] for clip in clips], clips)]


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.street_2k", description=__doc__)
    parser.add_argument("--threads", type=int, default=min(2, cores()))
    determinism.make_reproducible("cpu", parser.parse_args().threads)
    print_table(["method", "distance", "PSNR", "sharpness", "flicker"], measure_streets())


if __name__ == "__main__":
    main()
