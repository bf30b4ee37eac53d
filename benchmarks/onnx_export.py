"""Compares the frames, time and memory of a model of streets and of its ONNX export, on the CPU."""

import argparse
import resource
from collections.abc import Callable
from time import perf_counter

import numpy as np

import vid2vid
from benchmarks.measure import print_table
from pipeline import sample_world
from pipeline.inference.onnx.run_model import Model

WARM_FRAMES = 5


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.onnx_export", description=__doc__)
    parser.add_argument("model")
    parser.add_argument("folder", help="written by `vid2vid export MODEL FOLDER --onnx`")
    parser.add_argument("--frames", type=int, default=100)
    asked = parser.parse_args()
    exported = Model(asked.folder)
    sides: dict[str, Callable[..., np.ndarray]] = {"Python": vid2vid.load(asked.model).stream(), "ONNX": exported}
    size = {name: exported.about[name] for name in ("width", "height")}
    milliseconds, largest, means, megabytes = [], 0, [], []
    for maps in sample_world.rendering.render_maps(city=5, seed=8, num_frames=asked.frames, **size):
        frames, times = [], [perf_counter()]
        for side in sides.values():
            frames.append(side(maps).astype(np.int16))
            times.append(perf_counter())
        difference = abs(frames[0] - frames[1])
        largest = max(largest, difference.max())
        means.append(difference.mean())
        milliseconds.append(1000 * np.diff(times))
        megabytes.append(resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024)
    first, others = milliseconds[0], np.percentile(milliseconds[1:], (50, 99), axis=0)
    rows = ([name, *(f"{ms[n]:.0f}" for ms in (first, *others))] for n, name in enumerate(sides))
    print_table(["ms", "first frame", "median", "99th percentile"], rows)
    print(f"The frames differ by up to {largest} levels, and by {np.mean(means):.4f} on average.")
    growth = megabytes[-1] - megabytes[:WARM_FRAMES][-1]
    print(f"After {WARM_FRAMES} frames, the memory of both grew by {growth:.0f} MB.")


if __name__ == "__main__":
    main()
