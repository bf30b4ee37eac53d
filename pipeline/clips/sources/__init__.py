"""Reads frames from Cityscapes, a folder of videos and other sources.
Each `source.kind` has a module with these functions:

find_sequences(source, files) -> list[SourceSequence]   finds the sequences from the names of the files
open_sequence(sequence, root) -> Footage                reads the frames of a sequence one by one

It names the weights that it needs in `WEIGHTS`, as a back-end does.
"""

import hashlib
import importlib
import os
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from fractions import Fraction
from itertools import islice
from pathlib import Path
from types import ModuleType
from typing import Any

import numpy as np
from jaxtyping import Bool, Float32, UInt8, UInt16

from pipeline import applications, params, paths
from pipeline.errors import BadFootage, InputError
from pipeline.io import folders
from pipeline.io.palettes import Palette
from pipeline.io.video.files import VIDEOS as VIDEOS
from pipeline.progress import notice
from pipeline.vision.boxes import Box

LONGEST_NAME = 232
"""In bytes. File systems allow 255, and names in a report are longer, such as NAME_000000.real.mp4."""

SHORTENED_NAME = 210
"""This leaves room for the longest names, which the comparison of methods uses: NAME_000000.METHOD-SEED.mp4."""

Bars = Sequence[int]
"""The thickness of black bars at the top, bottom, left and right, in pixels. Empty if there are none."""


@dataclass(frozen=True)
class SourceSequence:
    """A sequence: a video, a folder of images or a rendered clip. Paths are relative to the source's path."""

    name: str
    """Clips are named after it."""
    kind: str
    """`kind` of the source."""
    files: tuple[str, ...]
    """The video, or the images in their order."""
    parameters: dict[str, Any]
    """`test_frames`: the number of frames at the end that are for testing, or "all".
    Other parameters depend on the source."""
    truth: dict[str, dict[int, str]] = field(default_factory=dict)
    """Files with ground truth: field of SourceFrame -> frame number -> file."""
    problem: str = ""
    """An error found in the file names. Only this sequence fails."""
    folders: dict[str, Path] = field(default_factory=dict)
    """Where the files of `truth` are, if they are not in the source's path."""
    max_frames: int | None = None
    """In a trial, the sequence ends after this many frames."""

    @property
    def all_files(self) -> list[str]:
        return [*self.files, *(file for found in self.truth.values() for file in found.values())]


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
    covering: Callable[[int, int], Iterator[SourceFrame]] | None = None
    """A faster form of `frames`, which may be shrunk as long as they cover this width and height."""
    numbers: Sequence[int] = ()
    """If frames of the file are left out, the number that each of the others has in it."""
    picture: Box | None = None
    """The part of the raw frames between their bars, if bars were looked for."""
    bars: Bars = ()
    """The bars that were cut off, if results are to get them back."""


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


def find_sequences(source: params.Source, files: list[str]) -> list[SourceSequence]:
    """Finds the sequences of a source. `files` are sorted paths relative to the source's path."""
    sequences: list[SourceSequence] = module_of(source.kind).find_sequences(source, files)
    if isinstance(source, params.VideoFiles | params.Frames):  # other sources have folders with a fixed meaning
        return _with_own_names(_without_links(sequences, folders.root(paths.raw(source.path))))
    return sequences


def _with_own_names(sequences: list[SourceSequence]) -> list[SourceSequence]:
    """Adds a hash of its path to each name that several would have, such as those of clip.mp4 and clip.mkv."""
    counts = Counter(sequence.name for sequence in sequences)

    def renamed(sequence: SourceSequence) -> SourceSequence:
        path = sequence.files[0].rpartition("/")[0] if sequence.kind == "frames" else sequence.files[0]
        name = short_name(f"{sequence.name}-{hashlib.sha256(path.encode()).hexdigest()[:6]}")
        notice(f"{path} is called {name}, because several sequences would be called {sequence.name}")
        return replace(sequence, name=name)

    return [renamed(sequence) if counts[sequence.name] > 1 and sequence.files else sequence for sequence in sequences]


def _without_links(sequences: list[SourceSequence], root: Path) -> list[SourceSequence]:
    """Leaves out recordings that are there already under another name, by a link to their files or folder.

    The one for testing is kept, or else the one with more labels, or the one that is no link.
    """
    root = Path(os.path.realpath(root))
    first = [os.path.realpath(root / sequence.files[0]) if sequence.files else sequence.name for sequence in sequences]
    counts, groups = Counter(first), dict[tuple[str, ...], list[SourceSequence]]()
    for sequence, place in zip(sequences, first, strict=True):
        others = [os.path.realpath(root / file) for file in sequence.files[1:]] if counts[place] > 1 else []
        groups.setdefault((place, *others), []).append(sequence)

    def worth(sequence: SourceSequence) -> tuple[bool, int, bool]:
        is_link = any(os.path.realpath(root / file) != str(root / file) for file in sequence.files[:1])
        return sequence.parameters["test_frames"] == "all", sum(map(len, sequence.truth.values())), not is_link

    kept = {id(max(group, key=worth)) for group in groups.values()}
    return [sequence for sequence in sequences if id(sequence) in kept]


def open_sequence(sequence: SourceSequence, root: Path) -> Footage:
    """Opens a sequence. `root` is the source's path."""
    if sequence.problem:
        is_incomplete = sequence.kind == "cityscapes"  # in other sources, a wrong setting may be the cause
        raise (BadFootage if is_incomplete else InputError)(sequence.problem)
    return module_of(sequence.kind).open_sequence(sequence, root)


def module_of(kind: str) -> ModuleType:
    return importlib.import_module(module_name(kind))


def module_name(kind: str) -> str:
    return applications.module_of(kind, "source") or f"pipeline.clips.sources.{kind}"


def sequence_name(path: str) -> str:
    """Makes a name for clips from the path of a file or folder."""
    return short_name("".join(c if c.isalnum() or c in "-_." else "_" for c in path.replace("/", "-")).lstrip(".-"))


def short_name(name: str) -> str:
    """Replaces the end of a name by a hash if it is longer than LONGEST_NAME."""
    raw = name.encode()
    if len(raw) <= LONGEST_NAME:
        return name
    return f"{raw[: SHORTENED_NAME - 9].decode(errors='ignore')}-{hashlib.sha256(raw).hexdigest()[:8]}"


def rate(frames_per_second: float) -> str:
    """Formats a frame rate as a fraction such as 30000/1001."""
    found = Fraction(frames_per_second).limit_denominator(1001)
    return f"{found.numerator}/{found.denominator}"
