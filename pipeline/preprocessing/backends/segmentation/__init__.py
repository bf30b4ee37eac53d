"""Backends that label each pixel. `build` returns `Labels`."""

from collections.abc import Callable
from dataclasses import dataclass

import numpy as np
from jaxtyping import UInt8

from pipeline.io.palettes import Palette


@dataclass(frozen=True)
class Labels:
    """What `build` returns."""

    palette: Palette
    find: Callable[[UInt8[np.ndarray, "b h w 3"]], UInt8[np.ndarray, "b h w"]]
    """Takes the next RGB frames of the clip. Returns label ids of the palette; 255 = no label.
    Equal frames must give equal labels."""
