"""What Cityscapes costs at 2048x1024: disk space and CPU time of a frame.

The frames are those of CamVid, upscaled.
Each checkout uses the flow settings of its own entry `cityscapes`, with DIS as the network.
"""

import argparse
import json
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import cv2
import numpy as np
from PIL import Image

from benchmarks.cityscapes_recipe import read_label
from benchmarks.measure import print_table
from flows import environment
from pipeline import paths
from pipeline.io import arrays
from pipeline.preprocessing.clips.sources.cityscapes import SNIPPET

SIZE = 2048, 1024
STAGES = Path(__file__).with_name("full_size_stages.py")


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.full_size", description=__doc__)
    parser.add_argument("checkout", type=Path, nargs="?", help="another checkout, with the same stage functions")
    parser.add_argument(
        "--camvid", type=Path, required=True, help="folder with images/ and labels/: successive frames of CamVid"
    )
    parser.add_argument("--first", type=int, default=0, help="the first of the 30 frames")
    parser.add_argument("--folder", type=Path, default=paths.RUNS / "full_size", help="for the files that it writes")
    asked = parser.parse_args()
    folder = asked.folder.resolve()
    write_clip(asked.camvid, asked.first, folder / "clip.zip")
    this = measure_stages(paths.CHECKOUT, folder / "this", folder / "clip.zip")
    print_table(["for a frame of 2048x1024", "cost"], ([name, f"{cost:.3g}"] for name, cost in this.items()))
    if not asked.checkout:
        return
    try:
        other = measure_stages(asked.checkout.resolve(), folder / "other", folder / "clip.zip")
    except subprocess.CalledProcessError:
        sys.exit(f"error: the stages of {asked.checkout} cannot be called as this checkout's: name a newer one")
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


if __name__ == "__main__":
    main()
