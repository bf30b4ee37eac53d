"""The labels of the raw data."""

from pathlib import Path

import numpy as np
from jaxtyping import UInt8

from pipeline.io.palettes import Palette
from pipeline.preprocessing.backends import _source_maps
from pipeline.preprocessing.backends.segmentation import Labels


def build(clips: Path) -> Labels:
    maps = _source_maps.read(clips, "segmentation")
    labels = iter(maps["label"])

    def find(rgb: UInt8[np.ndarray, "b h w 3"]) -> UInt8[np.ndarray, "b h w"]:
        return np.stack([next(labels) for _ in rgb])

    return Labels(Palette(**maps.attributes["palette"]), find)
