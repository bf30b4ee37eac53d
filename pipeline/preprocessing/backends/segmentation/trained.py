"""Labels predicted by the network that the stage segmentation_model has trained."""

from pathlib import Path
from typing import Literal

import numpy as np
from jaxtyping import UInt8

from pipeline.preprocessing.backends.segmentation import Labels
from pipeline.preprocessing.segmenter import lines
from pipeline.preprocessing.segmenter.network import Segmenter
from pipeline.weights import load_once


def build(
    segmentation_model: Path,
    device: str,
    precision: Literal["float32", "bfloat16"] = "float32",
    light_lines: bool = False,
) -> Labels:
    """Loads the trained network, and returns a backend that labels frames with it.

    `light_lines`: add a class for road markings, poles and other thin, light structures, except on cars, people and
    other objects.
    """
    segmenter = load_once(Segmenter.load, segmentation_model / "network.safetensors", device)
    palette = lines.with_class(segmenter.palette) if light_lines else segmenter.palette

    def find(rgb: UInt8[np.ndarray, "b h w 3"]) -> UInt8[np.ndarray, "b h w"]:
        label = segmenter.predict(rgb, precision, successive=True)
        if light_lines:
            is_line = np.stack([lines.find(frame) for frame in rgb]) & ~np.isin(label, palette.things)
            label[is_line] = palette.classes[-1].id
        return label

    return Labels(palette, find)
