"""Compares `vid2vid synthesize` with another checkout: its cost for a short and a long video, and a refiner's speed.

MODEL is an exported model of pairs with a refiner, which both checkouts can load. VIDEO is any real footage.
`--kills N` also kills a run at N random moments, and compares its result with that of an uninterrupted run.
"""

import argparse
import os
import random
import subprocess
import sys
import time
from contextlib import suppress
from json import loads
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np
import pandas as pd
import psutil  # type: ignore[import-untyped]

HERE = Path(__file__).parents[1]
TIMED_FRAMES = 40

SYNTHESIZE = """
import sys
from pathlib import Path
from pipeline.cli.main import main
from models.frame_generator import FrameGenerator

def running(*arguments, running=FrameGenerator.running):
    FrameGenerator.running = running
    Path("started").touch()
    return running(*arguments)

FrameGenerator.running = running
main(["synthesize", *sys.argv[1:]])
"""

FRAME_ON_REQUEST = """
import sys, time, numpy, vid2vid
from pipeline.runtime.determinism import make_reproducible

make_reproducible("cpu", 1)
frames, kept = vid2vid.load(sys.argv[1]).translate(sys.argv[2]), []
for _ in sys.stdin:
    start = time.perf_counter()
    kept.append(next(frames))
    print(time.perf_counter() - start, flush=True)
numpy.save(sys.argv[3], kept)
"""


def start(checkout: Path, program: str, folder: Path, *arguments: object) -> subprocess.Popen[str]:
    environment = os.environ | {"PYTHONPATH": str(checkout), "V2V_MACHINE_THREADS": "1", "V2V_PROGRESS_SECONDS": "60"}
    command = [sys.executable, "-c", program, *map(str, arguments)]
    return subprocess.Popen(
        command, cwd=folder, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    )


def make_input(video: Path, model: Path, out: Path, size: tuple[int, int], seconds: float, filters: str = "") -> Path:
    """Loops the video, with a tone, at the resolution that gives results of this size."""
    scale = loads((model / "generator.json").read_text())["input_scale"]
    filters = f"fps=25,scale={round(size[0] / scale)}:{round(size[1] / scale)},setsar=1{filters}"
    inputs = ["-stream_loop", "-1", "-i", str(video), "-f", "lavfi", "-i", "sine", "-map", "0:v", "-map", "1:a"]
    options = ["-t", str(seconds), "-vf", filters, "-fps_mode", "vfr", "-pix_fmt", "yuv444p"]
    subprocess.run(["ffmpeg", "-v", "error", *inputs, *options, str(out)], check=True)
    return out


def measure_cost(checkout: Path, model: Path, video: Path, *, whole: bool) -> dict[str, float]:
    """Unless `whole`, the run is stopped at its first frame."""
    with TemporaryDirectory() as temporary:
        folder, begun = Path(temporary), time.time()
        process = start(checkout, SYNTHESIZE, folder, "--model", model, "--video", video, "--out", "out.mp4")
        memory = encoded = other = 0
        while process.poll() is None:
            is_last = not whole and (folder / "started").exists()
            with suppress(OSError, psutil.Error):  # files come and go
                memory = max(memory, psutil.Process(process.pid).memory_info().rss)
                sizes = [(file.suffix == ".mp4", file.stat().st_size) for file in folder.glob(".unfinished*/**/*.*")]
                encoded = max(encoded, sum(size for is_video, size in sizes if is_video))
                other = max(other, sum(size for is_video, size in sizes if not is_video))
            if is_last:
                process.kill()
            time.sleep(0.2)
        assert process.returncode == 0 or not whole
        first = (folder / "started").stat().st_mtime - begun
    return {
        "first frame, s": first,
        "memory, MB": memory / 1e6,
        "temporary, MB": other / 1e6,
        "encoded, MB": encoded / 1e6,
    }


def compare_speed(other: Path, model: Path, video: Path) -> None:
    """The checkouts take turns frame by frame on one core, so that a busy host slows down both."""
    folder = video.parent
    sides = [start(checkout, FRAME_ON_REQUEST, folder, model, video, n) for n, checkout in enumerate((HERE, other))]
    if sys.platform == "linux":
        for side in sides:
            os.sched_setaffinity(side.pid, {min(os.sched_getaffinity(0))})
    seconds = np.zeros((TIMED_FRAMES, 2))
    for t, n in np.ndindex(seconds.shape):
        request, answer = sides[n].stdin, sides[n].stdout
        assert request and answer
        print(file=request, flush=True)
        seconds[t, n] = float(answer.readline())
    for side in sides:
        side.communicate()
    difference = np.abs(np.load(folder / "0.npy").astype(int) - np.load(folder / "1.npy")).max()
    for title, (own, others) in {
        "median": np.median(seconds, axis=0),
        "mean, with reading": seconds.mean(axis=0),
    }.items():
        print(f"848x480, {title}: {1000 * own:.0f} ms a frame against {1000 * others:.0f} ms, or {own / others:.2f}")
    print(f"The frames differ by at most {difference} of 255 levels.")


def compare_after_kills(model: Path, video: Path, kills: int) -> None:
    folder = video.parent
    options = "--model", model, "--video", video, "--out"
    assert start(HERE, SYNTHESIZE, folder, *options, "whole.mp4").wait() == 0
    seconds = time.time() - (folder / "started").stat().st_mtime
    for _ in range(kills):
        (folder / "started").unlink()
        process = start(HERE, SYNTHESIZE, folder, *options, "killed.mp4")
        while not (folder / "started").exists() and process.poll() is None:
            time.sleep(0.05)
        time.sleep(random.uniform(0, 1.5 * seconds / kills))
        process.kill()
        assert process.wait(), "the run has ended before it was killed"
    assert start(HERE, SYNTHESIZE, folder, *options, "killed.mp4").wait() == 0
    is_equal = (folder / "whole.mp4").read_bytes() == (folder / "killed.mp4").read_bytes()
    print(f"After {kills} kills: equal bytes: {is_equal}; temporary files: {len([*folder.glob('.unfinished*')])}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for name in ("model", "video", "checkout"):
        parser.add_argument(name, type=lambda text: Path(text).resolve())
    parser.add_argument("--minutes", type=float, nargs="*", default=[1, 10])
    parser.add_argument("--kills", type=int, default=0)
    args = parser.parse_args()
    with TemporaryDirectory() as temporary:
        folder = Path(temporary)
        large = make_input(args.video, args.model, folder / "large.mp4", (848, 480), TIMED_FRAMES / 25)
        compare_speed(args.checkout, args.model, large)
        rows = {}
        for minutes in args.minutes:
            video = make_input(args.video, args.model, folder / f"{minutes}.mp4", (160, 90), 60 * minutes)
            rows[f"{minutes:g} min"] = measure_cost(HERE, args.model, video, whole=True)
            rows[f"{minutes:g} min, other, up to its first frame"] = measure_cost(
                args.checkout, args.model, video, whole=False
            )
        print(pd.DataFrame(rows).T.round(1).to_string(), flush=True)
        if args.kills:
            varying = make_input(args.video, args.model, folder / "varying.mp4", (160, 90), 120, r",select=mod(n\,7)")
            compare_after_kills(args.model, varying, args.kills)


if __name__ == "__main__":
    main()
