"""Writes small raw folders and opens them as a source."""

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np
from PIL import Image

from pipeline import params
from pipeline.io import folders
from pipeline.io.annotations import keypoint_files
from pipeline.preprocessing.clips.sources import Footage, SourceSequence, find_sequences, open_sequence

HEIGHT, WIDTH = 6, 8


def grey(value: int) -> np.ndarray:
    return np.full((HEIGHT, WIDTH, 3), value, np.uint8)


def ids(value: int, dtype: type = np.uint8) -> np.ndarray:
    """A label or instance image."""
    return np.full((HEIGHT, WIDTH), value, dtype)


def write(root: Path, files: Mapping[str, np.ndarray | str]) -> None:
    for name, content in files.items():
        path = root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        if isinstance(content, str):
            path.write_text(content)
        else:
            Image.fromarray(content).save(path)


def write_openpose(path: Path, keypoints: np.ndarray) -> None:
    people = [
        {name: points[where].ravel().tolist() for name, where in keypoint_files.OPENPOSE.items()}
        for points in keypoints
    ]
    path.write_text(json.dumps({"people": people}))


def sizes(root: Path) -> dict[str, int]:
    return {name: (root / name).stat().st_size for name in folders.list_files(root)}


def sequences_by_name(source: params.Source, root: Path) -> dict[str, SourceSequence]:
    return {sequence.name: sequence for sequence in find_sequences(source, list(sizes(root)))}


def footage(source: params.Source, root: Path) -> dict[str, Footage]:
    return {name: open_sequence(sequence, root) for name, sequence in sequences_by_name(source, root).items()}


def split_of(source: params.Source, root: Path) -> dict[str, Any]:
    return {name: sequence.parameters["test_frames"] for name, sequence in sequences_by_name(source, root).items()}
