"""Trains the five phases of the entry `cityscapes` on CamVid with its true labels, narrow and small, and scores the end
of each.

Networks, weights of the losses, learning rates and windows are the entry's. The last 21 frames are for testing.
Run it again with other --steps, and unchanged phases are not trained again.
"""

import argparse
import subprocess
import sys
from collections.abc import Iterator
from contextlib import chdir
from pathlib import Path

import cv2
import numpy as np
import torch
from ruamel.yaml import YAML

from benchmarks.measure import print_table
from models.maps import pyramid
from models.video_generator import Generated
from pipeline import params, paths, visualize
from pipeline.conditions.maps import Maps
from pipeline.conditions.tensors import foreground_of, maps_as_tensors, network_input
from pipeline.evaluation import perceptual_distance
from pipeline.evaluation.evaluate import mean_colours
from pipeline.io import arrays, manifest
from pipeline.io.store import Store
from pipeline.io.torch_files import read_state
from pipeline.params.file import load
from pipeline.training import diagnostics, setup
from pipeline.training.devices import Devices
from pipeline.training.phase_cache import PhaseCache

NAME = "paper"
SIZE = 128, 96
FRAMES = 21
"""The first frames of each split that are generated, as one video."""


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.paper_training", description=__doc__)
    parser.add_argument("camvid", type=Path, help="folder with images/ and labels/: successive frames of CamVid")
    parser.add_argument("project", type=Path, help="folder for the project, and for phases.png")
    parser.add_argument("--steps", type=int, nargs=5, default=[600, 400, 200, 700, 250], help="of each phase")
    parser.add_argument("--threads", type=int, default=1)
    asked = parser.parse_args()
    camvid = asked.camvid.resolve()
    asked.project.mkdir(parents=True, exist_ok=True)
    with chdir(asked.project):
        if not paths.PARAMS.exists():
            subprocess.run(
                [sys.executable, "-m", "pipeline", "new", str(camvid), "--like", "camvid", "--name", NAME], check=True
            )
        write_settings(asked.steps, asked.threads)
        subprocess.run([sys.executable, "-m", "pipeline", "run", NAME, "--stage", "train"], check=True)
        print_scores()


def write_settings(steps: list[int], threads: int) -> None:
    train = load(paths.PARAMS).example("cityscapes").train.model_dump()
    train.update(
        vgg_weights=None, precision="float32", checkpointing=False, log_every=20, preview_every=100, save_every=100
    )
    train["generator"]["width"] = 24
    train["image_discriminator"]["width"] = train["video_discriminator"]["width"] = 12
    for phase, number in zip((*train["earlier_phases"], train), steps, strict=True):
        phase.update(double_every=max(1, phase["double_every"] * number // phase["steps"]), steps=number)
    settings = YAML().load(paths.PARAMS)
    settings["machine"]["threads"] = threads
    settings["datasets"][NAME].update(
        clips={"width": SIZE[0], "height": SIZE[1], "frames": 40},
        segmentation_model={"architecture": None},
        optical_flow={"strides": [1, 3, 9], "coarse_strides": [3, 9], "binary_confidence": True, "scale": 2.0},
        edges={},
        train=train,
    )
    YAML().dump(settings, paths.PARAMS)


def print_scores() -> None:
    """Frames of coarser scales are enlarged, so that all are compared with the same real frames."""
    folder = paths.stage(NAME, "clips")
    rgb = {row["clip"]: arrays.reading(folder / row["clip"] / "frames.zip")["rgb"][:] for row in manifest.clips(folder)}
    labels = {clip: Maps.of_clip(NAME, clip).files()["segmentation"]["label"][:] for clip in rgb}
    training = [row["clip"] for row in manifest.clips(folder, "train")]
    colours = mean_colours(pair for clip in training for pair in zip(rgb[clip], labels[clip], strict=True))
    clips = [training[0], manifest.clips(folder, "test")[0]["clip"]]
    real = [rgb[clip][:FRAMES] for clip in clips]

    videos = {"mean colour": [colours[labels[clip][:FRAMES]] for clip in clips]}
    blending = {"mean colour": ["", "", ""]}
    for name, generated in after_each_phase(clips):
        videos[name] = [as_frames(one.image) for one in generated]
        of_mask = (f"{float(value):.2f}" for value in diagnostics.blending(generated[-1]).values())
        blending[name] = [distance(as_frames(generated[-1].raw), real[-1]), *of_mask]
    rows = ([name, *map(distance, made, real), *blending[name]] for name, made in videos.items())
    print_table(
        ["", "distance, training", "distance, test", "before blending", "mask decided", "sharpness after blending"],
        rows,
    )
    columns = [np.concatenate([video[FRAMES // 2] for video in made]) for made in (*videos.values(), real)]
    visualize.save(Path("phases.png"), visualize.side_by_side(columns))


def after_each_phase(clips: list[str]) -> Iterator[tuple[str, list[Generated]]]:
    all_params = load(paths.PARAMS)
    p, machine = all_params.entry(NAME).train, all_params.machine
    generator = setup.vid2vid(p, Maps.of_clip(NAME, clips[0]).kind, Devices("cpu")).generator.requires_grad_(False)
    newest = max(Store(paths.store()).phases.iterdir(), key=lambda folder: folder.stat().st_mtime)
    cache = PhaseCache(newest, p, {"device": machine.device, "threads": machine.threads})
    for number, phase in enumerate(p.phases(), start=1):
        for state in cache.folder_of(number).glob("[0-9]*"):
            generator.load_state_dict(read_state(paths.training_state(state))["parts"]["generator"])
            name = f"phase {number}: {phase.steps} steps, scale {phase.scales}{' alone' * phase.only_finest}"
            yield name, [generate(generator, Maps.of_clip(NAME, clip), p, phase.scales) for clip in clips]


def generate(generator: torch.nn.Module, maps: Maps, p: params.Train, scales: int) -> Generated:
    frames = [0] * p.generator.past_frames + list(range(FRAMES))
    channels = network_input(maps_as_tensors(maps.read(frames)), maps.kind)[None]
    channels = pyramid(channels, p.generator.scales - scales + 1)[-1]
    return generator(channels, foreground_of(channels, maps.kind), None, scales=scales)


def as_frames(video: torch.Tensor) -> np.ndarray:
    frames = ((video[0] + 1) * 127.5).round().clamp(0, 255).byte().movedim(1, -1).numpy()
    return np.stack([cv2.resize(frame, SIZE, interpolation=cv2.INTER_CUBIC) for frame in frames])


def distance(made: np.ndarray, real: np.ndarray) -> str:
    network = perceptual_distance.FrameFeatures("cpu")
    return f"{perceptual_distance.distance(perceptual_distance.differences(network(made), network(real))):.3f}"


if __name__ == "__main__":
    main()
