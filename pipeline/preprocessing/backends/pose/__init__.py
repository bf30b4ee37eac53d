"""Backends that find the people in each frame. `build` returns `Poses`."""

from collections.abc import Callable
from dataclasses import dataclass

import numpy as np
from jaxtyping import Float32, UInt8


@dataclass(frozen=True)
class Person:
    """A person in one frame."""

    keypoints: Float32[np.ndarray, "137 3"] | None
    """(x, y, score) of each point, with x and y in pixels.
    Missing points are 0. pipeline/io/keypoints.py has the order."""
    surface: UInt8[np.ndarray, "h w 3"] | None
    """DensePose's result, as large as the frame: the body part (1 to 24; 0 = background), and the position (U, V) on
    its surface, scaled to 0..255."""
    score: float
    """Where surfaces overlap, the one with the highest score is in front."""


@dataclass(frozen=True)
class Poses:
    """What `build` returns."""

    find: Callable[[UInt8[np.ndarray, "b h w 3"]], list[list[Person]]]
    """Takes the next RGB frames of the clip. Returns the people in each frame. Equal frames must give equal people."""
    keypoints: bool
    """Whether people have keypoints."""
    surface: bool
    """Whether people have surfaces."""
