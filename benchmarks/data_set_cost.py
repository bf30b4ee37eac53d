"""Bytes and CPU time of a dataset that `new --for diffusion` makes, against ffmpeg, PyAV and lossless frames.

Needs the programs ffmpeg and GNU time.
"""

import argparse
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import chdir
from functools import partial
from itertools import cycle
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

import av
import cv2
import numpy as np
from av.video.reformatter import VideoReformatter

import vid2vid
from benchmarks.measure import median_seconds, print_table
from flows import environment
from pipeline import paths, weights
from pipeline.engine.checks.disk_space import folder_bytes
from pipeline.io.video import stored
from pipeline.project import edit_params
from pipeline.project.for_diffusion import FRAMES

FFMPEG = ("ffmpeg", "-nostdin", "-v", "error", "-y", "-threads", "1")
SAME_FRAMES = "fps=16,scale=832:480:force_original_aspect_ratio=increase,crop=832:480"
ENCODER = ("-an", "-threads", "1", "-preset", "veryfast", "-crf", "12", "-g", "8")
Rows = Iterator[list[str]]


class Cost(NamedTuple):
    seconds: float
    """CPU time of all processes."""
    kilobytes: float
    """Memory of the largest one."""


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.data_set_cost", description=__doc__)
    parser.add_argument("folder", type=Path, nargs="?", help="wide mp4 videos; default: 16 copies of a demo video")
    parser.add_argument("--many", type=int, default=1000, help="number of videos for `new`; default: 1000")
    asked = parser.parse_args()
    videos = sorted(asked.folder.resolve().rglob("*.mp4")) if asked.folder else [weights.path_of("demo-person")] * 16
    if not (videos and shutil.which("ffmpeg") and shutil.which("time")):
        sys.exit("error: install ffmpeg and time" if videos else f"error: {asked.folder} has no mp4 videos")
    with TemporaryDirectory() as project, chdir(project):
        print_table(["with `--for diffusion`", "ours", "other side", "ratio", "aim"], measured(videos, asked.many))


def measured(videos: list[Path], many: int) -> Rows:
    put(videos, len(videos), "mine")
    made = new("mine").seconds
    set_in_params(["machine"], workers=1, stall_seconds=None)  # so that the time of the worker is counted
    ffmpeg = sum(cost(*FFMPEG, "-i", video, "-vf", SAME_FRAMES, *ENCODER, "out.mp4").seconds for video in videos)
    made += cut("mine").seconds
    yield row("CPU time of `new` and `clips`, against ffmpeg", made, ffmpeg, "s", "2")
    made += command("run", "mine", "--stage", "dataset").seconds
    page = command("run", "mine", "--stage", "quality_page").seconds
    yield row("`quality_page`, against the dataset with edges", page, made, "s", "0.2")
    exported = command("export-dataset", "mine", "export", "--for", "diffusion").seconds
    yield row("`export-dataset` with edges, against ffmpeg", exported, ffmpeg, "s", "1")
    yield from against_lossless()
    yield from reading()
    yield from many_videos(videos, many)
    yield from tenfold(videos[0])


def against_lossless() -> Rows:
    new("exact", folder="mine")
    set_in_params(["datasets", "exact", "clips"], storage="lossless")
    command("run", "exact", "--stage", "dataset")
    pairs = zip(whole_clips("mine"), whole_clips("exact"), strict=True)
    psnr = [cv2.PSNR(*(clip["rgb"].flatten(0, 1).numpy() for clip in pair)) for pair in pairs]
    title = f"bytes of the frames, against lossless ones; {min(psnr):.1f} to {max(psnr):.1f} dB a clip"
    yield row(title, megabytes("mine"), megabytes("exact"), "MB", "0.1")


def reading() -> Rows:
    clips = whole_clips("mine")
    chosen = range(0, len(clips), 1 + len(clips) // 8)
    files = [paths.stage("mine", "clips") / clips.clips["clip"][n] / "frames.mp4" for n in chosen]
    others = {
        "PyAV alone, for the same pixels": partial(with_pyav, files, interpolation=stored.TO_RGB),
        "PyAV's default colours, which depend on the processor": partial(with_pyav, files),
    }
    seconds = median_seconds({"ours": lambda: [len(clips[n]) for n in chosen], **others}, rounds=3)
    for name, aim in zip(others, ("1.2", ""), strict=True):
        yield row(f"whole clips in `open_dataset`, against {name}", seconds["ours"], seconds[name], "s", aim)


def with_pyav(files: list[Path], **options: Any) -> None:
    reformatter: Any = VideoReformatter()
    convert = partial(reformatter.reformat, format="rgb24", threads=1, **options)
    for file in files:
        with av.open(str(file)) as container:
            container.streams.video[0].codec_context.thread_count = 1
            np.stack([convert(frame).to_ndarray() for frame in container.decode(video=0)])


def many_videos(videos: list[Path], count: int) -> Rows:
    put(videos, 1, "one")
    put(videos, count, "many")
    start = time.process_time()
    for file in Path("many").iterdir():
        av.open(str(file)).close()
    opening = time.process_time() - start
    ours = new("many").seconds - new("one").seconds
    yield row(f"`new` on {count:,} videos without its start, against opening each", ours, opening, "s", "3")


def tenfold(video: Path) -> Rows:
    """One long video is harder on the memory than many short ones."""
    for name, times in {"short": 2, "long": 20}.items():
        Path(name).mkdir()
        cost(*FFMPEG, "-stream_loop", times - 1, "-i", video, "-an", "-c", "copy", f"{name}/video.mp4")
        new(name)
    long, short = cut("long"), cut("short")
    yield row("a video of ten times the length: CPU time of `clips`", long.seconds, short.seconds, "s", "10")
    yield row("its bytes", megabytes("long"), megabytes("short"), "MB", "10")
    yield row("its memory", long.kilobytes / 1000, short.kilobytes / 1000, "MB", "1")


def put(videos: list[Path], count: int, folder: str) -> None:
    """Fills a new folder with this many of the videos. Each gets its own padding, or copies would count once."""
    Path(folder).mkdir()
    for number, video in zip(range(count), cycle(videos)):
        free_box = (8 + number).to_bytes(4, "big") + b"free" + bytes(number)
        Path(folder, f"{number}.mp4").write_bytes(video.read_bytes() + free_box)


def set_in_params(place: list[str], **settings: object) -> None:
    with edit_params.editing() as content:
        for name, value in settings.items():
            edit_params.put(content, [*place, name], value)


def new(name: str, folder: str = "") -> Cost:
    return command("new", folder or name, "--task", "edges", "--name", name, "--for", "diffusion")


def cut(name: str) -> Cost:
    return command("stage", "clips", "--dataset", name)


def command(*arguments: str) -> Cost:
    return cost(sys.executable, "-m", "pipeline", *arguments)


def cost(*program: object) -> Cost:
    timed = ["time", "--format", "%U %S %M", "--output", "cost.txt", *map(str, program)]
    subprocess.run(timed, env=environment.variables(**{environment.API_URL: ""}), stdout=sys.stderr, check=True)
    user, system, kilobytes = map(float, Path("cost.txt").read_text().split())
    return Cost(user + system, kilobytes)


def whole_clips(name: str) -> Any:
    return vid2vid.open_dataset(name, frames=FRAMES, maps=["rgb"])


def megabytes(name: str) -> float:
    return folder_bytes(paths.stage(name, "clips")) / 1e6


def row(title: str, ours: float, other: float, unit: str, aim: str) -> list[str]:
    return [title, f"{ours:.1f} {unit}", f"{other:.1f} {unit}", f"{ours / other:.2f}", aim]


if __name__ == "__main__":
    main()
