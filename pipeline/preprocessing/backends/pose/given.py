"""The keypoints and body surfaces of the raw data."""

from itertools import count
from pathlib import Path

import numpy as np
from jaxtyping import UInt8

from pipeline.io.keypoints import BODY
from pipeline.preprocessing.backends import _source_maps
from pipeline.preprocessing.backends.pose import Person, Poses
from pipeline.preprocessing.backends.pose._matching import split_surfaces


def build(clips: Path) -> Poses:
    maps = _source_maps.read(clips, "pose")
    has_keypoints, has_surface = "keypoints" in maps, "iuv" in maps
    numbers = count()

    def people(t: int) -> list[Person]:
        # Arrays have the same size in all frames. Unused places are 0.
        skeletons = [points for points in maps["keypoints"][t] if points.any()] if has_keypoints else []
        if has_surface:
            return split_surfaces(skeletons, maps["iuv"][t])
        return [Person(points, None, float(points[BODY, 2].mean())) for points in skeletons]

    def find(rgb: UInt8[np.ndarray, "b h w 3"]) -> list[list[Person]]:
        return [people(next(numbers)) for _ in rgb]

    return Poses(find, has_keypoints, has_surface)
