"""The page of `vid2vid check --backends`: what each back-end makes of a few frames, with its time and memory."""

from dataclasses import dataclass
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from pipeline import visualize
from pipeline.conditions.maps import Maps
from pipeline.extraction import face_sketch
from pipeline.io import arrays, outputs
from pipeline.io.images.pixels import Picture
from pipeline.progress import as_bytes
from pipeline.report import page

PICTURE_WIDTH = 640
"""Wider frames are scaled down to this many pixels."""


@dataclass(frozen=True)
class Cost:
    seconds: float
    memory: int
    gpu_memory: int
    """In bytes. On a GPU, only what torch uses is counted."""


@dataclass(frozen=True)
class Trial:
    """What has become of one back-end."""

    stage: str
    backend: str
    problem: str = ""
    cost: Cost | None = None
    unit: str = ""
    """What the seconds of the cost are for, such as `a frame`."""
    total_seconds: float | None = None
    """The estimate for the whole data set, in one process."""
    folder: Path | None = None
    """Where its maps are."""
    note: str = ""
    disk: float = 0
    """The estimate for the whole data set, in bytes."""

    def cells(self) -> list[str]:
        """Returns time, total time, disk space, memory and GPU memory as text."""
        assert self.cost
        total = "" if self.total_seconds is None else _duration(self.total_seconds)
        seconds = f"{self.cost.seconds:.2f} s" if self.cost.seconds >= 0.01 else f"{self.cost.seconds:.4f} s"
        on_gpu = f"{self.cost.gpu_memory / 1e9:.1f} GB" if self.cost.gpu_memory else ""
        return [
            f"{seconds} {self.unit}",
            total,
            as_bytes(self.disk) if self.disk else "",
            f"{self.cost.memory / 1e9:.1f} GB",
            on_gpu,
        ]

    def __str__(self) -> str:
        if self.problem:
            return f"{self.stage} ({self.backend}) failed: {self.problem}"
        words = ("", " in all", " on disk", " of memory", " on the GPU")
        return f"{self.stage} ({self.backend}): " + ", ".join(
            cell + word for cell, word in zip(self.cells(), words, strict=True) if cell
        )


def write(out: Path, clip: Path, trials: list[Trial], about: dict[str, Any]) -> None:
    """`clip`: the folder with the frames. `about`: further values of the template."""
    frames = arrays.reading(clip / "frames.zip")["rgb"]
    shown = range(min(1, len(frames) - 1), len(frames))  # the first frame has no optical flow
    rows = {"frames": [frames[t] for t in shown]}
    rows |= {
        trial.stage: [_picture(trial.stage, trial.folder, t, frames[t]) for t in shown]
        for trial in trials
        if trial.folder
    }
    height, width = frames.shape[1:3]
    classes = [
        one for trial in trials if trial.stage == "segmentation" and trial.folder for one in _classes(trial.folder)
    ]
    size = (min(width, PICTURE_WIDTH), max(1, round(height * min(1, PICTURE_WIDTH / width))))
    with outputs.replacing(out) as folder:
        for name, pictures in rows.items():
            smaller = [cv2.resize(picture, size, interpolation=cv2.INTER_AREA) for picture in pictures]
            visualize.save(folder / "media" / f"{name}.png", visualize.side_by_side(smaller))
        page.write(
            folder,
            "backends_page.html.j2",
            {**about, "trials": trials, "classes": classes, "size": f"{width}x{height}", "tried": len(frames)},
        )


def _classes(folder: Path) -> list[dict[str, Any]]:
    """Returns the name and the colour of each class that occurs in the labels."""
    file = arrays.reading(folder / "segmentation.zip")
    found = np.unique(file["label"][:])
    return [
        {"name": one["name"], "colour": tuple(one["colour"])}
        for one in file.attributes["palette"]["classes"]
        if one["id"] in found
    ]


def _picture(stage: str, folder: Path, t: int, rgb: Picture) -> Picture:
    file = arrays.reading(folder / f"{stage}.zip")
    if stage == "optical_flow":
        flow = file["optical_flow_1"][t]
        return visualize.optical_flow_colours(flow, visualize.full_length(flow, file["confidence_1"][t]))
    if stage == "instances":
        return visualize.objects_over(rgb, file["instance"][t])
    if stage == "edges" and "edge" not in file:  # a portrait has only landmarks
        return face_sketch.draw(rgb, file["landmarks"][t]).repeat(3, axis=-1)
    drawn = Maps(**{stage: folder}).picture(t)
    return np.where(drawn.any(axis=-1, keepdims=True), drawn, rgb // 3) if stage == "pose" else drawn


def _duration(seconds: float) -> str:
    for unit, length in (("days", 86400), ("hours", 3600), ("minutes", 60)):
        if seconds >= 2 * length:
            return f"{seconds / length:.0f} {unit}"
    return f"{seconds:.0f} s"
