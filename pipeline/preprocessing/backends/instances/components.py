"""Each connected region of a label is an object. Objects of the same class that touch become one."""

import numpy as np
from jaxtyping import UInt8

from pipeline.io.palettes import Palette
from pipeline.maps.regions import Objects, components
from pipeline.preprocessing.backends.instances import Find


def build(palette: Palette, min_pixels: int) -> Find:
    """Returns a function that finds the regions of each label map. Only classes with `thing: true` have objects."""

    def find(rgb: UInt8[np.ndarray, "b h w 3"], labels: UInt8[np.ndarray, "b h w"]) -> list[Objects]:
        return [components(label, palette.things, min_pixels) for label in labels]

    return find
