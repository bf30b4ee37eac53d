"""A result is the footage with layers over it. `ShotEdit.layers` in edit.py builds them, and `render` draws them."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Protocol, runtime_checkable

import numpy as np

from pipeline.io.images.pixels import Picture
from pipeline.runtime.prefetch import read_ahead
from vid2vid_apps.shared.shots import Shot

ALWAYS = range(-(2**31), 2**31)
"""The range of a layer that is shown in all frames."""


@dataclass(frozen=True)
class Drawn:
    """A frame with the layers that have been drawn so far."""

    filmed: Picture
    rgb: Picture
    coverage: dict[str, float] = field(default_factory=dict)
    """How sure each of these layers is in this frame, from 0 to 1, by its name."""
    grade: Callable[[np.ndarray], np.ndarray] | None = None
    """The LUT among them. It can also be applied to more than 8 bits."""
    mattes: dict[str, np.ndarray] = field(default_factory=dict)
    """The soft mask of each thing, by its name."""
    cleared: Picture | None = None
    """The frame without the removed things."""
    invented: float = 0.0
    """The share of their hole that is inpainted, because no frame shows it."""
    alpha: np.ndarray | None = None
    """From 0 to 255, if something is cut out. `rgb` is not multiplied by it."""
    hidden: np.ndarray | None = None
    """True where the footage is blurred, removed or cut away. It is only set for frames that are written."""

    @property
    def scene(self) -> Picture:
        """The frame as if the removed things had never been there."""
        return self.filmed if self.cleared is None else self.cleared

    def with_layer(self, rgb: Picture, coverage: dict[str, float]) -> Drawn:
        return replace(self, rgb=rgb, coverage=self.coverage | coverage)


@runtime_checkable
class Layer(Protocol):
    def draw(self, t: int, frame: Drawn) -> Drawn:
        """Returns frame t with this layer on top. It does not change `frame`. Successive frames are the fastest."""


def render(layers: Sequence[Layer], shot: Shot, frames: range) -> Iterator[Drawn]:
    """Yields successive frames of a shot with these layers, of which the first is at the bottom."""
    for t, filmed in zip(frames, read_ahead(shot.read(frames)), strict=True):
        frame = Drawn(filmed, rgb=filmed)
        for layer in layers:
            frame = layer.draw(t, frame)
        yield frame


def frames_between(ends: Sequence[int] | None, numbers: Sequence[int]) -> range:
    """Returns the frames whose numbers lie between the first and the last of `ends`."""
    if ends is None:
        return ALWAYS
    inside = [t for t, number in enumerate(numbers) if ends[0] <= number <= ends[1]]
    return range(inside[0], inside[-1] + 1) if inside else range(0)
