"""Edges: 255 on a line and 0 elsewhere, as uint8 `h w 1`."""

from collections.abc import Callable
from dataclasses import dataclass

import numpy as np

from pipeline.clips.fit import scaled
from pipeline.conditions.condition import Condition, Picture, Usual
from pipeline.conditions.finding import Finding
from pipeline.extraction import backends
from pipeline.io import arrays


@dataclass(frozen=True)
class Edges(Condition):
    stage, name, title, finder = "edges", "edge", "edges", "canny"

    @classmethod
    def stored_in(cls, file: arrays.Clip) -> Condition | None:
        return None if "landmarks" in file else cls()

    def in_picture(self, finding: Finding, usual: Usual) -> Callable[[Picture], np.ndarray]:
        draw = backends.load(finding.section(self.stage), device="cpu")
        return lambda rgb: draw(scaled(rgb, finding.width, finding.height))
