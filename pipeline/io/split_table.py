"""Reads train.parquet and test.parquet, the results of the stage `dataset`."""

from pathlib import Path

import pandas as pd

from pipeline import paths
from pipeline.errors import InputError, as_input_error
from pipeline.io import manifest
from pipeline.params.file import load


def read_index(dataset: Path, split: str) -> pd.DataFrame:
    """Returns a row for each clip: clip, split, sequence, first_frame, start, num_frames, height, width.

    The dataset uses `num_frames` frames of a clip, beginning with frame `start`.
    Frame 0 of the clip is frame `first_frame` of its sequence.
    """
    path = dataset / f"{split}.parquet"
    with as_input_error(f"{path}: is damaged"):
        return pd.read_parquet(path)


def excluded_clips(folder: Path) -> list[str]:
    """Returns the present `dataset.exclude` of data/NAME, which its stages may not have seen yet."""
    file = folder.parent.parent / paths.PARAMS
    if folder.parent.name != paths.DATA.name or (folder / paths.ORIGIN).is_file() or not file.is_file():
        return []
    return load(file).entry(folder.name).dataset.exclude if folder.name in load(file).datasets() else []


def included_names(dataset: str, split: str) -> list[str]:
    """Returns the names of the clips of a split, without those of `dataset.exclude`."""
    excluded = excluded_clips(paths.DATA / dataset)
    names = [row["clip"] for row in manifest.clips(paths.stage(dataset, "clips"), split) if row["clip"] not in excluded]
    if split == "train" and excluded and not names:
        raise InputError(f"dataset.exclude has all training clips of {dataset}: remove some from it")
    return names
