"""The CPU time of a frame without the network, which stored frames replace. No GPU can be faster than that."""

import argparse
import sys
import time
from collections.abc import Iterator
from contextlib import chdir, redirect_stdout
from itertools import cycle, islice
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any
from unittest import mock

import cv2
import numpy as np
import torch

import vid2vid
from benchmarks.measure import PARAMS, print_table
from pipeline import sample_world
from pipeline.cli.main import main as run_command
from pipeline.inference import frame_maker

MODEL = PARAMS.parent / "pretrained/street-2k"
CARLA = np.uint8([1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 14, 24, 3, 3, 3, 3, 14, 14, 14])
"""The tag of each class of the renderer."""
STREET: dict[str, Any] = {"city": 2, "seed": 11, "num_frames": 8}


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.conversion", description=__doc__)
    parser.add_argument("--size", default="2048x1024")
    parser.add_argument("--frames", type=int, default=48, help="of each case")
    asked = parser.parse_args()
    width, height = map(int, asked.size.split("x"))
    maps = [*sample_world.rendering.render_maps(**STREET, width=width, height=height)]
    small = [frame.rgb for frame in sample_world.render(**STREET, width=256, height=128)]
    stored = [torch.from_numpy(cv2.resize(rgb, (width, height), interpolation=cv2.INTER_CUBIC)) for rgb in small]
    frames = cycle(stored + stored[::-1])

    def advance(_network: Any, _kind: Any, given: Any, _window: Any, state: Any) -> Any:
        return next(frames), given, state

    with mock.patch.object(frame_maker, "advance", advance):
        print_table(["input", "CPU ms a frame"], _rows([*islice(cycle(maps + maps[::-1]), asked.frames)]))


def _rows(maps: list[dict[str, np.ndarray]]) -> Iterator[list[str]]:
    tags = [CARLA[one["label"]] for one in maps]
    bonnet = np.arange(len(tags[0]))[:, None] > 0.97 * len(tags[0])
    with_holes = [np.where(bonnet, 0, one) for one in tags]
    model = vid2vid.load(MODEL)
    for title, palette, video in (
        ("a stream of the model's ids, with instances", "", maps),
        ("a stream of the model's ids", "", [one["label"] for one in maps]),
        ("a stream of CARLA's tags", "carla", tags),
        ("a stream of CARLA's tags, with unlabelled pixels", "carla", with_holes),
    ):
        stream, seconds = model.stream(palette=palette), []
        for one in video:
            start = time.process_time()
            stream(one)
            seconds.append(time.process_time() - start)
        yield [title, f"{1000 * np.median(seconds[1:]):.2f}"]
    everything, main_thread = _command_seconds(with_holes)
    yield ["`synthesize --maps` of CARLA's PNG files: all threads", f"{1000 * everything:.1f}"]
    yield ["the same: the main thread", f"{1000 * main_thread:.1f}"]


def _command_seconds(tags: list[np.ndarray]) -> np.ndarray:
    """Returns the seconds of all threads and of this one for each frame, with the start of the command."""
    with TemporaryDirectory() as folder, chdir(folder), redirect_stdout(sys.stderr):
        Path("maps").mkdir()
        for t, one in enumerate(tags):
            cv2.imwrite(f"maps/{t:04d}.png", np.dstack([0 * one, 0 * one, one]))
        options = ["--maps", "maps", "--palette", "carla", "--frames-per-second", "15", "--out", "out.mp4"]
        start = np.array([time.process_time(), time.thread_time()])
        run_command(["synthesize", "--model", str(MODEL), *options])
        return (np.array([time.process_time(), time.thread_time()]) - start) / len(tags)


if __name__ == "__main__":
    main()
