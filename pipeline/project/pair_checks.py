"""Checks the content of pairs on a bounded sample: their alignment, and the range of 16-bit targets."""

from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from math import ceil
from pathlib import Path

import numpy as np

from pipeline.errors import InputError, format_names
from pipeline.io import ffmpeg_commands
from pipeline.io.images.reading import white_level
from pipeline.maps.values import clip_stuck_pixels
from pipeline.preprocessing.clips import pair_offsets
from pipeline.preprocessing.clips.given_maps import GivenMap
from pipeline.preprocessing.clips.given_maps.reading import MapFiles
from pipeline.runtime.progress import track
from pipeline.vision import alignment

SAMPLED = 8
"""The number of sequences that are compared, and of frames from each that give the range of its values."""
NARROW_RANGE = 0.1
"""A target that uses a smaller share of its scale has fewer than 26 grey levels in the 8-bit clips."""


def measure_offsets(inputs: Sequence[GivenMap]) -> dict[str, int]:
    """Returns `source.offsets`. If a pair of the sample has an offset, all pairs are measured."""
    videos = _without_stacks(inputs)
    if not any(map(pair_offsets.time_offset, _evenly_spaced(videos))):
        return {}
    measured = {
        given.sequence.name: pair_offsets.time_offset(given)
        for given in track(videos, "measuring offsets", len(videos))
    }
    return {name: offset for name, offset in measured.items() if offset}


def _without_stacks(inputs: Sequence[GivenMap]) -> list[GivenMap]:
    return [given for given in inputs if "pages" not in given.sequence.parameters]


def alignment_warnings(inputs: Sequence[GivenMap], fixed: Collection[str] = ()) -> Iterator[str]:
    """Checks a sample of the pairs. Yields warnings for identical pairs, different views and wrong offsets.

    `fixed`: the sequences in `source.offsets`, or with adopted clips. The stage `clips` aligns all others.
    Raises InputError if all are identical.
    """
    sample = _evenly_spaced(_without_stacks(inputs))
    identical, different = [], []
    for given in track(sample, "comparing inputs and targets", len(sample)):
        with suppress(InputError):  # other checks report unreadable files
            if all(map(np.array_equal, *pair_offsets.read_frames(given))):
                identical.append(given.sequence.name)
                continue
            gradients = pair_offsets.gradients(given)
            if offset := alignment.time_offset(*gradients):
                name, total = given.sequence.name, offset + given.paired().offset
                if name in fixed:
                    yield f"warning: the input of {name} is shifted in time: set {{{name}: {total}}} in source.offsets"
            elif alignment.views_differ(*gradients):
                different.append(given.sequence.name)
    if identical and len(identical) == len(sample):
        raise InputError(
            f"the input and the target of {format_names(identical)} are identical, so there is nothing to learn: "
            "name different footage with --input and --target"
        )
    if identical:
        yield (
            f"warning: the input and the target of {format_names(identical)} are identical "
            f"({len(identical)} of {len(sample)} compared): check --input and --target"
        )
    if different:
        yield (
            f"warning: the input and the target of {format_names(different)} do not line up "
            f"({len(different)} of {len(sample)} compared): check that they show the same scene and field of view"
        )


def require_wide_range(root: Path, targets: Sequence[Sequence[str]]) -> None:
    """Raises InputError if most targets are 16-bit grey with a narrow range. `targets`: the files of each sequence."""
    ranges, narrow = [], []
    for files in _evenly_spaced(targets):
        with suppress(InputError):  # other checks report unreadable files
            opened = MapFiles([root / file for file in files])
            first = next(opened.read([0], grey=False))
            if first.dtype != np.uint16 or np.ptp(first, axis=2).any():
                return
            frames = [next(opened.read([t], grey=True)) for t in _evenly_spaced(range(len(opened)))]
            white = 2**16 if opened.video else white_level(float(np.max(frames)))
            values = np.array([clip_stuck_pixels(frame) for frame in frames])
            ranges += [values.min(), values.max()]
            narrow.append(0 < np.ptp(values) < NARROW_RANGE * white)
    if narrow and np.mean(narrow) >= 0.5:
        low, high = min(ranges), max(ranges)
        stretch = f"format=gray16le,lut=c0=(val-{low})*65535/{high - low},format=gray"
        commands = [ffmpeg_commands.convert(root, files, stretch) for files in targets]
        raise InputError(
            f"{root}: the 16-bit targets use only the values {low} to {high}, so the 8-bit clips would be nearly flat: "
            f"stretch all by this range, and use the results in their place:{ffmpeg_commands.as_lines(commands)}"
        )


def _evenly_spaced[T](items: Sequence[T]) -> Sequence[T]:
    return items[:: max(1, ceil(len(items) / SAMPLED))]
