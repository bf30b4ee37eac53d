"""The instances of the raw data."""

from pathlib import Path

import numpy as np
from jaxtyping import UInt8, UInt16

from pipeline.io.palettes import Palette
from pipeline.maps.regions import DetectedObject, Objects
from pipeline.preprocessing.backends import _source_maps
from pipeline.preprocessing.backends.instances import Find


def build(clips: Path, palette: Palette) -> Find:
    maps = _source_maps.read(clips, "instances")
    instances = iter(maps["instance"])

    def objects(instance: UInt16[np.ndarray, "h w"], label: UInt8[np.ndarray, "h w"]) -> Objects:
        ids, labels = instance[instance > 0], label[instance > 0]
        things = {id_: DetectedObject(main_label(labels[ids == id_], palette), 1.0) for id_ in np.unique(ids).tolist()}
        return Objects(instance, things, maps.attributes["linked"])

    def find(rgb: UInt8[np.ndarray, "b h w 3"], labels: UInt8[np.ndarray, "b h w"]) -> list[Objects]:
        return [objects(next(instances), label) for label in labels]

    return find


def main_label(labels: UInt8[np.ndarray, " pixel"], palette: Palette) -> int:
    """Returns the most frequent label of an object.

    Parts such as wheels only count if no countable class, such as car, is visible.
    """
    things = labels[np.isin(labels, palette.things)]
    return int(np.bincount(things if things.size else labels).argmax())
