"""Backends that find the objects in each frame. `build` returns a `Find`."""

from collections.abc import Callable

import numpy as np
from jaxtyping import UInt8

from pipeline.maps.regions import DetectedObject, Objects

__all__ = ["DetectedObject", "Find", "Objects"]
"""A custom backend imports these from here."""

Find = Callable[[UInt8[np.ndarray, "b h w 3"], UInt8[np.ndarray, "b h w"]], list[Objects]]
"""Takes the next RGB frames of the clip and their label maps. Returns the objects of each frame.
Equal frames must give equal objects."""
