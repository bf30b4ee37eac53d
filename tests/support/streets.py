"""A tiny street whose labels are known, and what a dataset reads back from its files."""

from collections.abc import Iterable
from pathlib import Path

import numpy as np
from PIL import Image

from pipeline import paths
from pipeline.io import palettes
from pipeline.params.file import load
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.sources import SourceFrame, find_sequences, open_sequence

NAMES = np.array(["road", "building", "vegetation", "sky", "person", "car"])
IDS = {
    "cityscapes_train": [0, 2, 8, 10, 11, 13],
    "cityscapes": [7, 11, 21, 23, 24, 26],
    "carla": [1, 3, 9, 11, 12, 14],
    "carla_old": [7, 1, 9, 13, 4, 10],
}
"""The published ids of NAMES."""
LOOKS = np.array([(90, 90, 95), (160, 130, 110), (50, 120, 50), (140, 180, 230), (200, 60, 60), (30, 50, 160)])
GRAIN = np.random.default_rng(0).integers(-20, 20, (48, 96, 3))


def kinds(t: int) -> np.ndarray:
    """Returns the place in NAMES of each pixel. The car shows the number of the frame."""
    found = np.zeros((48, 96), np.uint8)
    found[:12], found[12:26, :50], found[12:26, 50:] = 3, 1, 2
    found[28:38, t % 60 : t % 60 + 16], found[22:40, 86:92] = 5, 4
    return found


def frame(t: int) -> np.ndarray:
    return (LOOKS[kinds(t)] + GRAIN).astype(np.uint8)


def label(t: int, palette: str = "cityscapes") -> np.ndarray:
    return np.array(IDS[palette], np.uint8)[kinds(t)]


def objects(t: int) -> np.ndarray:
    """The car is 1, the person 2, and all else 0."""
    return np.array([0, 0, 0, 0, 2, 1], np.uint8)[kinds(t)]


def write(pattern: str, draw, numbers: Iterable[int] = range(20)) -> None:
    """`pattern` is a path with a place for the number."""
    for t in numbers:
        path = Path(pattern.format(t))
        path.parent.mkdir(parents=True, exist_ok=True)
        Image.fromarray(draw(t)).save(path)
        with path.open("ab") as file:  # readers ignore it, and no sequence is a copy of another
            file.write(path.as_posix().encode())


def read(name: str = "x") -> dict[str, list[SourceFrame]]:
    """Returns the frames of each sequence, as the stage `clips` gets them."""
    source = load(paths.PARAMS).entry(name).source
    sequences = find_sequences(source, raw_files.names(Path(source.path)))
    return {sequence.name: list(open_sequence(sequence, Path(source.path)).frames) for sequence in sequences}


def assert_labels_fit(numbers: dict[str, Iterable[int]], name: str = "x") -> None:
    """Checks the names of the classes. `numbers`: the frames that each sequence must have."""
    names, found = palettes.load(load(paths.PARAMS).entry(name).source.palette).names(), read(name)
    assert found.keys() == numbers.keys()
    for sequence, frames in found.items():
        for t, one in zip(numbers[sequence], frames, strict=True):
            assert np.abs(one.rgb - frame(t).astype(int)).mean() < 12  # some are JPEG
            assert np.array([names.get(id_) for id_ in range(256)])[one.label].tolist() == NAMES[kinds(t)].tolist()
