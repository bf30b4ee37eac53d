"""Backends for `captions`. `build` returns a `Describe`."""

from collections.abc import Callable

import numpy as np
from jaxtyping import UInt8

Describe = Callable[[UInt8[np.ndarray, "b h w 3"]], str]
"""It gets `captions.frames` frames of one clip in their order, and returns one text for all of them."""
