"""Trains models with `--quick` at 480p, and scores them at that resolution.

python -m benchmarks.resolution --paper 2k 2k-long face=VIDEO street=FOLDER person=VIDEO

2k          pretrained/street-2k on unseen rendered streets at 2048x1024, without training
2k-long     30 seconds of such a street, which take up to an hour
TASK=PATH   trains on this footage, and scores the last 30 test frames

python -m benchmarks.resolution FOLDER [ROW ...]

FOLDER has a folder for each shot, with video.mp4. The rows are:

denoising   Gaussian noise with sigma 20. Trained on six shots and scored on two others, beside FFmpeg's nlmeans
upscaling   4x, on the same shots, beside bicubic interpolation
colour      grey to colour. Trained on the first 48 frames of a shot, and scored on its last 12
edges       edges to video, on the same frames
long        plays one shot forwards and backwards for 600 frames through each model, and denoises frames of 4K

Flicker is the change of the error along the real optical flow, in levels of 255. `alone` is the same model without
past frames. Each row of DAVIS takes about five minutes on 2 cores.
"""

import argparse
import json
import resource
import time
from collections.abc import Callable, Iterator
from contextlib import chdir, nullcontext
from dataclasses import dataclass
from itertools import chain, cycle, islice
from pathlib import Path
from tempfile import TemporaryDirectory

import av.filter
import cv2
import numpy as np
import psutil  # type: ignore[import-untyped]

import vid2vid
from benchmarks.deployments import vid2vid as command
from benchmarks.measure import print_table
from benchmarks.paper_tasks import COLUMNS, Video, flicker, parse_row, psnr
from pipeline import paths
from pipeline.runtime import determinism
from pipeline.runtime.resources import cores
from pipeline.vision import visualize

TRAINING_SHOTS = ("blackswan", "camel", "dog", "drift-straight", "horsejump-high", "scooter-black")
TRAINING_FRAMES = 30
TEST_FRAMES = 12
WIDTH = 848
LONG_FRAMES = 600
NLMEANS = "s=8:p=5:r=11"
"""The best of the strengths 6, 8 and 11 on the scored frames."""


def add_noise(frames: Video) -> Video:
    random = np.random.default_rng(len(frames) + int(frames[0].sum()))
    noisy = (rgb + 20 * random.standard_normal(rgb.shape, np.float32) for rgb in frames)
    return [rgb.round().clip(0, 255).astype(np.uint8) for rgb in noisy]


def downscale(frames: Video) -> Video:
    return [cv2.resize(rgb, None, fx=1 / 4, fy=1 / 4, interpolation=cv2.INTER_AREA) for rgb in frames]


def bicubic(frames: Video) -> Video:
    return [cv2.resize(rgb, None, fx=4, fy=4, interpolation=cv2.INTER_CUBIC) for rgb in frames]


def to_grey(frames: Video) -> Video:
    return [cv2.cvtColor(cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY), cv2.COLOR_GRAY2RGB) for rgb in frames]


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
    peer: Callable[[Video], Video] | None = None
    """What the model is compared with."""
    has_unseen_shots: bool = False
    task: str = "pairs"


ROWS = {
    "denoising": Row(add_noise, nlmeans, has_unseen_shots=True),
    "upscaling": Row(downscale, bicubic, has_unseen_shots=True),
    "colour": Row(to_grey, list),
    "edges": Row(list, task="edges"),
}


def read(folder: Path, shot: str) -> Video:
    return [np.ascontiguousarray(rgb[:480, :WIDTH]) for rgb in vid2vid.read_video(folder / shot / "video.mp4")]


def write_frames(folder: Path, frames: Video) -> None:
    for t, rgb in enumerate(frames):
        visualize.save(folder / f"{t:03d}.png", rgb)


def train(name: str, row: Row, splits: dict[str, dict[str, Video]]) -> float:
    """Adds and runs the dataset, unless the project has it. Returns the seconds of the run."""
    raw = Path("raw", name)
    if not raw.exists():
        for split, shots in splits.items():
            for shot, frames in shots.items():
                write_frames(raw / (f"{split}_B" if row.task == "pairs" else split) / shot, frames)
                if row.task == "pairs":
                    write_frames(raw / f"{split}_A" / shot, row.degrade(frames))
        command("new", str(raw), "--task", row.task, "--name", name, "--quick")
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


def measure_row(name: str, folder: Path, shot: str, unseen: list[str]) -> Iterator[list[str]]:
    row = ROWS[name]
    if row.has_unseen_shots:
        training = {one: read(folder, one)[:TRAINING_FRAMES] for one in TRAINING_SHOTS if one not in unseen}
        tests = {one: read(folder, one)[:TEST_FRAMES] for one in unseen}
    else:
        frames = read(folder, shot)
        training, tests = {shot: frames[:-TEST_FRAMES]}, {shot: frames[-TEST_FRAMES:]}
    seconds = train(name, row, {"train": training, "test": tests})
    scores = json.loads((paths.stage(name, "evaluate") / "metrics.json").read_text())["vid2vid"]
    model = vid2vid.load(name)

    def alone(frames: Video) -> Video:
        return [next(model.translate([rgb])) for rgb in frames]

    of_run = [f"{scores['resnet_distance']:.3f}", f"{scores['sharpness']:.2f}", f"{seconds:.0f} s"]
    real = list(tests.values())
    yield [name, "vid2vid", *score(lambda frames: list(model.translate(frames)), row, real), *of_run]
    yield [name, "alone", *score(alone, row, real), "", "", ""]
    if row.peer:
        yield [name, "input" if row.peer is list else row.peer.__name__, *score(row.peer, row, real), "", "", ""]


def measure_long(name: str, real: Video) -> list[str]:
    """Returns the PSNR of the first and the last pass, the memory after each, and the time."""
    loop = [*real, *real[-2:0:-1]]
    length = LONG_FRAMES // len(loop) * len(loop)
    start, scores, memory = time.perf_counter(), [], []
    made = vid2vid.load(name).translate(islice(cycle(ROWS[name].degrade(loop)), LONG_FRAMES))
    for _ in range(length // len(loop)):
        scores.append(psnr(islice(made, len(loop)), loop))
        memory.append(psutil.Process().memory_info().rss / 1e9)
    cells = [f"{values[0]:.2f}, {values[-1]:.2f}" for values in (scores, memory)]
    return [name, *cells, f"{time.perf_counter() - start:.0f} s"]


def peak_memory_at_4k(name: str, real: Video) -> float:
    """Returns the peak memory of `vid2vid synthesize`, in GB. No earlier command may have needed more."""
    write_frames(Path("4k"), ROWS[name].degrade([cv2.resize(rgb, (3840, 2160)) for rgb in real[:4]]))
    command("synthesize", "--model", name, "--video", "4k", "--frames-per-second", "25", "--out", "4k.mp4")
    return resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss / 1e6


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", nargs="?", type=lambda text: Path(text).resolve())
    parser.add_argument("rows", nargs="*", default=[*ROWS, "long"], metavar="ROW")
    parser.add_argument("--shot", default="camel", help="for colour and edges")
    parser.add_argument("--unseen", nargs="+", default=["libby", "car-shadow"], help="for denoising and upscaling")
    parser.add_argument("--project", type=Path, help="keep the datasets in this folder, or use those that it has")
    parser.add_argument("--paper", nargs="+", type=parse_row, metavar="ROW", help="rows of the paper's tasks")
    parser.add_argument("--threads", type=int, default=min(2, cores()), help="for scoring")
    arguments = parser.parse_args()
    if bool(arguments.folder) == bool(arguments.paper):
        parser.error("give either FOLDER or --paper")
    folder = arguments.folder
    determinism.make_reproducible("cpu", arguments.threads)
    with nullcontext(arguments.project) if arguments.project else TemporaryDirectory() as project, chdir(project):
        if arguments.paper:
            return print_table(COLUMNS, chain.from_iterable(arguments.paper))
        names = [name for name in arguments.rows if name in ROWS]
        rows = [cells for name in names for cells in measure_row(name, folder, arguments.shot, arguments.unseen)]
        print_table(["row", "method", "PSNR", "flicker", "s a frame", "distance", "sharpness", "run"], rows)
        if "long" in arguments.rows:
            trained = [name for name in ROWS if Path("raw", name).exists()]
            shots = {name: arguments.unseen[0] if ROWS[name].has_unseen_shots else arguments.shot for name in trained}
            rows = [measure_long(name, read(folder, shot)[-TEST_FRAMES:]) for name, shot in shots.items()]
            print_table(["600 frames", "PSNR: first, last pass", "GB: first, last pass", "time"], rows)
            if "denoising" in trained:
                print(f"Denoising at 4K: {peak_memory_at_4k('denoising', read(folder, arguments.shot)):.1f} GB")


if __name__ == "__main__":
    main()
