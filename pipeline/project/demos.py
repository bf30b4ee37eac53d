"""`make demo-face` and `make demo-person`: data sets with real videos, which are downloaded when they are first needed."""

from dataclasses import dataclass
from itertools import islice

from pipeline import paths, weights
from pipeline.io import video
from pipeline.params.file import load
from pipeline.project import new_from_footage


@dataclass(frozen=True)
class Demo:
    """The part of a video that shows only what the model should learn."""

    task: new_from_footage.Task
    frames: range
    rows: slice
    columns: slice


DEMOS = {
    "demo-face": Demo("face", range(230, 388), slice(0, 360), slice(0, 640)),
    "demo-person": Demo("person", range(55, 174), slice(500, 970), slice(0, 1500)),
}


def add_missing(name: str) -> None:
    """Writes the video to data/NAME.mp4 and adds the data set to params.yaml, unless they are there."""
    demo, path = DEMOS[name], paths.DATA / f"{name}.mp4"
    if not path.is_file():
        source = weights.path_of(name)
        frames = islice(video.frames(source), demo.frames.start, demo.frames.stop)
        cropped = (rgb[demo.rows, demo.columns] for rgb in frames)
        path.parent.mkdir(exist_ok=True)
        video.write_mp4(path, cropped, video.properties(source).frames_per_second, crf=18)
    if name not in load(paths.PARAMS).datasets():
        new_from_footage.run(name, path, demo.task, quick=True)
