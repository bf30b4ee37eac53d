"""`vid2vid.open_dataset`: a finished dataset for any PyTorch trainer.

It must not import `models`, because trainers have their own.
"""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import torch
from torch.utils.data import Dataset

from pipeline.errors import InputError
from pipeline.io.palettes import Palette
from pipeline.preprocessing.dataset.finished import DatasetVersion, FinishedDataset
from pipeline.runtime.progress import notice

CAPTION = "caption"


def open_dataset(
    dataset: str | Path, split: str = "train", *, frames: int = 8, maps: Sequence[str] | None = None, step: int = 1
) -> WindowDataset:
    """Returns all windows of `frames` successive frames of a clip.

    `dataset`: the name of a dataset in the current folder, or its folder.
    `maps`: the arrays to read, such as ["rgb", "label"]; None = all. "caption" adds the text of the clip.
    `step`: the distance between the first frames of two windows.
    """
    for name, value in {"frames": frames, "step": step}.items():
        if not isinstance(value, int | np.integer) or value < 1:
            raise InputError(f"{name} is {value!r}, but it must be a whole number of 1 or more")
    return WindowDataset(
        FinishedDataset.open(dataset), split, frames=frames, maps=[maps] if isinstance(maps, str) else maps, step=step
    )


class WindowDataset(Dataset[dict[str, Any]]):
    """Each item has tensors with the names, shapes and types of docs/reference/files.md.
    Only uint16 becomes int32, which torch can use.

    It holds no open file, so workers may be forked or spawned.
    """

    clips: pd.DataFrame
    """A row for each clip of the split. One that is shorter than a window gives none."""
    palette: Palette | None
    maps: list[str]

    def __init__(
        self, finished: FinishedDataset, split: str, *, frames: int, maps: Sequence[str] | None, step: int
    ) -> None:
        self._finished, self._frames, self._step = finished, frames, step
        self._version = DatasetVersion(finished.folder)
        self.clips = finished.clips(split)
        if self.clips.empty:
            raise InputError(f"{finished.folder} has no clips of the split {split}")
        if frames > (longest := self.clips["num_frames"].max()):
            raise InputError(
                f"frames is {frames}, but the longest clip of the split {split} has {longest}: ask for fewer"
            )
        self.palette = finished.palette
        self._rows = self.clips.to_dict("records")
        counts = [len(range(0, row["num_frames"] - frames + 1, step)) for row in self._rows]
        self._first_windows = np.cumsum([0, *counts])

        stages = ["clips", *finished.maps, *filter(finished.has, ["optical_flow"])]
        self._stage_of = {
            name: stage for stage in stages for name in finished.file(stage, self._rows[0]["clip"]).names()
        }
        self.maps = [*(self._stage_of if maps is None else maps)]
        if unknown := [name for name in self.maps if name not in (*self._stage_of, CAPTION)]:
            raise InputError(
                f"{finished.folder} has no map {unknown[0]!r}; there are {', '.join(self._stage_of)} and {CAPTION}"
            )
        if CAPTION in self.maps and (without := (self.clips[CAPTION] == "").sum()):
            notice(f"{finished.folder}: {without} of {len(self.clips)} clips have no caption: see docs/guide/export.md")
        with_people = self._rows if "keypoints" in self.maps else []
        self._most_people = max(
            (finished.file("pose", row["clip"])["keypoints"].shape[1] for row in with_people), default=0
        )

    def __len__(self) -> int:
        return int(self._first_windows[-1])

    def locate(self, index: int) -> tuple[int, int]:
        """Returns the row of a window's clip in `clips`, and the number of its first frame in that clip."""
        index = range(len(self))[index]
        row = int(np.searchsorted(self._first_windows, index, side="right")) - 1
        return row, int(self._rows[row]["start"] + (index - self._first_windows[row]) * self._step)

    def __getitem__(self, index: int) -> dict[str, Any]:
        number, first = self.locate(index)
        row = self._rows[number]
        try:
            return {name: row[name] if name == CAPTION else self._read(name, row["clip"], first) for name in self.maps}
        finally:  # afterwards, because it may change during the reading
            self._version.require_same(self._stage_of[name] for name in self.maps if name != CAPTION)

    def _read(self, name: str, clip: str, first: int) -> torch.Tensor:
        values = self._finished.file(self._stage_of[name], clip)[name][first : first + self._frames]
        if name == "keypoints":  # the windows of a batch need one shape
            values = np.pad(values, ((0, 0), (0, self._most_people - values.shape[1]), (0, 0), (0, 0)))
        return torch.from_numpy(values.astype(np.int32) if values.dtype == np.uint16 else values)

    def __repr__(self) -> str:
        return (
            f"WindowDataset({len(self)} windows of {self._frames} frames from {len(self.clips)} clips: "
            f"{', '.join(self.maps)})"
        )
