"""Times the scan of raw files and the recording of results, on one core and on all, with files of Cityscapes' sizes.

The files were just written, so they are read from memory if they fit. A slow disk gains less.
"""

import argparse
import os
import shutil
import statistics
from contextlib import chdir, nullcontext
from pathlib import Path
from tempfile import TemporaryDirectory
from time import perf_counter
from unittest import mock

from dvc.repo import Repo

from benchmarks.measure import print_table
from flows.dvc_records import Recorder
from pipeline import paths
from pipeline.engine.targets import Target
from pipeline.preprocessing.clips import raw_files
from pipeline.runtime.resources import cores

IMAGE_BYTES, CLIP_BYTES = 2_300_000, 150_000_000
CLIPS = Target("clips", "city")


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.hashing", description=__doc__)
    parser.add_argument("--clips", type=int, default=8, help="each has a result, and as many bytes of raw images")
    parser.add_argument("--rounds", type=int, default=3)
    asked = parser.parse_args()
    with (
        TemporaryDirectory() as folder,
        chdir(folder),
        mock.patch.dict(os.environ, DVC_SITE_CACHE_DIR=f"{folder}/.site"),
    ):
        Repo.init(no_scm=True)
        shutil.copy(paths.CHECKOUT / ".dvc/config", ".dvc/config.local")
        shutil.copy(paths.CHECKOUT / paths.PARAMS, paths.PARAMS)
        Path("dvc.yaml").write_text(
            f"stages:\n  clips:\n    foreach: [city]\n    do: {{cmd: x, outs: [{CLIPS.folder}]}}"
        )
        for number in range(asked.clips * CLIP_BYTES // IMAGE_BYTES):
            write(Path(f"raw/{number}.png"), IMAGE_BYTES)
        rows = []
        for title, work in {"scan": scan, "recording": record}.items():
            times = [[work(asked.clips, is_parallel) for is_parallel in (False, True)] for _ in range(asked.rounds)]
            one, every = map(statistics.median, zip(*times, strict=True))
            rows.append([title, f"{one:.2f} s", f"{every:.2f} s", f"{one / every:.2f}"])
    print_table([f"{asked.clips * CLIP_BYTES / 1e9:.1f} GB", "one thread", f"{cores()} cores", "speed-up"], rows)


def write(file: Path, size: int) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_bytes(os.urandom(size // 100) * 100)


def scan(_clips: int, is_parallel: bool) -> float:
    shutil.rmtree(paths.store() / "scans", ignore_errors=True)
    os.sync()
    with nullcontext() if is_parallel else mock.patch.object(raw_files, "cores", lambda: 1):
        start = perf_counter()
        raw_files.run(CLIPS.dataset, Path("raw"))
        return perf_counter() - start


def record(clips: int, is_parallel: bool) -> float:
    """Returns the seconds from the end of a stage until DVC's cache has its output. Alone, DVC takes one thread."""
    for folder in (CLIPS.folder, ".dvc/cache"):
        shutil.rmtree(folder, ignore_errors=True)
    with (
        nullcontext() if is_parallel else mock.patch.object(Recorder, "hash_outputs"),
        mock.patch.object(Recorder, "claiming"),
        Recorder().recording(CLIPS),
    ):
        for number in range(clips):
            write(CLIPS.folder / f"{number}/frames.zip", CLIP_BYTES)
        os.sync()
        start = perf_counter()
    return perf_counter() - start


if __name__ == "__main__":
    main()
