"""Label maps: the class of each pixel, as uint8 `h w`. 255 means no class."""

from dataclasses import dataclass
from typing import Any

import numpy as np
from jaxtyping import Bool

from pipeline.io import arrays
from pipeline.io.images.pixels import Picture
from pipeline.io.palettes import Palette
from pipeline.maps.conditions.condition import Condition, FileFormat
from pipeline.vision import visualize


@dataclass(frozen=True)
class LabelCondition(Condition):
    palette: Palette

    stage = "segmentation"
    name = "label"
    title = "label maps"
    finder = "trained"
    encoding = "classes"

    @property
    def channels(self) -> int:
        return self.palette.num_labels

    def __str__(self) -> str:
        return f"labels of palette {self.palette.name}"

    @classmethod
    def from_file(cls, file: arrays.ArrayFile) -> Condition | None:
        return cls.from_description(file.attributes)

    def description(self) -> dict[str, Any]:
        return {"palette": self.palette.as_attributes()}

    @classmethod
    def from_description(cls, description: dict[str, Any]) -> Condition | None:
        return cls(Palette(**description["palette"])) if description.get("palette") else None

    def blank(self, height: int, width: int) -> np.ndarray:
        return np.full((height, width), self.palette.learned[0], np.uint8)

    def file_formats(self) -> dict[str, FileFormat]:
        return {self.name: FileFormat("A", ".png", visualize.save)}

    def salient_pixels(self, frame_map: np.ndarray) -> Bool[np.ndarray, "h w"]:
        """Returns the foreground objects, and the outlines of all classes."""
        salient = np.isin(frame_map, self.palette.foreground or self.palette.things)
        salient[1:, 1:] |= frame_map[1:, 1:] != frame_map[:-1, :-1]
        return salient

    def draw(self, frame_map: np.ndarray) -> list[Picture]:
        return [self.palette.paint(frame_map)]
