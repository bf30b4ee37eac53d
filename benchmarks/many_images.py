"""The CPU time of `vid2vid new` for folders of images with depth, against a tenth as many. Needs GNU time."""

import argparse
from contextlib import chdir
from pathlib import Path
from tempfile import TemporaryDirectory

import cv2
import numpy as np

from benchmarks.data_set_cost import command, row
from benchmarks.measure import print_table

WIDTH, HEIGHT = 64, 32


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.many_images", description=__doc__)
    parser.add_argument("--images", type=int, default=100_000, help="default: 100000")
    parser.add_argument("--frames", type=int, default=100, help="images in each sequence; default: 100")
    asked = parser.parse_args()
    with TemporaryDirectory() as project, chdir(project):
        many, few = (seconds_of_new(images, asked.frames) for images in (asked.images, asked.images // 10))
    title = f"`new` on {asked.images:,} images, against a tenth"
    print_table(["with depth", "many", "few", "ratio", "aim"], [row(title, many, few, "s", "12")])


def seconds_of_new(images: int, frames: int) -> float:
    folder = Path(f"raw{images}")
    depth = np.tile(np.linspace(8000, 2000, HEIGHT, dtype=np.uint16)[:, None], WIDTH)
    for sequence in range(images // frames):
        colours = np.random.default_rng(sequence).integers(
            0, 256, (HEIGHT // 4, (WIDTH + frames) // 4 + 1, 3), np.uint8
        )
        scene = cv2.resize(colours, None, fx=4, fy=4)
        for kind in ("rgb", "depth"):
            own = folder / f"_take{sequence}" / kind
            own.mkdir(parents=True)
            for t in range(frames):
                cv2.imwrite(str(own / f"{t:06}.png"), depth if kind == "depth" else scene[:, t : t + WIDTH])
    options = f"--task depth --name {folder} --for diffusion --size {WIDTH}x{HEIGHT} --clip-frames 17"
    return command("new", str(folder), *options.split()).seconds


if __name__ == "__main__":
    main()
