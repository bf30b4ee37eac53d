"""PSNR and bytes of frames that are stored as video, without and with `source.reading`."""

import argparse
import subprocess
import sys
from collections.abc import Iterator
from fractions import Fraction
from itertools import islice
from pathlib import Path
from tempfile import TemporaryDirectory

import cv2
import numpy as np

from benchmarks.measure import print_table
from pipeline.io import video
from pipeline.io.video import stored
from pipeline.preprocessing.clips.fit import crop_box, fit
from pipeline.preprocessing.clips.sources import SourceFrame
from pipeline.project.for_diffusion import FRAMES

WIDTH, HEIGHT = 832, 480
READER = """
import sys, av
for frame in av.open(sys.argv[1]).decode(video=0):
    sys.stdout.buffer.write(frame.to_ndarray(format="rgb24").tobytes())
"""
"""Reads a video with PyAV's defaults."""


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.stored_colours", description=__doc__)
    parser.add_argument("videos", type=Path, nargs="+", help="wide videos")
    parser.add_argument("--python", default=sys.executable, help="a Python with another PyAV; default: this one")
    asked = parser.parse_args()
    with TemporaryDirectory() as folder:
        rows = (row for path in asked.videos for row in measured(path, Path(folder, "frames.mp4"), asked.python))
        print_table(["video", "`source.reading`", "bytes", "PSNR", "PSNR with `--python`"], rows)


def measured(path: Path, file: Path, python: str) -> Iterator[list[str]]:
    """Stores the first frames of a video in `file`. Yields a row for each way to do so."""
    rgb = np.stack([fitted(frame) for frame in islice(video.frames(path), FRAMES)])
    for reading in (0, 1):
        index: dict[str, object] = {}
        with stored.writing(file, Fraction(16), index, portable=bool(reading)) as append:
            for frame in rgb:
                append(frame)
        clip, ours = stored.StoredVideo(file.parent, index), np.empty_like(rgb)
        for t, frame in enumerate(ours):
            clip.read_into(t, frame)
        other = np.frombuffer(subprocess.check_output([python, "-c", READER, file]), np.uint8)
        psnr = [f"{cv2.PSNR(rgb.ravel(), decoded.ravel()):.1f} dB" for decoded in (ours, other)]
        yield [path.stem, str(reading), f"{file.stat().st_size / 1e6:.2f} MB", *psnr]


def fitted(rgb: np.ndarray) -> np.ndarray:
    """Crops and scales a frame, as the stage `clips` does."""
    box = crop_box(rgb.shape[1], rgb.shape[0], None, "video")
    return fit(SourceFrame(rgb), box, WIDTH, HEIGHT, None).rgb


if __name__ == "__main__":
    main()
