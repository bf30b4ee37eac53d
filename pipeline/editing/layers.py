"""A result is the footage with layers over it. This file has the interface of a layer, and draws layers in their order."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, ClassVar, Protocol, runtime_checkable

import numpy as np

from pipeline.io.images.pixels import Picture
from pipeline.io.store import Store
from pipeline.prefetch import ahead

ORDER = ("mattes", "remove", "look", "grade", "colour", "paint", "blur", "alpha")
"""The kinds of layers, from the bottom to the top."""

LOST = 0.5
"""A layer with a lower coverage has lost its place in that frame."""

ALWAYS = range(-(2**31), 2**31)
"""The range of a layer that is shown in all frames."""

CHUNK = 24
"""Frames that are in memory at once while a shot is read backwards."""

Track = dict[str, Any]
"""What a layer has found out about a shot: small arrays by name, which can be stored."""


@dataclass(frozen=True)
class Shot:
    """Footage without a cut."""

    frames: range
    read: Callable[[range], Iterable[Picture]]
    """Returns successive frames as they were filmed. They are counted from the start of the footage."""
    progress: str = ""
    """The title of the progress bar while it is followed; empty = show no bars."""
    numbers: Sequence[int] = ()
    """The number of each frame of the footage for people; empty = counted from 0."""
    store: Store | None = None
    content: str = ""
    """Where tracks are kept, and a hash of the frames: see tracks.py."""
    device: str = "cpu"
    """Where SAM 2 runs."""
    checkpoint: Callable[[], None] = field(default=lambda: None, compare=False)
    """Long loops that read no frames call it in each step. It may wait, or raise an exception to cancel them."""

    def frame(self, t: int) -> Picture:
        return next(iter(self.read(range(t, t + 1))))

    def in_order(self, frames: range) -> Iterator[Picture]:
        """Like `read`, but the frames may also go backwards."""
        if frames.step == 1:
            yield from self.read(frames)
            return
        for start in range(0, len(frames), CHUNK):
            chunk = frames[start : start + CHUNK]
            yield from reversed(list(self.read(range(chunk[-1], chunk[0] + 1))))


@dataclass(frozen=True)
class Drawn:
    """A frame with the layers that have been drawn so far."""

    filmed: Picture
    rgb: Picture
    coverage: dict[str, float] = field(default_factory=dict)
    """How sure each of these layers is in this frame, from 0 to 1, by its name."""
    grade: Callable[[np.ndarray], np.ndarray] | None = None
    """The table of colours among them. It can also be applied to more than 8 bits."""
    mattes: dict[str, np.ndarray] = field(default_factory=dict)
    """The soft mask of each thing, by its name."""
    cleared: Picture | None = None
    invented: float = 0.0
    """The frame without the removed things, and the share of their hole that no frame shows."""
    alpha: np.ndarray | None = None
    """From 0 to 255, if something is cut out. `rgb` is not multiplied by it."""
    hidden: np.ndarray | None = None
    """True where the footage is blurred, removed or cut away. It is only set for frames that are written."""

    @property
    def scene(self) -> Picture:
        """The frame as if the removed things had never been there."""
        return self.filmed if self.cleared is None else self.cleared

    @classmethod
    def of(cls, filmed: Picture) -> "Drawn":
        return cls(filmed, filmed)

    def with_layer(self, rgb: Picture, coverage: dict[str, float]) -> "Drawn":
        return replace(self, rgb=rgb, coverage=self.coverage | coverage)


@runtime_checkable
class Layer(Protocol):
    kind: ClassVar[str]
    """One of ORDER."""

    def follow(self, shot: Shot) -> Track:
        """Finds where the layer belongs in each frame, and how sure that is. This is the slow step."""

    def draw(self, track: Track, shot: Shot, frames: range, below: Iterable[Drawn]) -> Iterator[Drawn]:
        """Draws the layer over any successive frames of the shot. `below` has these frames with all lower layers."""


def render(layers: Sequence[Layer], shot: Shot, frames: range | None = None) -> Iterator[Drawn]:
    """Yields the result of these frames of a shot, by default of all."""
    frames = shot.frames if frames is None else frames
    tracks = [(layer, layer.follow(shot)) for layer in layers]
    return draw_layers(tracks, shot, frames, ahead(shot.read(frames)))


def draw_layers(tracks: Sequence[tuple[Layer, Track]], shot: Shot, frames: range, filmed: Iterable[Picture]) -> Iterator[Drawn]:
    """Draws layers that have been followed over these frames of the footage, from the bottom to the top."""
    drawn: Iterator[Drawn] = map(Drawn.of, filmed)
    for layer, track in sorted(tracks, key=lambda pair: ORDER.index(pair[0].kind)):
        drawn = layer.draw(track, shot, frames, drawn)
    return drawn
