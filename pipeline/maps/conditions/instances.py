"""Instances: an id for each object, as uint16 `h w`.

A model only sees their borders, which tell touching cars apart.
"""

from dataclasses import dataclass
from typing import Any

import numpy as np
from PIL import Image

from pipeline import params
from pipeline.io.images.pixels import Picture
from pipeline.maps.conditions.condition import Condition, FileFormat
from pipeline.maps.conditions.preprocessing import for_new_video


@dataclass(frozen=True)
class InstanceCondition(Condition):
    stage = "instances"
    name = "instance"
    title = ""
    finder = "components"
    encoding = "borders"

    def __str__(self) -> str:
        return "instances"

    def description(self) -> dict[str, Any]:
        return {"instances": True}

    def blank(self, height: int, width: int) -> np.ndarray:
        return np.zeros((height, width), np.uint16)

    def file_formats(self) -> dict[str, FileFormat]:
        return {self.name: FileFormat("inst", ".png", lambda path, ids: Image.fromarray(ids).save(path))}

    def draw(self, frame_map: np.ndarray) -> list[Picture]:
        return []

    def stages(self, entry: params.Entry) -> dict[str, params.Backend]:
        """Returns the stage `instances`, and before it `optical_flow`, by which objects are tracked."""
        optical_flow = for_new_video(entry.optical_flow, "opencv_dis", preset="medium")
        return {"optical_flow": optical_flow.model_copy(update={"strides": [1]}), **super().stages(entry)}
