"""An hour of small videos in 300 files and 30 groups, through the deployment `preprocess` and 200 training steps."""

import argparse
import time
from collections import deque
from collections.abc import Iterator
from contextlib import chdir
from itertools import cycle, islice
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np

from benchmarks.data_set_cost import Rows, set_in_params
from benchmarks.deployments import prefect_server, run_deployment, vid2vid
from benchmarks.measure import median_seconds, print_table
from pipeline import paths
from pipeline.context import StageContext
from pipeline.io import manifest, video
from pipeline.io.images.pixels import Picture, resized
from pipeline.io.store import Store, walk_files
from pipeline.params.file import load
from pipeline.preprocessing.clips import clips
from pipeline.preprocessing.clips.clip_statistics import ClipMeter
from pipeline.preprocessing.clips.sources import SourceFrame, find_sequences
from pipeline.runtime.progress import track

NAME = "hour"
GROUPS, FILES, FRAMES = 30, 10, 300
SIZE = 96, 54


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.collection", description=__doc__)
    parser.add_argument("folder", type=Path, help="a new folder for the project")
    parser.add_argument("videos", type=lambda path: Path(path).resolve(), nargs="+", help="short shots to loop")
    asked = parser.parse_args()
    asked.folder.mkdir()
    with chdir(asked.folder):
        shots = [[resized(rgb, (320, 180)) for rgb in video.frames(file)] for file in asked.videos]
        for number in track(range(GROUPS * FILES), "writing videos", GROUPS * FILES):
            write_video(shots, number // FILES, number)
        print_table(["what", "time", "result"], measure(shots, asked.videos[0]))


def write_video(shots: list[list[Picture]], group: int, number: int) -> None:
    """Plays a crop of the group's shot back and forth. Every tenth video stops halfway, with sensor noise."""
    random, shot = np.random.default_rng(number), shots[group % len(shots)]
    top, left, start = random.integers((45, 80, len(shot)))
    frames = [resized(rgb[top : top + 135, left : left + 240], SIZE) for rgb in shot]
    frames = [*islice(cycle(frames + frames[-2:0:-1]), start, start + FRAMES)]
    if number % 10 == 5:
        noise = random.normal(0, 4, (FRAMES // 2, *frames[0].shape))
        frames[FRAMES // 2 :] = (frames[FRAMES // 2] + noise).clip(0, 255).astype(np.uint8)
    Path(f"raw/scene{group:02}").mkdir(parents=True, exist_ok=True)
    video.write_mp4(Path(f"raw/scene{group:02}/{number:03}.mp4"), frames, "25/1", crf=12)


def measure(shots: list[list[Picture]], large: Path) -> Rows:
    yield ["`new`", timed("new", "raw", "--task", "edges", "--name", NAME, "--max-frames", "all"), ""]
    set_in_params(["datasets", NAME, "clips"], filters={"motion": {"min": 0.1}})
    with prefect_server() as api_url:
        yield preprocess("the first run", api_url)
        files = [*walk_files(paths.DATA / NAME)]
        yield ["the dataset", "", f"{len(files):,} files, {sum(file.stat().st_size for file in files) / 1e9:.2f} GB"]
        yield preprocess("nothing to do", api_url)
        write_video(shots, 0, GROUPS * FILES)
        yield preprocess("one added video", api_url)
        set_in_params(["datasets", NAME, "clips"], filters={"motion": {"min": 0.0}})
        yield preprocess("a lower limit", api_url)
    set_in_params(["datasets", NAME, "train"], earlier_phases=[], steps=200)
    yield ["200 training steps", timed("run", NAME, "--stage", "train"), ""]
    yield from cost_of_statistics(Path("raw/scene00/000.mp4").resolve(), SIZE)
    yield from cost_of_statistics(large, video.Video(large).size)


def timed(*arguments: str) -> str:
    start = time.monotonic()
    vid2vid(*arguments)
    return f"{time.monotonic() - start:.0f} s"


def preprocess(what: str, api_url: str) -> list[str]:
    store = Store(paths.store())
    before = {*store.keys()}
    seconds, _ = run_deployment(f"preprocess/{NAME}", api_url)
    computed = {
        stage: len({row.get("item_key") or row["key"] for row in manifest.read(paths.stage(NAME, stage))} - before)
        for stage in ("clips", "edges")
    }
    num_clips = len(manifest.read(paths.stage(NAME, "clips")))
    return [what, seconds, f"{num_clips:,} clips; cut {computed['clips']} videos, edges of {computed['edges']:,} clips"]


def cost_of_statistics(file: Path, size: tuple[int, int]) -> Iterator[list[str]]:
    """Compares the time of measuring a video's clips with that of its whole job in the stage `clips`."""
    entry = load(paths.PARAMS).entry(NAME)
    source = entry.source.model_copy(update={"path": str(file), "sequences": None, "test_groups": []})
    (sequence,) = find_sequences(source, [file.name])
    p = entry.clips.model_copy(update={"width": size[0], "height": size[1]})
    frames = [SourceFrame(rgb) for rgb in video.frames(file)]

    def cut() -> None:
        with TemporaryDirectory() as out:
            clips.run_sequence(sequence, file.parent, p, StageContext(Path(out), made_by={"key": ""}))

    def measure_clips() -> None:
        for start in range(0, len(frames) - p.frames + 1, p.frames):
            meter = ClipMeter(p.frames, "25/1")
            deque(meter.measuring(frames[start : start + p.frames]), maxlen=0)
            meter.statistics()

    seconds = median_seconds({"cut": cut, "statistics": measure_clips}, rounds=3)
    share = f"statistics take {seconds['statistics'] / seconds['cut']:.1%}"
    yield [f"`clips` for a video of {size[0]}x{size[1]}", f"{seconds['cut']:.1f} s", share]


if __name__ == "__main__":
    main()
