"""Backends for `extra_maps`. `build` returns a `Find`. A built-in one may return the maps of the whole clip instead.

Maps are uint8, uint16, float16 or float32, and are stored as they are. NaN means unknown.
"""

from collections.abc import Callable, Iterator

import numpy as np
from jaxtyping import Num, UInt8

TYPES = ("uint8", "uint16", "float16", "float32")

Find = Callable[[UInt8[np.ndarray, "b h w 3"]], Num[np.ndarray, "b h w c"]]
"""It gets the frames of one clip in their order."""

WholeClip = Iterator[Num[np.ndarray, "h w c"]]
"""The map of each frame of a clip, in their order."""
