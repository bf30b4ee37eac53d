"""Edges: 255 on a line and 0 elsewhere, as uint8 `h w 1`."""

from dataclasses import dataclass

from pipeline.io import arrays
from pipeline.maps.conditions.condition import Condition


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
