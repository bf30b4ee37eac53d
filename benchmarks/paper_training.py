"""Trains the entry `cityscapes` up to its second scale on 300 rendered streets, and scores the end of each phase.

Networks, windows and clips are smaller, each phase has a share of its steps, and MobileNetV2 replaces VGG19.
Norms, losses and rates are the entry's. Each phase is scored on four other streets, at its own size.
Videos begin with two frames of pix2pixHD, which are not scored.
"""

import argparse
from collections.abc import Iterator
from contextlib import chdir
from dataclasses import dataclass
from pathlib import Path

import cv2
import numpy as np
import torch
from ruamel.yaml import YAML

from benchmarks.deployments import vid2vid
from benchmarks.measure import print_table
from models.video_generator import VideoGenerator
from pipeline import params, paths
from pipeline.evaluation.evaluate import mean_colours
from pipeline.evaluation.real_clips import RealClip
from pipeline.evaluation.scoring import score
from pipeline.io import arrays, manifest
from pipeline.io.store import Store
from pipeline.io.torch_files import read_state
from pipeline.params.file import load
from pipeline.params.metrics import REAL
from pipeline.preprocessing.conditions.maps import Maps
from pipeline.preprocessing.conditions.tensors import (
    foreground_from_maps,
    frames_to_tensor,
    maps_as_tensors,
    network_input,
    tensor_to_frames,
)
from pipeline.training import setup
from pipeline.training.devices import Devices
from pipeline.training.phase_cache import PhaseCache
from pipeline.vision import visualize

NAME = "paper"
WIDTH, HEIGHT = 256, 128
SCALES = 2
WINDOW_FRAMES = {1: 3, 2: 2}
"""By the number of scales. The entry's windows, of up to 12 frames, would leave time for a quarter of the steps."""
TRAIN_FRAMES, TEST_FRAMES = 14, 24
SCORES = {"resnet_distance": "distance", "flow_distance": "flow distance", "own_flicker": "flicker"}


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.paper_training", description=__doc__)
    parser.add_argument("project", type=Path, help="folder for the project, and for phases.png")
    parser.add_argument(
        "--shares",
        type=float,
        nargs=3,
        default=[0.022, 0.0016, 0.0015],
        help="of the entry's steps: for the first scale, the second scale and pix2pixHD",
    )
    parser.add_argument("--streets", type=int, default=300)
    parser.add_argument("--threads", type=int, default=1)
    asked = parser.parse_args()
    asked.project.mkdir(parents=True, exist_ok=True)
    with chdir(asked.project):
        if not paths.PARAMS.exists():
            vid2vid("new", "--like", "exact-street", "--name", NAME)
        write_settings(asked.shares, asked.streets, asked.threads)
        vid2vid("run", NAME)
        print_scores()


def write_settings(shares: list[float], streets: int, threads: int) -> None:
    example = load(paths.PARAMS).example("cityscapes")
    phases = [phase.shortened(shares[phase.scales - 1]) for phase in example.train.phases() if phase.scales <= SCALES]
    phases = [phase.model_copy(update={"window_frames": WINDOW_FRAMES[phase.scales]}) for phase in phases]
    train = example.train.model_dump() | phases[-1].model_dump(exclude={"scales", "only_finest"})
    train.update(earlier_phases=[phase.model_dump() for phase in phases[:-1]])
    train.update(vgg_weights=None, precision="float32", checkpointing=False, log_every=20, preview_every=100)
    train["generator"].update(width=24, blocks=5, scales=SCALES)
    for name in ("image_discriminator", "video_discriminator"):
        train[name].update(width=8, scales=SCALES + 1)  # the second scale has twice the width

    image = example.train_image_generator.model_dump()
    image["generator"].update(width=24, downsamplings=3, blocks=5)
    for phase in (*image["earlier_phases"], image):
        phase["steps"] = max(1, round(phase["steps"] * shares[-1]))

    settings = YAML().load(paths.PARAMS)
    settings["machine"].update(threads=threads, workers=threads)
    entry = settings["datasets"][NAME]
    entry["source"].update(width=WIDTH, height=HEIGHT, train_clips=streets, train_frames=TRAIN_FRAMES)
    entry["source"].update(test_clips=4, test_frames=TEST_FRAMES, long_frames=0)
    entry.update(clips={"width": WIDTH, "height": HEIGHT, "frames": TRAIN_FRAMES})
    entry.update(train=train, train_image_generator=image, synthesize=example.synthesize.model_dump())
    YAML().dump(settings, paths.PARAMS)


@dataclass(frozen=True)
class Street(RealClip):
    """A test clip at the size of a phase."""

    size: tuple[int, int]

    def rgb(self, t: int) -> np.ndarray:
        return cv2.resize(super().rgb(t), self.size, interpolation=cv2.INTER_AREA)

    def maps(self) -> dict[str, np.ndarray]:
        """Returns the maps of all frames, including the first, which are not scored."""
        step, stored = WIDTH // self.size[0], Maps.of_clip(NAME, self.name).read(range(TEST_FRAMES))
        return {name: x[:, step // 2 :: step, step // 2 :: step] for name, x in stored.items()}


def print_scores() -> None:
    entry, folder = load(paths.PARAMS).entry(NAME), paths.stage(NAME, "clips")
    past, colours = entry.train.generator.past_frames, mean_colours(training_frames())
    tests = [row["clip"] for row in manifest.clips(folder, "test")]
    rows, pictures = list[list[str]](), []
    for scales in range(1, SCALES + 1):
        size = WIDTH * 2**scales // 2**SCALES, HEIGHT * 2**scales // 2**SCALES
        streets = [Street(name, range(past, TEST_FRAMES), 0, folder / name, None, size) for name in tests]
        videos = {street: trivial_videos(street, colours) for street in streets}
        for name, generator in after_each_phase(scales, tests[0]):
            for street in streets:
                videos[street][name] = generate(generator, street, scales)
        rows += score_rows(videos, entry.evaluate)
        pictures.append(videos[streets[0]][name])
    print_table(["size", "video", *SCORES.values()], rows)
    pictures.append(videos[streets[0]][REAL])
    strips = [np.hstack([cv2.resize(frame, (WIDTH, HEIGHT)) for frame in video[::7]]) for video in pictures]
    visualize.save(Path("phases.png"), np.vstack(strips))


def score_rows(videos: dict[Street, dict[str, np.ndarray]], p: params.Evaluate) -> Iterator[list[str]]:
    by_name = {street.name: {name: x.__getitem__ for name, x in found.items()} for street, found in videos.items()}
    scores = score(lambda street: by_name[street.name], [*videos], p, "cpu")
    street = next(iter(videos))
    for name in videos[street]:
        yield ["{}x{}".format(*street.size), name, *(f"{scores[name][key]:.3g}" for key in SCORES)]


def training_frames() -> Iterator[tuple[np.ndarray, np.ndarray]]:
    """Yields the first frame of each training clip, with its labels."""
    folder = paths.stage(NAME, "clips")
    for row in manifest.clips(folder, "train"):
        rgb = arrays.reading(folder / row["clip"] / "frames.zip")["rgb"][0]
        yield rgb, Maps.of_clip(NAME, row["clip"]).read([0])["label"][0]


def trivial_videos(street: Street, colours: np.ndarray) -> dict[str, np.ndarray]:
    real = np.stack([street.rgb(t) for t in range(len(street.times))])
    painted = colours[street.maps()["label"][street.times.start :]]
    return {REAL: real, "mean colours": painted, "frozen real frame": np.stack([real[0]] * len(real))}


def after_each_phase(scales: int, clip: str) -> Iterator[tuple[str, VideoGenerator]]:
    all_params = load(paths.PARAMS)
    p, machine = all_params.entry(NAME).train, all_params.machine
    generator = setup.vid2vid_trainer(p, Maps.of_clip(NAME, clip).kind, Devices("cpu")).generator
    assert isinstance(generator, VideoGenerator)
    newest_first = sorted(Store(paths.store()).phases.iterdir(), key=lambda folder: -folder.stat().st_mtime)
    caches = [PhaseCache(folder, p, {"device": machine.device, "threads": machine.threads}) for folder in newest_first]
    for number, phase in enumerate(p.phases(), start=1):
        if phase.scales == scales:
            state = next(max(states) for cache in caches if (states := [*cache.phase_folder(number).glob("[0-9]*")]))
            generator.load_state_dict(read_state(paths.training_state(state))["parts"]["generator"])
            yield f"phase {number}: {phase.steps} steps{', new scale alone' * phase.only_finest}", generator


@torch.no_grad()
def generate(generator: VideoGenerator, street: Street, scales: int) -> np.ndarray:
    """Continues the frames that pix2pixHD has made in the stage `synthesize`."""
    synthesized, kind = street.open_synthesized(paths.stage(NAME, "synthesize")), Maps.of_clip(NAME, street.name).kind
    first = [cv2.resize(synthesized(t), street.size, interpolation=cv2.INTER_AREA) for t in range(street.times.start)]
    maps = network_input(maps_as_tensors(street.maps()), kind)[None]
    made = generator(maps, foreground_from_maps(maps, kind), frames_to_tensor(np.stack(first))[None], scales=scales)
    return tensor_to_frames(made.image[0])


if __name__ == "__main__":
    main()
