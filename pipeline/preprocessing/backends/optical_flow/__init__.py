"""Backends for optical flow. `build` returns a `Measure`, or a `KnownMotion` if the raw data include the flow."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass

import numpy as np
from jaxtyping import Float, Float32, UInt8

Measure = Callable[[UInt8[np.ndarray, "b h w 3"], UInt8[np.ndarray, "b h w 3"]], Float32[np.ndarray, "b h w 2"]]
"""Takes RGB source and target frames. Returns the flow (dx, dy) from source to target, in pixels."""


@dataclass(frozen=True)
class Motion:
    """The motion from frame t to the earlier frame t - k. k is called the stride."""

    optical_flow: Float[np.ndarray, "h w 2"]
    """(dx, dy) in pixels."""
    confidence: UInt8[np.ndarray, "h w"]
    """From 0 to 255. At least 128 where the pixel is visible in both frames."""


@dataclass(frozen=True)
class KnownMotion:
    """Optical flow that comes with the raw data."""

    motions: Callable[[list[int]], Iterator[dict[int, Motion]]]
    """Takes a list of strides. Yields a dictionary for each frame: stride -> motion."""
