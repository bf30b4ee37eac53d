"""What Cityscapes costs at 2048x1024: disk space and CPU time of a frame, and a run with nothing to do.
Compares with another checkout.

The frames are those of CamVid, enlarged.
Each checkout uses the flow settings of its own entry `cityscapes`, with DIS as the network.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
import time
from contextlib import chdir
from pathlib import Path
from typing import Any

import cv2
import numpy as np
from PIL import Image
from ruamel.yaml import YAML

from benchmarks.cityscapes_recipe import read_label
from benchmarks.measure import print_table
from flows import environment
from pipeline import paths
from pipeline.clips.sources.cityscapes import SNIPPET, TRAIN, VAL
from pipeline.io import arrays
from pipeline.progress import track

SIZE = 2048, 1024
SNIPPETS = {TRAIN: 2975, VAL: 500}
STAGES = Path(__file__).with_name("full_size_stages.py")


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.full_size", description=__doc__)
    parser.add_argument("checkout", type=Path, help="another checkout of this repository")
    parser.add_argument(
        "--camvid", type=Path, required=True, help="folder with images/ and labels/: successive frames of CamVid"
    )
    parser.add_argument("--first", type=int, default=0, help="the first of the 30 frames")
    parser.add_argument(
        "--folder", type=Path, default=paths.RUNS / "full_size", help="keeps the snippets for the next time"
    )
    asked = parser.parse_args()
    folder = asked.folder.resolve()
    checkouts = {"other": asked.checkout.resolve(), "this": paths.CHECKOUT}
    write_clip(asked.camvid, asked.first, folder / "clip.zip")
    other, this = (measure_stages(checkout, folder / name, folder / "clip.zip") for name, checkout in checkouts.items())
    snippets = tiny_snippets(folder / "snippets")
    for found, checkout in zip((other, this), checkouts.values(), strict=True):
        found["`vid2vid run --stage dataset` with nothing to do, 3,475 snippets (s)"] = idle_seconds(checkout, snippets)
    rows = ([name, f"{other[name]:.3g}", f"{this[name]:.3g}", f"{this[name] / other[name]:.2f}"] for name in this)
    print_table(["for a frame of 2048x1024", "the other checkout", "this one", "ratio"], rows)
    compare(folder / "other", folder / "this")


def write_clip(camvid: Path, first: int, file: Path) -> None:
    images = sorted((camvid / "images").glob("*.png"))[first : first + SNIPPET]
    rgb = (cv2.resize(np.asarray(Image.open(image)), SIZE, interpolation=cv2.INTER_CUBIC) for image in images)
    label = (
        cv2.resize(read_label(camvid / "labels" / image.name), SIZE, interpolation=cv2.INTER_NEAREST)
        for image in images
    )
    file.parent.mkdir(parents=True, exist_ok=True)
    arrays.write(file, {}, rgb=rgb, label=label)


def python(checkout: Path, folder: Path, *arguments: str) -> str:
    variables = environment.variables(
        PYTHONPATH=str(checkout), PYTHONSAFEPATH="1", OMP_NUM_THREADS="1", PREFECT_API_URL=""
    )
    return subprocess.check_output([sys.executable, *arguments], cwd=folder, env=variables, text=True)


def measure_stages(checkout: Path, folder: Path, clip: Path) -> dict[str, Any]:
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    return json.loads(python(checkout, folder, str(STAGES), str(clip)))


def compare(*folders: Path) -> None:
    old, new = (arrays.reading(folder / "instances/clip/instances.zip")["instance"][:] for folder in folders)
    other, this = (json.loads((folder / "metrics.json").read_text())["clips"] for folder in folders)
    pairs = [(a[name], b[name]) for a, b in zip(other, this, strict=True) for name in a if isinstance(a[name], float)]
    difference = max(abs(a - b) / (max(abs(a), abs(b)) or 1) for a, b in pairs)
    print(
        f"Instances are {'equal' if np.array_equal(old, new) else 'NOT equal'}. "
        f"Scores differ by at most {difference:.1e} of their value."
    )


def tiny_snippets(project: Path) -> Path:
    """Makes a project with as many files as Cityscapes. Its maps are edges and flow, which need no training."""
    if (project / paths.PARAMS).is_file():
        return project
    names = [(part, number) for part, count in SNIPPETS.items() for number in range(count)]
    for part, number in track(names, "snippets", len(names)):
        city = Path(part).name
        files = [project / "raw" / part / city / f"{city}_{number:06d}_{t:06d}_leftImg8bit.png" for t in range(SNIPPET)]
        files[0].parent.mkdir(parents=True, exist_ok=True)
        Image.fromarray(np.random.default_rng(number).integers(0, 255, (16, 32, 3), np.uint8)).save(files[0])
        for file in files[1:]:
            os.link(files[0], file)
    python(paths.CHECKOUT, project, "-m", "pipeline", "new", "raw", "--like", "edges", "--name", "tiny")
    with chdir(project):
        settings = YAML().load(paths.PARAMS)
        # as all releases have
        settings["machine"] = {"device": "cpu", "threads": 1, "devices": 1, "workers": 2, "task_runner": "local"}
        settings["datasets"]["tiny"].update(
            source={"kind": "cityscapes", "path": "raw"},
            clips={"width": 32, "height": 16, "frames": 3, "stride": SNIPPET},
            optical_flow={"strides": [1]},
            train={"window_frames": 1, "sequence_frames": 1, "video_discriminator": {"strides": []}},
        )
        YAML().dump(settings, paths.PARAMS)
    return project


def idle_seconds(checkout: Path, project: Path) -> float:
    """Times the second run. The first one computes what is missing."""
    for _ in range(2):
        start = time.monotonic()
        python(checkout, project, "-m", "pipeline", "run", "tiny", "--stage", "dataset")
    return time.monotonic() - start


if __name__ == "__main__":
    main()
