"""Calculates the least hours of each stage of `cityscapes` on 8 A100s of 80 GB and 64 cores. No GPU is measured.

Operations are counted on the simulated GPU. CPU seconds are measured on one clip of CamVid, upscaled to 2048x1024.
Disks, the exchange between GPUs, and operations other than convolutions and matrix products are taken to cost nothing.
So are the GPU's memory traffic and FlowNet2's correlation. `instances` is counted with torchvision's Mask R-CNN, in
place of detectron2's. The bytes that the trainings read are measured, which needs Linux.
"""

import argparse
from collections.abc import Callable, Iterator
from contextlib import chdir
from dataclasses import dataclass
from fractions import Fraction
from pathlib import Path
from time import process_time
from typing import Any, NamedTuple
from unittest import mock

import cv2
import numpy as np
import pandas as pd
import psutil  # type: ignore[import-untyped]
import torch
from torchvision.models.detection import maskrcnn_resnet50_fpn

from benchmarks import full_size
from benchmarks.measure import print_table
from benchmarks.training_step import operations, training_step
from pipeline import params, paths
from pipeline.io import arrays, images
from pipeline.io.video.encoding import encoding
from pipeline.preprocessing.conditions.maps import Maps
from pipeline.preprocessing.segmenter import examples
from pipeline.preprocessing.segmenter.gradient_training import GPU_READERS
from pipeline.preprocessing.segmenter.labelled_frames import LabelledFrame
from pipeline.runtime import determinism
from pipeline.runtime.progress import track
from pipeline.training.batch import READ_AHEAD_BYTES
from pipeline.training.blank_steps import late_step
from pipeline.training.diagnostics import MEASURE_EVERY
from pipeline.training.memory_probe import MAX_SHARE
from pipeline.training.trainer import Trainer
from pipeline.training.windows import Windows
from tests import gpu_networks, gpu_path, gpu_training

GPUS, CORES, CARD_GIGABYTES = 8, 64, 80
WORKERS_PER_GPU = 2
OPERATIONS_PER_SECOND = {"float32": 55e12, "bfloat16": 110e12}
TRAIN_FRAMES, TEST_FRAMES = 89_250, 17_900
FRAMES = TRAIN_FRAMES + TEST_FRAMES


class Time(NamedTuple):
    seconds: float
    gpu_seconds: float = 0.0
    """The sum over all GPUs."""
    read_bytes: float = 0.0
    """Counted only for the trainings of generators."""


@dataclass(frozen=True)
class PhaseCost:
    """The cost of a step in one process. All are in seconds, but for the sizes."""

    steps: int
    with_checkpointing: float
    without_checkpointing: float
    gigabytes_without: float
    test_loss: float
    aucs: float
    reading: float
    window_bytes: int
    read_bytes: float

    def time(self) -> Time:
        has_room = self.gigabytes_without < MAX_SHARE * CARD_GIGABYTES
        computing = self.without_checkpointing if has_room else self.with_checkpointing
        readers = min(CORES // GPUS, READ_AHEAD_BYTES // self.window_bytes)
        tests = (self.test_loss + self.aucs) / MEASURE_EVERY
        seconds = max(computing, self.reading / readers) + tests
        return Time(self.steps * seconds, self.steps * (GPUS * computing + tests), self.steps * GPUS * self.read_bytes)


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.cityscapes_hours", description=__doc__)
    parser.add_argument("camvid", type=Path, help="folder with images/ and labels/: successive frames of CamVid")
    parser.add_argument("--folder", type=Path, default=paths.RUNS / "cityscapes_hours", help="for its files")
    asked = parser.parse_args()
    folder, entry = asked.folder.resolve(), gpu_path.entry_for_eight_gpus("cityscapes")
    determinism.make_reproducible("cuda", 1)  # as in the stages of a GPU
    cv2.setNumThreads(1)
    counted = count_operations(entry)
    full_size.write_clip(asked.camvid, 0, folder / "clip.zip")
    of_stages = full_size.measure_stages(paths.CHECKOUT, folder / "stages", folder / "clip.zip")
    with chdir(folder / "stages"):
        cpu = cpu_seconds(entry, of_stages)
        image = entry.train_image_generator
        phases = {
            "train": list(phase_costs(entry, entry.train)),
            "train_image_generator": list(phase_costs(entry, image.apply_to(entry.train), image=image.generator)),
        }
    times = stage_times(entry, cpu, counted, phases)
    times["all"] = Time(*map(sum, zip(*times.values(), strict=True)))
    header = ["stage", "hours, at least", "busy GPUs", "TB read", "GB/s"]
    print_table(header, ([stage, *cells(time)] for stage, time in times.items()))


def cells(time: Time) -> list[str]:
    reading = [f"{time.read_bytes / 1e12:.1f}", f"{time.read_bytes / 1e9 / time.seconds:.2f}"]
    return [f"{time.seconds / 3600:.2f}", f"{time.gpu_seconds / time.seconds:.1f}", *reading]


def stage_times(
    entry: params.Entry,
    cpu: dict[str, float],
    counted: dict[str, float],
    phases: dict[str, list[PhaseCost]],
) -> dict[str, Time]:
    def by_frames(stage: str, frames: int, precision: str = "float32") -> Time:
        """A worker alternates between its core and its GPU, which it may share."""
        on_gpu = counted[stage] / OPERATIONS_PER_SECOND[precision]
        workers = min(CORES, GPUS * WORKERS_PER_GPU)
        return Time(frames * max(on_gpu / GPUS, (on_gpu + cpu[stage]) / workers), frames * on_gpu)

    def training(stage: str) -> Time:
        return Time(*map(sum, zip(*(phase.time() for phase in phases[stage]), strict=True)))

    steps = entry.segmentation_model.steps
    computing = counted["segmentation_model"] / OPERATIONS_PER_SECOND["bfloat16"]
    reading = cpu["segmentation_model"] / GPU_READERS
    return {
        "clips": Time(FRAMES * cpu["clips"] / CORES),
        "segmentation_model": Time(steps * max(computing, reading), steps * computing),
        **{stage: by_frames(stage, FRAMES) for stage in ("segmentation", "optical_flow", "instances")},
        "dataset": Time(FRAMES * cpu["dataset"] / CORES),
        **{stage: training(stage) for stage in phases},
        "synthesize": by_frames("synthesize", TEST_FRAMES, "bfloat16"),
        "evaluate": by_frames("evaluate", TEST_FRAMES),
    }


def timed(work: Callable[[], object]) -> float:
    start = process_time()
    work()
    return process_time() - start


def cpu_seconds(entry: params.Entry, of_stages: dict[str, float]) -> dict[str, float]:
    """Returns the seconds of each stage without its network, for a frame or a batch. Runs in the stages' folder."""
    rgb, label = arrays.reading(Path("clips/clip/frames.zip"))["rgb"], maps().for_clip("clip").files()["segmentation"]
    files, frames, labels = [Path(f"{t}.png") for t in range(len(rgb))], rgb[:], label["label"][:]
    for file, frame in zip(files, frames, strict=True):
        cv2.imwrite(str(file), frame)
    Path("clips/clip/segmentation.zip").symlink_to("../../labels/clip/segmentation.zip")

    def store_generated() -> None:
        arrays.write(Path("generated.zip"), {}, rgb=frames)
        with encoding(Path("generated.mp4"), Fraction(17), entry.synthesize.crf, generated=True) as encode:
            for frame, _ in zip(frames, maps().for_clip("clip").read_each_frame(range(len(frames))), strict=True):
                encode(frame)

    of_clip = {
        "clips": timed(lambda: arrays.write(Path("stored.zip"), {}, rgb=images.read_frames(files))),
        "segmentation": timed(lambda: rgb[:]) + timed(lambda: arrays.write(Path("predicted.zip"), {}, label=labels)),
        "dataset": timed(lambda: [np.bincount(one.ravel()) for one in label["label"]]),
        "synthesize": timed(store_generated),
    }
    seen = [LabelledFrame(Path("clips/clip"), t, t) for t in range(len(rgb))]
    of_batches = timed(lambda: [examples.batch(seen, entry.segmentation_model, step) for step in range(10)])
    return {
        **{stage: seconds / len(rgb) for stage, seconds in of_clip.items()},
        **{name.split("`")[1]: seconds for name, seconds in of_stages.items() if name.startswith("`")},
        "segmentation_model": of_batches / 10,
    }


def maps() -> Maps:
    return Maps(segmentation=Path("labels"), instances=Path("instances"))


def count_operations(entry: params.Entry) -> dict[str, float]:
    """Returns the operations of each stage but the trainings of generators, for a frame or a step."""
    units = {"segmentation_model": 2, "segmentation": 1, "optical_flow": 1, "synthesize": 2, "evaluate": 2}
    counted = {}
    for stage, work in gpu_networks.parts(entry):
        if stage in units:
            with gpu_path.fake_gpu():
                counted[stage] = operations(work) / units[stage]
    # The shapes of Mask R-CNN depend on values, so torchvision's form of it runs on the CPU.
    height, width = entry.clips.height, entry.clips.width
    network = maskrcnn_resnet50_fpn(weights_backbone=None, min_size=height, max_size=width, box_score_thresh=0).eval()
    with torch.no_grad():
        return counted | {"instances": operations(lambda: network(torch.rand(1, 3, height, width)))}


def phase_costs(entry: params.Entry, p: params.Train, **options: Any) -> Iterator[PhaseCost]:
    index = pd.read_parquet("train.parquet")
    past_frames = 0 if options else p.generator.past_frames
    windows = Windows(Path("clips"), Path("flow"), maps(), index, p, past_frames=past_frames, world_size=GPUS)
    for number, phase in enumerate(track(p.phases(), "phases", len(p.phases()))):
        late = late_step(windows.schedule, number)
        sequence = range(late.sequence_start, late.number + 1)
        read_before = psutil.Process().io_counters().read_chars
        reading = timed(lambda: [len(windows[step]) for step in sequence])  # noqa: B023
        read_bytes = psutil.Process().io_counters().read_chars - read_before
        yield PhaseCost(
            steps=phase.steps,
            with_checkpointing=step_seconds(entry, p.model_copy(update={"checkpointing": True}), number, options),
            without_checkpointing=step_seconds(entry, p.model_copy(update={"checkpointing": False}), number, options),
            **probe(entry, p.model_copy(update={"checkpointing": False}), number, options),
            reading=reading / len(sequence),
            read_bytes=read_bytes / len(sequence),
            window_bytes=sum(x.nbytes for x in windows[late.number].values()),
        )


def step_seconds(entry: params.Entry, p: params.Train, phase: int, options: dict[str, Any]) -> float:
    size, kind = (entry.clips.width, entry.clips.height), gpu_networks.kind_of(entry)
    with gpu_path.fake_gpu():
        take = training_step(p, kind, size, "cuda", phase, processes=GPUS, max_frames=entry.clips.frames, **options)
        take()  # it also takes the first step of the sequence
        return operations(take) / OPERATIONS_PER_SECOND[p.precision]


def probe(entry: params.Entry, p: params.Train, phase: int, options: dict[str, Any]) -> dict[str, Any]:
    """Returns the memory that the probe finds, and the seconds of the diagnostics."""
    found = {}

    def counting(method: Callable[..., object]) -> Callable[..., None]:
        def count(*arguments: Any) -> None:
            found[method.__name__] = operations(lambda: method(*arguments)) / OPERATIONS_PER_SECOND[p.precision]

        return count

    with (
        gpu_path.fake_gpu(),
        gpu_training.probe(entry, gpu_networks.kind_of(entry), **options) as measure,
        mock.patch.multiple(Trainer, test_loss=counting(Trainer.test_loss), aucs=counting(Trainer.aucs)),
    ):
        return {"gigabytes_without": measure(p, phase, float("inf")), **found}


if __name__ == "__main__":
    main()
