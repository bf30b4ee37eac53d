"""Loading training windows from clip files, compared with loading the same frames from folders of PNG files by OpenCV.

A window is 6 frames with labels, instances, optical flow and its confidence.
The PNG files of optical flow have 16 bits, as in KITTI.
With --dataset, it compares `vid2vid.open_dataset` with the PNG files of `vid2vid export-dataset`, which have no optical
flow.
"""

import argparse
import sys
import tempfile
from collections.abc import Callable
from contextlib import redirect_stdout
from functools import partial
from pathlib import Path
from typing import Any

import cv2
import numpy as np
from PIL import Image

import vid2vid
from benchmarks.measure import median_seconds, print_table
from pipeline import sample_world
from pipeline.commands import export_dataset
from pipeline.io import arrays
from pipeline.preprocessing.dataset.export.clips import clips_to_export
from pipeline.preprocessing.dataset.finished import FinishedDataset

FRAMES = 6
"""Frames in a window."""


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.windows", description=__doc__)
    parser.add_argument("--sizes", nargs="+", default=["256x128", "1024x512"], help="WIDTHxHEIGHT")
    parser.add_argument("--windows", type=int, default=50, help="in each round")
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--dataset", nargs="+", help="finished data sets of this project, in place of rendered clips")
    arguments = parser.parse_args()
    cv2.setNumThreads(1)
    if arguments.dataset:
        header = ["data set", "open_dataset", "PNG, Pillow", "times as fast", "PNG, OpenCV", "times as fast"]
        return print_table(
            header, (of_dataset(name, arguments.windows, arguments.rounds) for name in arguments.dataset)
        )
    rows = (measured(size, arguments.windows, arguments.rounds) for size in arguments.sizes)
    print_table(["size", "clip files", "PNG files", "times as fast"], rows)


def measured(size: str, windows: int, rounds: int) -> list[str]:
    """A row of the table. First checks that both kinds of files give the same arrays."""
    with tempfile.TemporaryDirectory() as name:
        folder, num_frames = Path(name), 30
        write(folder, *map(int, size.split("x")), num_frames=num_frames)
        for ours, theirs in zip(from_clip(folder, 3), from_png(folder, 3), strict=True):
            np.testing.assert_array_equal(ours, theirs)
        starts = np.random.default_rng(0).integers(num_frames - FRAMES, size=windows).tolist()
        sides = {
            read.__name__: lambda read=read: [read(folder, start) for start in starts] for read in (from_clip, from_png)
        }
        seconds = median_seconds(sides, rounds)
    rates = [f"{windows / value:.0f} per second" for value in seconds.values()]
    return [size, *rates, f"{seconds['from_png'] / seconds['from_clip']:.1f}"]


def of_dataset(name: str, count: int, rounds: int) -> list[str]:
    clip = clips_to_export(FinishedDataset.open(name), whole=True)[0]
    parts = {
        array: clip.formats[array].folder
        for array in vid2vid.open_dataset(name).maps
        if array in ("rgb", "label", "instance", "edge")
    }
    windows = vid2vid.open_dataset(name, frames=8, maps=[*parts])
    chosen = np.random.default_rng(0).integers(len(windows), size=count).tolist()
    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(temporary, "export")
        with redirect_stdout(sys.stderr):
            export_dataset.run(name, folder)
        parts["rgb"] = "B" if (folder / "train_B").is_dir() else "img"

        def from_files(read: Callable[[str], Any], index: int) -> list[np.ndarray]:
            row, first = windows.locate(index)
            clip, times = windows.clips["clip"][row], range(first, first + 8)
            return [
                np.stack([read(f"{folder}/train_{part}/{clip}/{t:06d}.png") for t in times]) for part in parts.values()
            ]

        for ours, theirs in zip(windows[chosen[0]].values(), from_files(Image.open, chosen[0]), strict=True):
            np.testing.assert_array_equal(ours.squeeze(-1), theirs)
        opencv = partial(cv2.imread, flags=cv2.IMREAD_UNCHANGED)
        readers: list[Callable[[int], Any]] = [
            windows.__getitem__,
            partial(from_files, Image.open),
            partial(from_files, opencv),
        ]
        sides = {
            str(n): partial(lambda read: [len(read(index)) for index in chosen], read) for n, read in enumerate(readers)
        }
        own, *others = median_seconds(sides, rounds).values()
    about = f"{name}, {windows.clips['width'][0]}x{windows.clips['height'][0]}: {', '.join(parts)}"
    return [
        about,
        f"{count / own:.1f} per second",
        *(f"{value:.1f}" for other in others for value in (count / other, other / own)),
    ]


def write(folder: Path, width: int, height: int, *, num_frames: int) -> None:
    """Writes a rendered clip to `folder`, both as a clip file and as PNG files."""
    frames = sample_world.render(city=2, seed=0, num_frames=num_frames, width=width, height=height, strides=[1])
    with arrays.writing(folder / "clip.zip", {}) as writer:
        for t, frame in enumerate(frames):
            # KITTI's format has steps of 1/64 pixel. Rounded to them, both files hold the same values.
            optical_flow = (
                (np.rint(frame.optical_flow[1].clip(-500, 500) * 64) / 64).astype(np.float16).astype(np.float32)
            )
            confidence = frame.visible[1].astype(np.uint8) * 255
            for name, array in (("rgb", frame.rgb), ("label", frame.label), ("instance", frame.instance)):
                writer.append(name, array)
                cv2.imwrite(str(folder / f"{name}-{t}.png"), array[..., ::-1] if array.ndim == 3 else array)
            writer.append("optical_flow", optical_flow.astype(np.float16))
            writer.append("confidence", confidence)
            kitti = np.dstack([confidence, optical_flow[..., ::-1] * 64 + 2**15])
            cv2.imwrite(str(folder / f"optical_flow-{t}.png"), kitti.astype(np.uint16))


def from_clip(folder: Path, start: int) -> list[np.ndarray]:
    clip = arrays.reading(folder / "clip.zip")
    return [clip[name][start : start + FRAMES] for name in ("rgb", "label", "instance", "optical_flow", "confidence")]


def from_png(folder: Path, start: int) -> list[np.ndarray]:
    def read(name: str) -> np.ndarray:
        images = [
            cv2.imread(str(folder / f"{name}-{t}.png"), cv2.IMREAD_UNCHANGED) for t in range(start, start + FRAMES)
        ]
        return np.stack([image for image in images if image is not None])

    kitti = read("optical_flow")
    optical_flow = (kitti[..., :0:-1].astype(np.float32) - 2**15) / 64  # channels: confidence, dy, dx
    return [
        read("rgb")[..., ::-1],
        read("label"),
        read("instance"),
        optical_flow.astype(np.float16),
        kitti[..., 0].astype(np.uint8),
    ]


if __name__ == "__main__":
    main()
