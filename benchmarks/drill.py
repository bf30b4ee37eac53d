"""Runs `preprocess/drill` on tiny videos, five of them bad, while one worker is killed and one is stopped.

It must end by itself, with the files of an undisturbed `vid2vid run` in another project.
"""

import argparse
import signal
import sys
import time
from contextlib import chdir, suppress
from pathlib import Path
from threading import Thread

import numpy as np
import psutil  # type: ignore[import-untyped]

from benchmarks.deployments import prefect_server, run_deployment, vid2vid
from benchmarks.measure import print_table
from pipeline import paths
from pipeline.io import manifest, video
from pipeline.io.store import walk_files
from pipeline.project import edit_params
from pipeline.runtime.hashing import file_sha256

NAME = "drill"
STALL_SECONDS = 30
ACCIDENTS = {"clips": signal.SIGKILL, "optical_flow": signal.SIGSTOP}
"""What happens to a worker of each stage."""


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.drill", description=__doc__)
    parser.add_argument("folder", type=Path, help="new folder for the videos and both projects")
    parser.add_argument("--videos", type=int, default=300)
    asked = parser.parse_args()
    raw = asked.folder.resolve() / "raw"
    write_videos(raw, asked.videos)

    with chdir(new_project(raw, "undisturbed")):
        for stage in ("dataset", "quality_page"):
            vid2vid("run", NAME, "--stage", stage)
        expected = hashes()
    with chdir(new_project(raw, "disturbed")), prefect_server() as api_url:
        accidents = [Thread(target=hit_a_worker, args=accident, daemon=True) for accident in ACCIDENTS.items()]
        for thread in accidents:
            thread.start()
        seconds, result = run_deployment(f"preprocess/{NAME}", api_url)
        found, left_out = hashes(), manifest.read_left_out(paths.stage(NAME, "clips"))

    hit = sum(not thread.is_alive() for thread in accidents)
    equal = f"{len(found.items() & expected.items())} of {len(found.keys() | expected.keys())}"
    row = [str(asked.videos), str(len(left_out)), str(hit), seconds, result, equal]
    print_table(["videos", "left out", "workers hit", "time", "result", "equal files"], [row])
    if found != expected or hit < len(ACCIDENTS):
        sys.exit("error: the drill has failed")


def write_videos(raw: Path, number: int) -> None:
    raw.mkdir(parents=True)
    files = [raw / f"{seed:04d}.mp4" for seed in range(number)]
    empty, text, early_end, late_end, short = files[:: number // 5][:5]
    for seed, file in enumerate(files):
        wall = np.random.default_rng(seed).integers(0, 255, (8, 24, 3), np.uint8).repeat(4, axis=0).repeat(4, axis=1)
        video.write_mp4(file, (wall[:, t : t + 64].copy() for t in range(5 if file == short else 24)), "25/1", crf=18)
    empty.write_bytes(b"")
    text.write_text("<html>404 Not Found</html>")
    early_end.write_bytes(early_end.read_bytes()[:200])
    late_end.write_bytes(late_end.read_bytes()[:-500])


def new_project(raw: Path, name: str) -> Path:
    folder = raw.with_name(name)
    folder.mkdir()
    with chdir(folder):
        vid2vid("new", str(raw), "--task", "edges", "--name", NAME)
        with edit_params.editing() as content:
            edit_params.put(content, ["machine", "stall_seconds"], STALL_SECONDS)
    return folder


def hit_a_worker(stage: str, number: signal.Signals) -> None:
    """Sends the signal to the first worker of this drill that it finds writing a result of the stage."""
    result = "frames.zip" if stage == "clips" else f"{stage}.zip"
    while True:
        for process in psutil.Process().children(recursive=True):
            with suppress(psutil.Error):
                written = (Path(file.path).name for file in process.open_files() if file.mode != "r")
                if "--multiprocessing-fork" in process.cmdline() and result in written:
                    process.send_signal(number)
                    return
        time.sleep(0.2)


def hashes() -> dict[Path, str]:
    return {file: file_sha256(file) for file in walk_files(paths.DATA / NAME) if file.name != ".gitignore"}


if __name__ == "__main__":
    main()
