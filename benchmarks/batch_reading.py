"""Prints the CPU milliseconds of reading a batch in each training phase of the dataset `mine`, as JSON.

`benchmarks.preprocessing` runs it in a project, with each checkout's code. The refiner's base frames are not read.
"""

import json
from time import process_time

import cv2
import torch

from pipeline import paths
from pipeline.io.split_table import read_index
from pipeline.params.file import load
from pipeline.preprocessing.conditions.maps import Maps
from pipeline.runtime.allocator import keep_memory
from pipeline.training.refiner_windows import CoarseWindows, RefinerWindows

BATCHES = 60


def main() -> None:
    cv2.setNumThreads(1)
    torch.set_num_threads(1)
    keep_memory()  # as in training
    p = load(paths.PARAMS).entry("mine").train
    clips, flow, edges, dataset = (
        paths.stage("mine", stage) for stage in ("clips", "optical_flow", "edges", "dataset")
    )
    inputs = clips, flow, Maps(edges=edges), read_index(dataset, "train")
    generator = CoarseWindows(*inputs, p.generator_settings(), past_frames=p.generator.past_frames)
    refiner = RefinerWindows(*inputs, p.refiner_settings(), past_frames=1)
    milliseconds, start = {}, 0
    for phase in p.phases():
        middle, start = start + phase.steps // 2, start + phase.steps
        name, windows = ("generator", generator) if middle < p.generator_steps else ("refiner", refiner)
        windows[middle]  # opens the files
        begun = process_time()
        for step in range(middle + 1, middle + 1 + BATCHES):
            windows[step]
        what = "single frames" if phase.sequence_frames == 1 else "sequences"
        milliseconds[f"{name}, {what}"] = 1000 * (process_time() - begun) / BATCHES
    print(json.dumps(milliseconds))


if __name__ == "__main__":
    main()
