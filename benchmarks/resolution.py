"""Trains models for denoising and upscaling with `--quick` at 480p, and scores them on two unseen shots of DAVIS.

denoising   Gaussian noise with sigma 20, beside FFmpeg's nlmeans
upscaling   4x, beside bicubic interpolation

Flicker is the change of the error along the real optical flow, in levels of 255.
Each row takes about five minutes on 2 cores.
"""

import argparse
import json
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import chdir, nullcontext
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

import av.filter
import cv2
import numpy as np

import vid2vid
from benchmarks.measure import print_table
from flows import environment
from pipeline import paths
from pipeline.io.images.pixels import Picture
from pipeline.runtime import determinism
from pipeline.runtime.resources import cores
from pipeline.vision import visualize, warping

TRAINING_SHOTS = ("blackswan", "camel", "dog", "drift-straight", "horsejump-high", "scooter-black")
TEST_SHOTS = ("libby", "car-shadow")
TRAINING_FRAMES = 30
TEST_FRAMES = 12
WIDTH = 848
NLMEANS = "s=8:p=5:r=11"
"""The best of the strengths 6, 8 and 11 on the scored frames."""

Video = list[Picture]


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


def add_noise(frames: Video) -> Video:
    random = np.random.default_rng(len(frames) + int(frames[0].sum()))
    noisy = (rgb + 20 * random.standard_normal(rgb.shape, np.float32) for rgb in frames)
    return [rgb.round().clip(0, 255).astype(np.uint8) for rgb in noisy]


def downscale(frames: Video) -> Video:
    return [cv2.resize(rgb, None, fx=1 / 4, fy=1 / 4, interpolation=cv2.INTER_AREA) for rgb in frames]


def bicubic(frames: Video) -> Video:
    return [cv2.resize(rgb, None, fx=4, fy=4, interpolation=cv2.INTER_CUBIC) for rgb in frames]


def nlmeans(frames: Video) -> Video:
    height, width = frames[0].shape[:2]
    graph = av.filter.Graph()
    graph.threads = 2
    source = graph.add("buffer", f"video_size={width}x{height}:pix_fmt=rgb24:time_base=1/25")
    filters = [graph.add("format", "yuv444p"), graph.add("nlmeans", NLMEANS), graph.add("format", "rgb24")]
    graph.link_nodes(source, *filters, graph.add("buffersink")).configure()
    denoised = []
    for rgb in frames:
        graph.vpush(av.VideoFrame.from_ndarray(np.ascontiguousarray(rgb), format="rgb24"))
        denoised.append(graph.vpull().to_ndarray())
    return denoised


@dataclass(frozen=True)
class Row:
    degrade: Callable[[Video], Video]
    """Makes the input of a target."""
    baseline: Callable[[Video], Video]


ROWS = {"denoising": Row(add_noise, nlmeans), "upscaling": Row(downscale, bicubic)}


def read(folder: Path, shot: str) -> Video:
    return [np.ascontiguousarray(rgb[:480, :WIDTH]) for rgb in vid2vid.read_video(folder / shot / "video.mp4")]


def write_frames(folder: Path, frames: Video) -> None:
    for t, rgb in enumerate(frames):
        visualize.save(folder / f"{t:03d}.png", rgb)


def command(*arguments: str) -> None:
    """Runs a command of `vid2vid` in a new process, without a Prefect server."""
    without_server = environment.variables(**{environment.API_URL: ""})
    subprocess.run([sys.executable, "-m", "pipeline", *arguments], env=without_server, stdout=sys.stderr, check=True)


def train(name: str, row: Row, splits: dict[str, dict[str, Video]]) -> float:
    """Adds and runs the dataset, unless the project has it. Returns the seconds of the run."""
    raw = Path("raw", name)
    if not raw.exists():
        for split, shots in splits.items():
            for shot, frames in shots.items():
                write_frames(raw / f"{split}_A" / shot, row.degrade(frames))
                write_frames(raw / f"{split}_B" / shot, frames)
        command("new", str(raw), "--task", "pairs", "--name", name, "--quick")
    start = time.perf_counter()
    command("run", name)
    return time.perf_counter() - start


def score(method: Callable[[Video], Video], row: Row, tests: list[Video]) -> list[str]:
    """Returns the PSNR, the flicker and the seconds for a frame."""
    inputs = [row.degrade(real) for real in tests]
    start = time.perf_counter()
    pairs = [(method(frames), real) for frames, real in zip(inputs, tests, strict=True)]
    seconds = (time.perf_counter() - start) / sum(map(len, tests))
    return [*(f"{np.mean([measure(*pair) for pair in pairs]):.2f}" for measure in (psnr, flicker)), f"{seconds:.2f}"]


def measure_row(name: str, folder: Path) -> Iterator[list[str]]:
    row = ROWS[name]
    training = {shot: read(folder, shot)[:TRAINING_FRAMES] for shot in TRAINING_SHOTS}
    tests = {shot: read(folder, shot)[:TEST_FRAMES] for shot in TEST_SHOTS}
    seconds = train(name, row, {"train": training, "test": tests})
    scores = json.loads((paths.stage(name, "evaluate") / "metrics.json").read_text())["vid2vid"]
    model = vid2vid.load(name)
    of_run = [f"{scores['resnet_distance']:.3f}", f"{scores['sharpness']:.2f}", f"{seconds:.0f} s"]
    real = list(tests.values())
    yield [name, "vid2vid", *score(lambda frames: list(model.translate(frames)), row, real), *of_run]
    yield [name, row.baseline.__name__, *score(row.baseline, row, real), "", "", ""]


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks.resolution", description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("davis", metavar="DAVIS", type=Path, help="has a folder for each shot, with video.mp4")
    parser.add_argument("rows", nargs="*", choices=ROWS, help="default: both")
    parser.add_argument("--project", type=Path, help="keep the datasets in this folder, or use those that it has")
    parser.add_argument("--threads", type=int, default=min(2, cores()), help="for scoring")
    arguments = parser.parse_args()
    folder = arguments.davis.resolve()
    determinism.make_reproducible("cpu", arguments.threads)
    with nullcontext(arguments.project) if arguments.project else TemporaryDirectory() as project, chdir(project):
        rows = [cells for name in arguments.rows or ROWS for cells in measure_row(name, folder)]
    print_table(["row", "method", "PSNR", "flicker", "s a frame", "distance", "sharpness", "run"], rows)


if __name__ == "__main__":
    main()
