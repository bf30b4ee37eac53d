"""Writes folders in the layout of Cityscapes."""

from pathlib import Path

import numpy as np

from pipeline.preprocessing.clips.sources.cityscapes import DEMO
from tests.support.raw_folder import grey, ids, write

CAR = 26


def write_frames(root: Path, part: str, sequence: str, numbers: range) -> None:
    city = sequence.rsplit("_", 1)[0]
    write(root, {f"{part}/{city}/{sequence}_{n:06d}_leftImg8bit.png": grey(n % 200) for n in numbers})


def write_snippet(root: Path, part: str, sequence: str, first: int) -> None:
    """The 20th frame has labels and instances: a car, a group of cars and road."""
    write_frames(root, part, sequence, range(first, first + 30))
    label, instance = ids(CAR), ids(CAR, np.uint16)
    label[1], instance[1], instance[0, 0] = 7, 7, 26001
    truth = (
        f"{part.replace('leftImg8bit_sequence', 'gtFine')}/{sequence.split('_')[0]}/{sequence}_{first + 19:06d}_gtFine"
    )
    write(root, {f"{truth}_labelIds.png": label, f"{truth}_instanceIds.png": instance, f"{truth}_color.png": grey(0)})


def write_usual_download(root: Path, demo_videos: int = 3) -> None:
    """The layout is that in the README of mcordts/cityscapesScripts. The labels of `test` show only the own car."""
    for split, name in (
        ("train", "ulm_000007_000019"),
        ("val", "lindau_000000_000019"),
        ("test", "bonn_000000_000019"),
    ):
        city = name.split("_")[0]
        write(root, {f"leftImg8bit/{split}/{city}/{name}_leftImg8bit.png": grey(9)})
        write(root, {f"gtFine/{split}/{city}/{name}_gtFine_labelIds.png": ids(CAR)})
    for number in range(demo_videos):
        write_frames(root, DEMO, f"stuttgart_0{number}_000000", range(100 * number + 1, 100 * number + 36))
