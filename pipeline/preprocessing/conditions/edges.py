"""Edges: 255 on a line and 0 elsewhere, as uint8 `h w 1`."""

from collections.abc import Callable
from dataclasses import dataclass

import numpy as np

from pipeline.io import arrays
from pipeline.io.images.pixels import Picture
from pipeline.preprocessing import backends
from pipeline.preprocessing.clips.fit import fit_picture
from pipeline.preprocessing.conditions.condition import Condition, TrainingStatistics
from pipeline.preprocessing.conditions.preprocessing import Preprocessing


@dataclass(frozen=True)
class EdgeCondition(Condition):
    stage = "edges"
    name = "edge"
    title = "edges"
    finder = "canny"

    @classmethod
    def from_file(cls, file: arrays.ArrayFile) -> Condition | None:
        # The stage `edges` also stores the maps of faces, with their landmarks: see face.py and landmarks.py.
        is_of_faces = "landmarks" in file
        return None if is_of_faces else cls()

    def picture_finder(
        self, preprocessing: Preprocessing, statistics: TrainingStatistics
    ) -> Callable[[Picture], np.ndarray]:
        draw = backends.load(preprocessing.section(self.stage), device="cpu")
        return lambda rgb: draw(fit_picture(rgb, preprocessing.width, preprocessing.height))
