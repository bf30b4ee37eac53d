"""The demos, such as `make demo-edit`: data sets with real videos, which are downloaded when they are first needed."""

import shutil
from dataclasses import dataclass, field
from itertools import islice
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Literal

import cv2

from pipeline import paths, visualize, weights
from pipeline.apps.edit import new as new_edit
from pipeline.apps.portrait import new as new_portrait
from pipeline.io import outputs, video
from pipeline.io.images.pixels import resized
from pipeline.io.recording import frame_at
from pipeline.params.file import load
from pipeline.project import new_from_footage


@dataclass(frozen=True)
class Demo:
    """The part of a video that shows only what the model should learn."""

    task: new_from_footage.Task | Literal["edit", "portrait"]
    video: str
    """Its name in weights.csv."""
    frames: range | None = None
    """None = the file is used as it is."""
    rows: slice = field(default_factory=lambda: slice(None))
    columns: slice = field(default_factory=lambda: slice(None))
    size: tuple[int, int] | None = None
    """Width and height to scale it to."""


DEMOS = {
    "demo-street": Demo("street", "demo-street"),
    "demo-edit": Demo("edit", "demo-person", range(55, 155), size=(960, 540)),
    "demo-remove": Demo("edit", "demo-person", range(55, 155), size=(960, 540)),
    "demo-portrait": Demo("portrait", "demo-face", range(388)),
    "demo-face": Demo("face", "demo-face", range(230, 388), slice(0, 360), slice(0, 640)),
    "demo-person": Demo("person", "demo-person", range(55, 174), slice(500, 970), slice(0, 1500)),
}


MARKED_FRAME, CLICK_ON_WOMAN = 50, (535.0, 350.0)


def add_missing(name: str) -> None:
    """Writes the video to data/NAME.mp4 and adds the data set to params.yaml, unless they are there."""
    demo, path = DEMOS[name], paths.DATA / f"{name}.mp4"
    if not path.is_file():
        _write_footage(demo, path)
    if name in load(paths.PARAMS).datasets():
        return
    if name == "demo-remove":
        return _add_removal(name, path)
    if demo.task == "edit":
        return _add_colouring(name, path)
    if demo.task == "portrait":
        return new_portrait.run(name, path, quick=True)
    labeller = name if demo.task == "street" else None  # not the model of another street in this project
    new_from_footage.run(name, path, demo.task, quick=True, weights_from=labeller)


def _write_footage(demo: Demo, path: Path) -> None:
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


def _add_colouring(name: str, path: Path) -> None:
    """Writes a grey copy of the video, and three of its frames in colour as the keyframes. The video itself only scores the result."""
    coloured, grey = video.Video(path), path.with_suffix(".grey.mp4")
    frames = (cv2.cvtColor(cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY), cv2.COLOR_GRAY2RGB) for rgb in coloured)
    video.write_mp4(grey, frames, str(coloured.frames_per_second), crf=12)
    for t in (round(share * (len(coloured) - 1)) for share in new_edit.POSITIONS):
        visualize.save(paths.keys(name) / f"frame_{t:04d}.png", next(coloured.read(range(t, t + 1))))
    new_edit.run(name, grey, paths.keys(name), quick=True, truth=path)


def _add_removal(name: str, path: Path) -> None:
    """SAM 2 makes the one mask from a click."""
    from pipeline.vision.tracking.selector import Selector  # imports torch

    mask = Selector(frame_at(video.Video(path), MARKED_FRAME))(*CLICK_ON_WOMAN)
    with TemporaryDirectory() as folder:
        file = Path(folder) / f"woman_{MARKED_FRAME:04d}.png"
        cv2.imwrite(str(file), mask)
        new_edit.run(name, path, None, quick=True, masks={"remove": [file]})
