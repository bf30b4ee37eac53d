"""The demos, such as `make demo-edit`: datasets with real videos, which are downloaded when they are first needed."""

import shutil
from dataclasses import dataclass, field
from itertools import islice
from pathlib import Path
from typing import Any

from pipeline import applications, paths, weights
from pipeline.io import outputs, video
from pipeline.io.images.pixels import resized
from pipeline.params.file import load
from pipeline.project import new_from_footage
from pipeline.project.choices import Choices
from pipeline.tasks import LOW, TASKS


@dataclass(frozen=True)
class Demo:
    """The part of a video that shows only what the model should learn."""

    task: str
    video: str
    """Its name in weights.csv."""
    frames: range | None = None
    """None = the file is used as it is."""
    rows: slice = field(default_factory=lambda: slice(None))
    columns: slice = field(default_factory=lambda: slice(None))
    size: tuple[int, int] | None = None
    """Width and height to scale it to."""
    options: dict[str, Any] = field(default_factory=dict)
    """Further arguments of the task's function."""


DEMOS = {
    "demo-street": Demo("street", "demo-street", options={"weights_from": "demo-street"}),  # not another street's
    "demo-edit": Demo("edit", "demo-person", range(55, 155), size=(960, 540)),
    "demo-remove": Demo("edit", "demo-person", range(55, 155), size=(960, 540)),
    "demo-portrait": Demo("portrait", "demo-face", range(388)),
    "demo-face": Demo(
        "face", "demo-face", range(230, 388), slice(0, 360), slice(0, 640), options={"choices": Choices(resolution=LOW)}
    ),
    "demo-person": Demo("person", "demo-person", range(55, 174), slice(500, 970), slice(0, 1500)),
}


def add_missing(name: str) -> None:
    """Writes the video to data/NAME.mp4 and adds the dataset to params.yaml, unless they are there."""
    demo, path = DEMOS[name], paths.DATA / f"{name}.mp4"
    if not path.is_file():
        write_footage(demo, path)
    if name in load(paths.PARAMS).datasets():
        return
    task = TASKS[demo.task]
    if add := applications.load_hook(task.application, "demo"):
        return add(name, path)
    new_from_footage.function_for_task(task)(name, path, quick=True, **demo.options)


def write_footage(demo: Demo, path: Path) -> None:
    path.parent.mkdir(exist_ok=True)
    if demo.frames is None:
        weights.fetch([demo.video])  # it is in no Python package, so `path_of` would not download it
        with outputs.replacing(path) as copy:
            shutil.copyfile(weights.path_of(demo.video), copy)
        return
    source = weights.path_of(demo.video)
    frames = islice(video.frames(source), demo.frames.start, demo.frames.stop)
    cropped = (rgb[demo.rows, demo.columns] for rgb in frames)
    scaled = (resized(rgb, demo.size) if demo.size else rgb for rgb in cropped)
    video.write_mp4(path, scaled, video.properties(source).frames_per_second, crf=18)
