"""Reads train.parquet and test.parquet, the results of the stage `dataset`."""

from pathlib import Path

import pandas as pd

from pipeline.errors import as_input_error


def read_index(dataset: Path, split: str) -> pd.DataFrame:
    """Returns a row for each clip: clip, split, sequence, first_frame, start, num_frames, height, width.

    The dataset uses `num_frames` frames of a clip, beginning with frame `start`.
    Frame 0 of the clip is frame `first_frame` of its sequence.
    """
    path = dataset / f"{split}.parquet"
    with as_input_error(f"{path}: is damaged"):
        return pd.read_parquet(path)
