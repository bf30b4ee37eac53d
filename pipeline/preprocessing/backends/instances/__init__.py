"""Backends that find the objects in each frame. `build` returns a `Find`."""

from collections.abc import Callable
from dataclasses import dataclass

import numpy as np
from jaxtyping import UInt8, UInt16


@dataclass(frozen=True)
class DetectedObject:
    label: int
    """The label id of its class."""
    score: float
    """The confidence of the detector, from 0 to 1."""


@dataclass(frozen=True)
class Objects:
    """The objects in a frame."""

    instance: UInt16[np.ndarray, "h w"]
    """The number of the object at each pixel; 0 = none."""
    things: dict[int, DetectedObject]
    """Number in `instance` -> object."""
    linked: bool = False
    """Whether an object has the same number in all frames. If not, the stage tracks the objects."""


Find = Callable[[UInt8[np.ndarray, "b h w 3"], UInt8[np.ndarray, "b h w"]], list[Objects]]
"""Takes the next RGB frames of the clip and their label maps. Returns the objects of each frame.
Equal frames must give equal objects."""
