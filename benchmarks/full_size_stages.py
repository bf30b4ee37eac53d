"""Runs stages on one large clip in the current folder, and prints their costs as JSON. full_size.py runs it with each
checkout's code.
"""

import json
import sys
from collections.abc import Callable
from dataclasses import asdict
from functools import partial
from pathlib import Path
from time import process_time, thread_time
from typing import Any
from unittest import mock

import cv2
import pandas as pd

from pipeline import params, paths
from pipeline.context import StageContext
from pipeline.evaluation import evaluate
from pipeline.evaluation.perceptual_distance import FrameFeatures
from pipeline.io import arrays, palettes
from pipeline.params.file import load
from pipeline.preprocessing import backends, instances, optical_flow
from pipeline.preprocessing.backends.optical_flow import opencv_dis
from pipeline.preprocessing.conditions.maps import Maps
from pipeline.runtime import determinism
from pipeline.training.windows import Windows

STEP_SECONDS = 0.4
"""Assumed for a training step on a GPU."""
FOLDERS = CLIPS, LABELS, FLOW, INSTANCES, FAKE = [
    Path(name) for name in ("clips", "labels", "flow", "instances", "fake")
]


class Stopwatch:
    """Measures CPU time without that of networks."""

    def __init__(self) -> None:
        self._in_networks = 0.0
        self.batch_sizes: list[int] = []

    def network(self, function: Callable[..., Any]) -> Callable[..., Any]:
        def timed(*arguments: Any) -> Any:
            start = thread_time()
            result = function(*arguments)
            self._in_networks += thread_time() - start
            self.batch_sizes.append(len(arguments[-1]))
            return result

        return timed

    def seconds(self, work: Callable[[], object]) -> float:
        start = process_time() - self._in_networks
        work()
        return process_time() - self._in_networks - start


def write_inputs(clip: arrays.ArrayFile) -> pd.DataFrame:
    """The clip is both splits, and its generated video is a blurred copy. Returns the table of a split."""
    for folder in FOLDERS:
        (folder / "clip").mkdir(parents=True)
    arrays.write(CLIPS / "clip/frames.zip", {}, rgb=clip["rgb"])
    arrays.write(
        LABELS / "clip/segmentation.zip", {"palette": asdict(palettes.load("cityscapes"))}, label=clip["label"]
    )
    arrays.write(FAKE / "clip/frames.zip", {"given_frames": 0}, rgb=(cv2.blur(rgb, (9, 9)) for rgb in clip["rgb"]))
    num_frames, height, width = clip["label"].shape
    index = pd.DataFrame(
        [{"clip": "clip", "sequence": "clip", "start": 0, "num_frames": num_frames, "height": height, "width": width}]
    )
    for split in ("train", "test"):
        index.to_parquet(f"{split}.parquet")
    return index


def main() -> None:
    determinism.make_reproducible("cpu", 1)
    cv2.setNumThreads(1)
    entry = load(paths.release("params.yaml")).example("cityscapes")
    index = write_inputs(arrays.reading(Path(sys.argv[1])))
    num_frames = int(index["num_frames"].sum())
    watch = Stopwatch()

    with mock.patch.object(backends, "load", return_value=watch.network(opencv_dis.build("medium"))):
        of_flow = watch.seconds(
            partial(optical_flow.run_clip, CLIPS / "clip", entry.optical_flow, StageContext(FLOW / "clip"))
        )
    passes = sum(watch.batch_sizes[-len(entry.optical_flow.strides) :])

    p = params.Instances(backend="components", options={}, min_pixels=entry.instances.min_pixels, batch_size=1)
    of_instances = watch.seconds(
        lambda: instances.run_clip(CLIPS / "clip", LABELS / "clip", FLOW / "clip", p, StageContext(INSTANCES / "clip"))
    )

    FrameFeatures("cpu")  # loads the weights
    scores = entry.evaluate.model_copy(update={"video_network": None})
    with mock.patch.object(FrameFeatures, "__call__", watch.network(FrameFeatures.__call__)):
        of_scores = watch.seconds(
            partial(evaluate.run, CLIPS, LABELS, FLOW, Path(), Path(), FAKE, scores, StageContext(Path()))
        )

    windows = Windows(CLIPS, FLOW, Maps(segmentation=LABELS, instances=INSTANCES), index, entry.train, past_frames=2)
    last_steps = range(windows.schedule.steps - 14, windows.schedule.steps)  # two sequences
    window_features = watch.seconds(lambda: [len(windows[step]) for step in last_steps]) / len(last_steps)

    found = {
        "stored flow and confidence (MB)": (FLOW / "clip/optical_flow.zip").stat().st_size / num_frames / 1e6,
        "stored frames (MB)": (CLIPS / "clip/frames.zip").stat().st_size / num_frames / 1e6,
        "passes of the flow network": passes,
        "`optical_flow` without its network (CPU s)": of_flow / num_frames,
        "`instances`, with `components` (CPU s)": of_instances / num_frames,
        "`evaluate` without its network (CPU s)": of_scores / num_frames,
        f"cores that keep a GPU busy, at {STEP_SECONDS} s a step": window_features / STEP_SECONDS,
    }
    print(json.dumps(found))


if __name__ == "__main__":
    main()
