"""Backends for edges. `build` returns a `Draw` for any kind of video, or a `LandmarkDetector` for faces."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass

import numpy as np
from jaxtyping import Float32, UInt8

Draw = Callable[[UInt8[np.ndarray, "h w 3"]], UInt8[np.ndarray, "h w channel"]]
"""RGB frame -> its edges: 255 on a line, 0 elsewhere. Equal frames must give equal edges."""

Frames = Iterable[UInt8[np.ndarray, "h w 3"]]
"""The RGB frames of a clip. They can be read several times."""


@dataclass(frozen=True)
class LandmarkDetector:
    """Finds the 68 landmarks of the largest face. The stage then fills gaps, smooths the landmarks and draws them."""

    locate: Callable[[Frames], Float32[np.ndarray, "t n 2"]]
    """(x, y) in pixels, in the order of the 300-W annotation; NaN in frames without the face.
    The centres of the left and the right iris in the image may follow, which makes 70 points."""
    sketches: bool = True
    """Whether the stage draws them. Otherwise it only stores them."""
