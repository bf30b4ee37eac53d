"""An opened sequence: its frames in their original size, and their ground truth."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from fractions import Fraction
from itertools import islice
from pathlib import Path

import numpy as np
from jaxtyping import Bool, Float32, UInt8, UInt16

from pipeline.io.palettes import Palette
from pipeline.io.video.yuv420 import Yuv420
from pipeline.vision.boxes import Box

Bars = Sequence[int]
"""The thickness of black bars at the top, bottom, left and right, in pixels. Empty if there are none."""


@dataclass(frozen=True)
class SourceFrame:
    """A frame in its original size, with its ground truth."""

    rgb: UInt8[np.ndarray, "h w 3"]
    label: UInt8[np.ndarray, "h w"] | None = None
    instance: UInt16[np.ndarray, "h w"] | None = None
    optical_flow: dict[int, Float32[np.ndarray, "h w 2"]] = field(default_factory=dict)
    """Stride k -> (dx, dy) in pixels to the frame k earlier."""
    visible: dict[int, Bool[np.ndarray, "h w"]] = field(default_factory=dict)
    """Stride k -> whether the point is visible in that frame."""
    landmarks: Float32[np.ndarray, "68 2"] | None = None
    """x, y of a face's landmarks in pixels; NaN = not found. Whole numbers are pixel centres."""
    keypoints: Float32[np.ndarray, "person 137 3"] | None = None
    """x, y and score, in the order of pipeline/io/keypoints.py; score 0 = not found."""
    iuv: UInt8[np.ndarray, "h w 3"] | None = None
    """DensePose: part 0..24 (0 = background), U, V."""
    irises: Float32[np.ndarray, "2 2"] | None = None
    """x, y of the centres of the irises that belong to `landmarks`. The left one in the image comes first."""
    planes: Yuv420 | None = None
    """The decoder's planes, if the frame is ready for the encoder of a clip. `rgb` is then empty."""


@dataclass(frozen=True)
class Footage:
    """The frames of a sequence."""

    frames: Iterator[SourceFrame]
    num_frames: int
    frames_per_second: str
    """A fraction such as 30000/1001."""
    truth: frozenset[str] = frozenset()
    """Ground truth in this footage: fields of SourceFrame that are set in some or all frames."""
    palette: Palette | None = None
    """The classes of the labels."""
    shots: tuple[int, ...] = ()
    """The first frame of each shot, except the first shot. Clips never cross a cut between shots."""
    instances_linked: bool = False
    """Whether an instance id means the same object in all frames."""
    crop: Callable[[range], list[Box]] | None = None
    """Returns how to crop each frame of a clip. All boxes have the same size.
    Raises InputError if the clip cannot be used."""
    box: Box | None = None
    """The crop, if all clips have the same. It is stored with them, together with one whole frame."""
    write_more: Callable[[Path, range, bool], None] | None = None
    """Adds files to a clip. Takes its folder, its frames, and whether it is for testing."""
    pictures: Callable[[], Iterator[UInt8[np.ndarray, "h w 3"]]] = lambda: iter(())
    """Reads the frames of a video or of image files once more, without their ground truth."""
    pictures_at: Callable[[Sequence[int]], Iterator[UInt8[np.ndarray, "h w 3"]]] = lambda numbers: iter(())
    """Reads only the frames with these ascending numbers. Only videos have it."""
    numbers: Sequence[int] = ()
    """If frames of the file are left out, the number that each of the others has in it."""
    picture: Box | None = None
    """The part of the raw frames between their bars, if bars were looked for."""
    bars: Bars = ()
    """The bars that were cut off. Portraits and cut-out people get them back."""
    transitions: Sequence[range] = ()
    """The frames of the file that are left out because they show two shots."""
    read_part: Callable[[Sequence[int], tuple[int, int] | None, int], Iterator[SourceFrame]] | None = None
    """Reads only the frames with these ascending numbers in the file. If it gets a width and height, it may shrink
    them as long as they cover that size. The last argument says how many of the first frames may have `planes` of that
    size. It can be sent to other processes."""
    can_jump: bool = False
    """Whether `read_part` jumps to its frames, so that workers can share the video."""
    frozen: frozenset[int] = frozenset()
    """The frames of the file in which the image stands still, if it was searched."""
    planned: list[tuple[str, range]] | None = None
    """The split and the frames of each clip, if only their surroundings were searched. There are no other frames."""
    unplaced: Sequence[tuple[str, range]] = ()
    """The split and the frames in the file of each clip for which that search has found no place."""


def first_frames(footage: Footage, count: int | None) -> Footage:
    """Returns footage that ends after `count` frames, so that no later ones are decoded. None = all."""
    if count is None or count >= footage.num_frames:
        return footage
    return replace(
        footage,
        frames=islice(footage.frames, count),
        num_frames=count,
        shots=tuple(t for t in footage.shots if t < count),
        pictures=lambda: islice(footage.pictures(), count),
    )


def format_rate(frames_per_second: float) -> str:
    """Formats a frame rate as a fraction such as 30000/1001."""
    fraction = Fraction(frames_per_second).limit_denominator(1001)
    return f"{fraction.numerator}/{fraction.denominator}"
