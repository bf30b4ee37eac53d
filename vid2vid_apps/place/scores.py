"""The stage `evaluate` of a place. It compares frames at the size of the footage."""

from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path
from typing import Any

import cv2

from pipeline.evaluation import evaluate
from pipeline.evaluation.real_clips import ReadFrame, RealClip
from pipeline.io.images.pixels import Picture
from pipeline.io.split_table import read_index
from vid2vid_apps.place import large_frames


def run(clips: Path, dataset: Path, **others: Any) -> None:
    stored = [
        row
        for row in read_index(dataset, "train").to_dict("records")
        if large_frames.stored_numbers(clips / row["clip"])
    ]
    last_of_sequence = {row["sequence"]: row for row in stored}

    def as_large_clip(clip: RealClip) -> RealClip:
        last = last_of_sequence.get(clip.frames.attributes["sequence"], stored[-1])
        times = clip.times[: len(large_frames.stored_numbers(clip.folder)) - clip.times.start]
        return LargeClip(clip.name, times, clip.given, clip.folder, clip.optical_flow, clips / last["clip"])

    evaluate.run(clips, dataset=dataset, **others, scored_as=as_large_clip)


@dataclass(frozen=True)
class LargeClip(RealClip):
    last_training_clip: Path
    """That of the same sequence, or else of the whole training."""
    with_frechet_distance = True

    def rgb(self, t: int) -> Picture:
        return large_frames.read(self.folder)[self.times[t]]

    def open_synthesized(self, stage: Path) -> ReadFrame:
        rgb = large_frames.read(stage / self.name)
        return lru_cache(2)(lambda t: rgb[self.given + t])

    def baselines(self, stage: Path) -> dict[str, ReadFrame]:
        """Returns the upscaled frames of the generator, and a frozen frame."""
        small, last = super().open_synthesized(stage), large_frames.read(self.last_training_clip)[-1]
        size = last.shape[1::-1]
        return {
            "enlarged": lambda t: cv2.resize(small(t), size, interpolation=cv2.INTER_CUBIC),
            "last_training_frame": lambda t: last,
        }
