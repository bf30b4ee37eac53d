"""CPU time and memory of `vid2vid score --only` on many short videos, against a plain loop in a process of its own.

Without the weights of I3D, both sides get random ones, which take the same time. Needs GNU time.
"""

import argparse
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from itertools import islice
from pathlib import Path
from tempfile import TemporaryDirectory

import cv2
import numpy as np
import torch

from benchmarks.measure import PARAMS, print_table
from models.i3d import i3d
from pipeline import weights
from pipeline.io import video
from pipeline.runtime.progress import track

FRAMES, SIDE = 16, 256
READ = """
import sys, av, numpy as np
from pathlib import Path
def read(file):
    with av.open(str(file)) as container:
        return np.stack([frame.to_ndarray(format="rgb24") for frame in container.decode(video=0)])
real, fake = (sorted(Path(folder).iterdir()) for folder in sys.argv[1:3])
"""
LOOPS = {
    "ssim": """
from skimage.metrics import structural_similarity as ssim
options = dict(data_range=255, channel_axis=-1, gaussian_weights=True, sigma=1.5, use_sample_covariance=False)
print(np.mean([ssim(*frames, **options) for a, b in zip(real, fake) for frames in zip(read(a), read(b))]))
""",
    "fvd": """
import torch
from pipeline import weights
from pipeline.evaluation import video_scores as fvd
network = fvd._load_i3d(weights.path_of("i3d-kinetics400"), "cpu")
with torch.inference_mode():
    logits = [np.stack([network(fvd.scaled_for_fvd(read(f))[None])[0].numpy() for f in own]) for own in (real, fake)]
print(fvd.frechet_distance(*(own.astype(float) for own in logits)))
""",
}


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.many_scores", description=__doc__)
    parser.add_argument("--videos", type=int, default=256)
    parser.add_argument("--metrics", nargs="+", default=list(LOOPS), choices=list(LOOPS))
    asked = parser.parse_args()
    header = ["score", "`--only`", "plain loop", "ratio", "memory", "with an eighth of the videos"]
    with TemporaryDirectory() as folder:
        print_table(header, measured(Path(folder), asked.videos, asked.metrics))


def measured(folder: Path, count: int, metrics: list[str]) -> Iterator[list[str]]:
    many, few = write_videos(folder / "many", count), write_videos(folder / "few", max(2, count // 8))
    environment = os.environ | {"OMP_NUM_THREADS": "1"}
    if not (known := weights.table()["i3d-kinetics400"]).file.is_file():
        environment["V2V_WEIGHTS"] = str(folder)
        torch.save(i3d().state_dict(), folder / known.file.name)
    (folder / "params.yaml").write_text(with_one_thread())
    for metric in metrics:
        command = [sys.executable, "-m", "pipeline", "score", "--only", metric]
        ours, megabytes = cost([*command, *many], folder, environment)
        plain, _ = cost([sys.executable, "-c", READ + LOOPS[metric], *many], folder, environment)
        _, of_few = cost([*command, *few], folder, environment)
        yield [
            metric,
            f"{ours:.0f} s",
            f"{plain:.0f} s",
            f"{ours / plain:.2f}",
            f"{megabytes:.0f} MB",
            f"{of_few:.0f} MB",
        ]


def with_one_thread() -> str:
    """Returns the default settings for one thread. Threads that wait for each other would count as CPU time."""
    return re.sub(r"(?m)^  threads: \d+", "  threads: 1", PARAMS.read_text(), count=1)


def write_videos(folder: Path, count: int) -> list[str]:
    """Writes pieces of a demo video, and blurred copies. Returns the real and the fake folder."""
    frames = np.stack(list(islice(video.frames(weights.path_of("demo-person")), 64)))
    chance = np.random.default_rng(0)
    for side in ("real", "fake"):
        (folder / side).mkdir(parents=True)
    for number in track(range(count), "writing videos", count):
        t, y, x = (chance.integers(most) for most in np.subtract(frames.shape[:3], (FRAMES, SIDE, SIDE)))
        real = np.ascontiguousarray(frames[t : t + FRAMES, y : y + SIDE, x : x + SIDE])
        blurred = np.stack([cv2.GaussianBlur(rgb, (0, 0), 1) for rgb in real])
        for side, own in {"real": real, "fake": blurred}.items():
            video.write_mp4(folder / side / f"{number}.mp4", own, "16/1", crf=18)
    return [str(folder / "real"), str(folder / "fake")]


def cost(command: list[str], folder: Path, environment: dict[str, str]) -> tuple[float, float]:
    """Returns the CPU time of a command in seconds, and its most memory in megabytes."""
    timed = ["time", "--format", "%U %S %M", "--output", "cost.txt", *command]
    subprocess.run(timed, cwd=folder, env=environment, stdout=sys.stderr, check=True)
    user, system, kilobytes = map(float, (folder / "cost.txt").read_text().split())
    return user + system, kilobytes / 1000


if __name__ == "__main__":
    main()
