"""Trains `--quick` models with and without `--reference`, and scores them on unseen scenes or people.

python -m benchmarks.reference_frame PROJECT --videos FOLDER edges edges-480p labels depth
python -m benchmarks.reference_frame PROJECT --videos FOLDER --held-out PERSON poses

edges, edges-480p   FOLDER has videos in train/ and test/
labels, depth       rendered streets: 16 cities for training, and three others for testing
poses, faces        FOLDER has a subfolder or a video for each person, and the one of --held-out is for testing

Each model runs on one core, both at the same time, in a project of its own below PROJECT. A row takes 10 to 20 minutes.
The model without a reference is also scored on the first frame. CPU times count only if the projects are new.
"""

import argparse
import json
import os
import shlex
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import numpy as np
from ruamel.yaml import YAML

from benchmarks.measure import print_table
from pipeline import paths, sample_world
from pipeline.params.file import merge
from pipeline.params.metrics import WARPED_REFERENCE
from pipeline.vision import visualize

NAME = "model"
TEST_FRAMES = 31
CITIES = {"train": range(10, 26), "test": range(30, 33)}
STREET = {"num_frames": TEST_FRAMES, "width": 208, "height": 120}
ROWS = {
    "edges": "--task edges --resolution low",
    "edges-480p": "--task edges --resolution 480p",
    "labels": "--task street --resolution low --no-edges --palette sample_street",
    "depth": "--task depth",
    "poses": "--task person --resolution 480p --group-by {group}",
    "faces": "--task face --group-by {group}",
}
SCORES = {"PSNR": "psnr", "distance": "resnet_distance", "flow distance": "flow_distance", "sharpness": "sharpness"}
SETTINGS = {"clips": {"max_test_frames": TEST_FRAMES, "spread": False}}
WITHOUT_LABELLER = {"segmentation_model": {"architecture": None, "backbone_weights": None}}


def render_streets(folder: Path, kind: str) -> Path:
    """Writes the frames of each city, with their labels or their depth."""
    for split, cities in CITIES.items() if not folder.exists() else ():
        for city in cities:
            street: dict[str, Any] = {"city": city, "seed": city, **STREET}
            depths = sample_world.render_depth(range(STREET["num_frames"]), **street)
            for t, (frame, depth) in enumerate(zip(sample_world.render(**street), depths, strict=True)):
                image, other = (folder / split / part / f"city{city}" / f"{t:03d}.png" for part in ("images", kind))
                for file in (image, other):
                    file.parent.mkdir(parents=True, exist_ok=True)
                visualize.save(image, frame.rgb)
                visualize.save(other, frame.label) if kind == "labels" else np.save(other.with_suffix(".npy"), depth)
    return folder


def train(project: Path, footage: Path, options: str, held_out: str | None) -> tuple[dict[str, Any], float]:
    """Returns the content of metrics.json, and the CPU time of the run in seconds."""
    project.mkdir(parents=True, exist_ok=True)
    if not (project / paths.PARAMS).is_file():
        run(project, "new", str(footage), "--name", NAME, "--quick", *shlex.split(options))
        yaml, file = YAML(typ="safe"), project / paths.PARAMS
        changes: dict[str, Any] = SETTINGS | (WITHOUT_LABELLER if "street" in options else {})
        if "--group-by" in options:
            changes = {"source": {"test_groups": [held_out]}}
        file.write_text(json.dumps(merge(yaml.load(file), {"datasets": {NAME: changes}}), indent=1))
    seconds = run(project, "run", NAME)
    return json.loads((project / paths.stage(NAME, "evaluate") / "metrics.json").read_text()), seconds


def run(project: Path, *arguments: str) -> float:
    """Runs vid2vid on one core. Returns the CPU time of all its processes."""
    variables = os.environ | {"V2V_MACHINE_THREADS": "1", "V2V_MACHINE_WORKERS": "1", "OMP_NUM_THREADS": "1"}
    with (project / "log.txt").open("a") as log:
        command = [sys.executable, "-m", "pipeline", *arguments]
        process = subprocess.Popen(command, cwd=project, env=variables, stdout=log, stderr=log)
        _, status, usage = os.wait4(process.pid, 0)
    if status:
        sys.exit(f"vid2vid {arguments[0]} failed: see {project / 'log.txt'}")
    return usage.ru_utime + usage.ru_stime


def measure(row: str, project: Path, videos: Path | None, held_out: str | None) -> list[list[str]]:
    footage = render_streets(project / f"streets-{row}", row) if row in ("labels", "depth") else videos
    assert footage, f"{row} needs --videos"
    assert held_out or "--group-by" not in ROWS[row], f"{row} needs --held-out"
    with ThreadPoolExecutor(2) as threads:
        plain = threads.submit(train, project / row, footage, ROWS[row], held_out)
        guided = threads.submit(train, project / f"{row}-reference", footage, f"{ROWS[row]} --reference", held_out)
    (plain_scores, plain_seconds), (scores, seconds) = plain.result(), guided.result()
    methods = {
        "without a reference": (plain_scores["vid2vid"], f"{plain_seconds:.0f}"),
        "the reference, frozen": (scores["copy_first_frame"], ""),
        "the reference, warped": (scores[WARPED_REFERENCE], ""),
        "with a reference": (scores["vid2vid"], f"{seconds:.0f}"),
    }
    return [[row, name, *(f"{own[key]:.3f}" for key in SCORES.values()), cpu] for name, (own, cpu) in methods.items()]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("project", type=lambda text: Path(text).absolute())
    parser.add_argument("rows", nargs="+", choices=ROWS)
    parser.add_argument("--videos", type=lambda text: Path(text).absolute(), metavar="FOLDER")
    parser.add_argument("--held-out", metavar="PERSON")
    options = parser.parse_intermixed_args()
    lines = [line for row in options.rows for line in measure(row, options.project, options.videos, options.held_out)]
    print_table(["maps", "method", *SCORES, "CPU seconds"], lines)


if __name__ == "__main__":
    main()
