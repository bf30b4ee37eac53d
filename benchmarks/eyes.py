"""Trains `--task face --quick` with and without irises, and compares the eyes in the last frames of the video.

python -m benchmarks.eyes VIDEO FOLDER [ROW ...] [--test-frames N]

no-irises     sketches of the face mesh alone, and uniformly sampled frames
irises        the settings that `new` writes
adversarial   the same with the losses of streets

Each row gets its own project in FOLDER, so that they share no cached work. The iris network measures the real and the
generated frames. It also made the sketches, so check its count of blinks in FOLDER/ROW/eyes.png, which shows the
real eyes of every test frame above the generated ones.
"""

import argparse
import os
from contextlib import chdir
from functools import partial
from pathlib import Path

import numpy as np
from ruamel.yaml import YAML

from benchmarks.deployments import vid2vid
from benchmarks.measure import print_table
from pipeline import paths
from pipeline.evaluation import scoring
from pipeline.evaluation.real_clips import real_clips
from pipeline.io import arrays
from pipeline.params.file import load
from pipeline.params.metrics import REAL, format_score
from pipeline.params.preprocessing import IRIS_WEIGHTS
from pipeline.preprocessing import eyes
from pipeline.preprocessing.backends.edges import face_sketch
from pipeline.runtime.frame_lists import consecutive_ranges
from pipeline.vision import visualize

NAME = "face"
SCORES = ["resnet_distance", "sharpness", "own_flicker"]
CPU_SECONDS = Path("cpu_seconds.txt")
CLOSED, OPEN = 0.4, 0.8
"""Shares of the usual opening."""
COLUMNS = 10


def add_dataset(row: str, video: Path, test_frames: int) -> None:
    vid2vid("new", str(video), "--task", "face", "--name", NAME, "--quick")
    yaml = YAML()
    settings = yaml.load(paths.PARAMS)
    entry = settings["datasets"][NAME]
    entry["source"]["test_frames"] = test_frames
    train = entry["train"]
    if row == "no-irises":
        entry["edges"]["options"] = {"iris_weights": None}
        del train["augmentation"]
    if row == "adversarial":
        (phase,) = train["earlier_phases"]
        warm_up = {**phase, "steps": 150, "decay_from": 1.0, "discriminators": False}
        train["earlier_phases"] = [warm_up, {**phase, "steps": phase["steps"] - 150, "learning_rate": 0.0015}]
        train.update(discriminators=True, video_discriminator={"strides": [1]}, learning_rate=0.0005, ema_decay=0.98)
        train["weights"] = {"reconstruction": 5.0, "perceptual": 4.0, "image_gan": 1.0}
        train["refiner"]["base_frames"] = "degraded"
        train["refiner"]["weights"]["reconstruction"] = 20.0
    yaml.dump(settings, paths.PARAMS)


def run_and_record_time() -> None:
    before = os.times()
    vid2vid("run", NAME)
    after = os.times()
    seconds = after.children_user + after.children_system - before.children_user - before.children_system
    CPU_SECONDS.write_text(f"{seconds:.0f}")


def compare_eyes(real: np.ndarray, generated: np.ndarray) -> list[str]:
    """Takes the points of both videos. Returns the closed blinks, the false blinks, and the iris error in pixels."""
    real_opening, opening = (eyes.relative_opening(points).mean(axis=1) for points in (real, generated))
    real_blinks, blinks = (consecutive_ranges(np.flatnonzero(x < CLOSED).tolist()) for x in (real_opening, opening))
    num_closed = sum(opening[blink].min() < CLOSED for blink in real_blinks)
    num_false = sum(real_opening[blink].min() > eyes.CLOSING for blink in blinks)
    error = np.linalg.norm((real - generated)[real_opening > OPEN, eyes.NUM_LANDMARKS :], axis=-1).mean()
    return [f"{num_closed} of {len(real_blinks)}", str(num_false), f"{error:.2f}"]


def save_eyes(real: np.ndarray, generated: np.ndarray, points: np.ndarray) -> None:
    corners = points[:, eyes.CORNERS.ravel()]
    half = round(0.6 * np.ptp(corners[0, :, 0]))
    tiles = [
        np.vstack([video[t, y - half // 4 : y + half // 4, x - half : x + half] for video in (real, generated)])
        for t, (x, y) in enumerate(corners.mean(axis=1).round().astype(int))
    ]
    tiles += [np.zeros_like(tiles[0])] * (-len(tiles) % COLUMNS)
    rows = [np.hstack(tiles[first : first + COLUMNS]) for first in range(0, len(tiles), COLUMNS)]
    visualize.save(Path("eyes.png"), np.vstack(rows))


def measure() -> list[str]:
    output = partial(paths.stage, NAME)
    (clip,) = real_clips(output("clips"), None, output("dataset"), output("synthesize"))
    generated = arrays.reading(output("synthesize") / clip.name / "frames.zip")["rgb"][:]
    real = np.stack([clip.rgb(t) for t in range(len(generated))])
    real_points, points = map(face_sketch.build(IRIS_WEIGHTS).locate, (real, generated))
    save_eyes(real, generated, real_points)
    p = load(paths.PARAMS).entry(NAME).evaluate
    scores = scoring.score(lambda _: {NAME: generated.__getitem__, REAL: clip.rgb}, [clip], p, "cpu")[NAME]
    return [*compare_eyes(real_points, points), *(format_score(scores[key]) for key in SCORES), CPU_SECONDS.read_text()]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("video", type=lambda text: Path(text).resolve())
    parser.add_argument("folder", type=Path, help="keep the projects in this folder, or use those that it has")
    parser.add_argument("rows", nargs="*", default=["no-irises", "irises"], metavar="ROW")
    parser.add_argument("--test-frames", type=int, default=110, help="they should show at least three blinks")
    arguments = parser.parse_args()
    rows = []
    for row in arguments.rows:
        (arguments.folder / row).mkdir(parents=True, exist_ok=True)
        with chdir(arguments.folder / row):
            if not CPU_SECONDS.is_file():
                add_dataset(row, arguments.video, arguments.test_frames)
                run_and_record_time()
            rows.append([row, *measure()])
    print_table(["row", "closed blinks", "false blinks", "iris error (px)", *SCORES, "CPU seconds"], rows)


if __name__ == "__main__":
    main()
