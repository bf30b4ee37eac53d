"""CPU time and bytes of preprocessing, against a one-pass script, another checkout and lossless storage.

Each option adds its rows. Videos are looped to the length that a row needs. Needs the program ffmpeg.
"""

import argparse
import json
import resource
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import chdir
from dataclasses import dataclass
from functools import partial
from itertools import chain
from pathlib import Path
from tempfile import TemporaryDirectory
from timeit import timeit

import cv2
import numpy as np

from benchmarks.data_set_cost import FFMPEG, Rows, set_in_params
from benchmarks.measure import print_table
from flows import environment
from pipeline import paths
from pipeline.engine.checks.disk_space import folder_bytes
from pipeline.io import manifest, video
from pipeline.io.video import decoding
from pipeline.params.metrics import format_score
from pipeline.preprocessing.clips.sources.cityscapes import SNIPPET, TRAIN
from pipeline.runtime.hashing import file_sha256

HERE = Path(__file__).parent
EDGES = "--task", "edges", "--gpus", "1"
QUICK = "--quick", "--resolution", "480p"
SNIPPETS = 6
HOUR = 90_000
LIMITS = "--max-frames", "3000", "--test-frames", "300"


@dataclass
class Project:
    """A project with the dataset `mine`, and the time that its commands have taken."""

    folder: Path
    checkout: Path = paths.CHECKOUT
    cpu_seconds: float = 0
    wall_seconds: float = 0

    def python(self, *arguments: object) -> str:
        self.folder.mkdir(exist_ok=True)
        variables = environment.variables(PYTHONPATH=str(self.checkout), PYTHONSAFEPATH="1", PREFECT_API_URL="")
        cpu, wall = cpu_of_children(), time.monotonic()
        printed = subprocess.check_output([sys.executable, *map(str, arguments)], cwd=self.folder, env=variables)
        self.cpu_seconds += cpu_of_children() - cpu
        self.wall_seconds += time.monotonic() - wall
        return printed.decode()

    def new(self, footage: Path, *options: str, workers: int = 1) -> Project:
        self.python("-m", "pipeline", "new", footage, "--name", "mine", *options)
        with chdir(self.folder):  # a single worker is then the command's own process, so its CPU time is counted
            set_in_params(["machine"], workers=workers, threads=1, stall_seconds=None)
        return self

    def run(self, stage: str = "dataset") -> Project:
        self.python("-m", "pipeline", "run", "mine", "--stage", stage)
        return self

    def output(self, stage: str) -> Path:
        return self.folder / paths.stage("mine", stage)


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.preprocessing", description=__doc__)
    for option, help_text in {
        "--speed": "720p videos for the time and bytes of `--task edges`; the first also for two workers",
        "--hour": "a video for `new` on an hour",
        "--sampling": "720p shots, which are joined, for the time to `clips` where little of an hour is used",
        "--face": "a video of a face",
        "--street": "a video of a street",
        "--cityscapes": "a folder of PNG images, which are upscaled to snippets of Cityscapes",
        "--batches": "a 720p video for reading training batches",
        "--scores": "a video to train on with both storages",
    }.items():
        parser.add_argument(option, type=lambda path: Path(path).resolve(), nargs="+", default=[], help=help_text)
    parser.add_argument("--checkout", type=Path, help="the other side of --face, --street, --cityscapes and --batches")
    parser.add_argument("--frames", type=int, default=3000, help="for --speed; default: 3000")
    asked = parser.parse_args()
    if not asked.checkout and (asked.face or asked.street or asked.cityscapes or asked.batches):
        parser.error("--face, --street, --cityscapes and --batches need --checkout")
    other = (asked.checkout or paths.CHECKOUT).resolve()
    groups = [
        *(speed(file, asked.frames, with_two_workers=file == asked.speed[0]) for file in asked.speed),
        *map(new_on_an_hour, asked.hour),
        *([sampling(asked.sampling)] if asked.sampling else []),
        *(against_checkout(file, other, "face") for file in asked.face),
        *(against_checkout(file, other, "street") for file in asked.street),
        *(cityscapes(folder, other) for folder in asked.cityscapes),
        *(batches(file, other) for file in asked.batches),
        *map(scores, asked.scores),
    ]
    print_table(["what", "ours", "other side", "ratio"], chain.from_iterable(map(in_temporary_folder, groups)))


def in_temporary_folder(rows: Rows) -> Rows:
    with TemporaryDirectory() as folder, chdir(folder):
        yield from rows


def speed(file: Path, num_frames: int, *, with_two_workers: bool) -> Rows:
    footage, script = looped(file, num_frames), Project(Path("script"))
    num_frames = int(script.python(HERE / "one_pass.py", footage, "out"))
    ours = Project(Path("one")).new(footage, *EDGES).run()
    speed = f"{num_frames / ours.cpu_seconds:.1f} frames a second"
    yield row(
        f"{file.stem}: CPU seconds to `dataset` ({speed}), against one pass", ours.cpu_seconds, script.cpu_seconds
    )
    clips = manifest.clips(ours.output("clips"), "train")
    folders = [ours.output(stage) / clip["clip"] for stage in ("clips", "optical_flow", "edges") for clip in clips]
    kilobytes = sum(map(folder_bytes, folders)) / sum(clip["num_frames"] for clip in clips) / 1000
    yield row("kB of a training frame with its maps", kilobytes, folder_bytes(script.folder) / num_frames / 1000)
    if with_two_workers:
        two = Project(Path("two")).new(footage, *EDGES, workers=2).run()
        yield row("wall seconds with two workers, against one", two.wall_seconds, ours.wall_seconds)


def new_on_an_hour(file: Path) -> Rows:
    rate = video.Video(file).frames_per_second
    hour, short = (Project(Path(f"of{s}")).new(looped(file, round(s * rate)), *EDGES) for s in (3600, 10))
    yield row("CPU seconds of `new` on an hour, against ten seconds", hour.cpu_seconds, short.cpu_seconds)


def sampling(shots: list[Path]) -> Rows:
    """Hashing and reading the timestamps grow with the footage. They are included, and also have rows of their own."""
    joined = joined_at_720p(shots)
    hour, minute = looped(joined, HOUR), looped(joined, HOUR // 60)
    long, short = (Project(Path(file.stem)).new(file, *EDGES[:2], "--quick").run("clips") for file in (hour, minute))
    yield row("`--quick`: CPU seconds to `clips` on an hour, against a minute", long.cpu_seconds, short.cpu_seconds)
    for title, read in {"hashing": file_sha256, "reading the timestamps": decoding.read_times}.items():
        seconds = [timeit(partial(read, file), timer=time.process_time, number=1) for file in (hour, minute)]
        yield row(f"of these, {title}", *seconds)
    Path("twelve").mkdir()
    for number in range(12):  # copies would count once
        looped(joined, HOUR // 12 + number).rename(f"twelve/{number}.mp4")
    sampled = Project(Path("sampled")).new(Path("twelve").absolute(), *EDGES, *LIMITS).run("clips")
    whole = Project(Path("whole")).new(looped(joined, 3300), *EDGES, *LIMITS).run("clips")
    yield row("3,000 frames of an hour in 12 files, against a video of them", sampled.cpu_seconds, whole.cpu_seconds)
    for split in ("train", "test"):
        tables = (manifest.clips(project.output("clips"), split) for project in (sampled, whole))
        yield row(f"their frames in the split {split}", *(sum(clip["num_frames"] for clip in own) for own in tables))


def joined_at_720p(shots: list[Path]) -> Path:
    """Joins the shots by cuts, at 25 frames per second, with a keyframe every 60 frames."""
    inputs = [word for shot in shots for word in ("-i", str(shot))]
    scaled = "".join(f"[{n}:v]scale=1280:720,setsar=1,fps=25[v{n}];" for n in range(len(shots)))
    graph = scaled + "".join(f"[v{n}]" for n in range(len(shots))) + f"concat={len(shots)}"
    encoder = "-an", "-g", "60", "-sc_threshold", "0", "-preset", "veryfast", "-pix_fmt", "yuv420p"
    subprocess.run([*FFMPEG, *inputs, "-filter_complex", graph, *encoder, "joined.mp4"], check=True)
    return Path("joined.mp4")


def against_checkout(file: Path, checkout: Path, task: str) -> Rows:
    ours, other = (project.new(file, "--task", task, *QUICK).run() for project in both_sides(checkout))
    yield row(f"{task}: CPU seconds to `dataset`, against the other checkout", ours.cpu_seconds, other.cpu_seconds)


def cityscapes(images: Path, checkout: Path) -> Rows:
    city = Path("raw", TRAIN, "aachen").absolute()
    city.mkdir(parents=True)
    for t, file in enumerate(sorted(images.glob("*.png"))[:SNIPPET]):
        large = cv2.resize(cv2.imread(str(file)), (2048, 1024), interpolation=cv2.INTER_CUBIC)
        cv2.imwrite("frame.png", large, [cv2.IMWRITE_PNG_COMPRESSION, 3])
        for number in range(SNIPPETS):
            shutil.copyfile("frame.png", city / f"aachen_{number:06d}_{t:06d}_leftImg8bit.png")
    Path("raw/gtFine").mkdir()
    road = np.full((1024, 2048), 7, np.uint8)
    for number in range(SNIPPETS):
        cv2.imwrite(f"raw/gtFine/aachen_{number:06d}_000019_gtFine_labelIds.png", road)
    seconds = []
    for project in both_sides(checkout):
        project.new(Path("raw").absolute(), "--like", "cityscapes").cpu_seconds = 0
        project.python("-m", "pipeline", "stage", "clips", "--dataset", "mine")
        seconds.append(project.cpu_seconds)
    yield row("`cityscapes`: CPU seconds of `clips`, against the other checkout", *seconds)


def batches(file: Path, checkout: Path) -> Rows:
    ours, other = both_sides(checkout)
    ours.new(file, *EDGES, "--storage", "video").run()
    other.new(file, *EDGES).run()
    new, old = (json.loads(project.python(HERE / "batch_reading.py")) for project in (ours, other))
    for phase in new:
        yield row(f"CPU milliseconds to read a batch, against the other checkout: {phase}", new[phase], old[phase])


def scores(file: Path) -> Rows:
    results = []
    for storage in ("video", "lossless"):
        project = Project(Path(storage)).new(file, "--task", "edges", *QUICK, "--storage", storage).run("evaluate")
        results.append(json.loads((project.output("evaluate") / "metrics.json").read_text())["vid2vid"])
    for metric in ("resnet_distance", "warping_error", "psnr"):
        yield row(f"`{metric}` after training on video, against lossless clips", *(one[metric] for one in results))


def both_sides(checkout: Path) -> Iterator[Project]:
    yield Project(Path("ours"))
    yield Project(Path("other"), checkout)


def looped(file: Path, num_frames: int) -> Path:
    result = Path(f"looped{num_frames}.mp4").absolute()
    arguments = "-stream_loop", "-1", "-i", file, "-an", "-frames:v", num_frames, "-c", "copy", result
    subprocess.run([*FFMPEG, *map(str, arguments)], check=True)
    return result


def cpu_of_children() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def row(title: str, ours: float, other: float) -> list[str]:
    return [title, format_score(ours), format_score(other), f"{ours / other:.2f}"]


if __name__ == "__main__":
    main()
