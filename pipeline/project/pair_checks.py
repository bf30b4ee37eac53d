"""Checks the content of pairs on a bounded sample: their alignment, and the range of 16-bit targets."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from math import ceil
from pathlib import Path

import numpy as np

from pipeline.errors import InputError, format_names
from pipeline.io import ffmpeg_commands, video
from pipeline.io.images.reading import white_level
from pipeline.preprocessing.clips import telecine
from pipeline.preprocessing.clips.given_maps import GivenMap
from pipeline.preprocessing.clips.given_maps.reading import MapFiles, Values, clip_stuck_pixels
from pipeline.runtime.progress import track
from pipeline.vision import alignment

SAMPLED = 8
"""The number of sequences that are compared, and of frames from each that give the range of its values."""
COMPARED_FRAMES = 64
"""From the middle of a sequence. Offsets of less than half as many frames are found."""
NARROW_RANGE = 0.1
"""A target that uses a smaller share of its scale has fewer than 26 grey levels in the 8-bit clips."""


def measure_offsets(inputs: Sequence[GivenMap]) -> dict[str, int]:
    """Returns `source.offsets`. If a pair of the sample has an offset, all pairs are measured."""
    videos = _without_stacks(inputs)
    if not any(map(_time_offset, _evenly_spaced(videos))):
        return {}
    measured = {given.sequence.name: _time_offset(given) for given in track(videos, "measuring offsets", len(videos))}
    return {name: offset for name, offset in measured.items() if offset}


def _time_offset(given: GivenMap) -> int:
    with suppress(InputError):  # other checks report unreadable files
        return alignment.time_offset(*_gradients(given))
    return 0


def _gradients(given: GivenMap) -> list[np.ndarray]:
    return [np.array([*map(alignment.gradient_magnitude, side)]) for side in _read_frames(given)]


def _without_stacks(inputs: Sequence[GivenMap]) -> list[GivenMap]:
    return [given for given in inputs if "pages" not in given.sequence.parameters]


def alignment_warnings(inputs: Sequence[GivenMap]) -> Iterator[str]:
    """Yields a warning for each sampled pair with an offset in time, and for identical pairs and different views.

    Raises InputError if all are identical.
    """
    sample = _evenly_spaced(_without_stacks(inputs))
    identical, different = [], []
    for given in track(sample, "comparing inputs and targets", len(sample)):
        with suppress(InputError):  # other checks report unreadable files
            if all(map(np.array_equal, *_read_frames(given))):
                identical.append(given.sequence.name)
                continue
            gradients = _gradients(given)
            if offset := alignment.time_offset(*gradients):
                name, total = given.sequence.name, offset + given.paired().offset
                yield f"warning: the input of {name} is shifted in time: add {{{name}: {total}}} to source.offsets"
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


def _read_frames(given: GivenMap) -> tuple[Iterator[Values], Iterator[Values]]:
    """Returns the inputs and the targets from the middle of a sequence."""
    pairs = given.paired()
    start = max(0, pairs.offset, (pairs.num_paired - COMPARED_FRAMES) // 2)
    frames = range(start, pairs.num_paired)[:COMPARED_FRAMES]
    targets, numbers = _open_target(given)
    return pairs.read(frames, grey=False, name=given.name), targets.read([numbers[t] for t in frames], grey=False)


def _open_target(given: GivenMap) -> tuple[MapFiles, Sequence[int]]:
    """Returns the files of the target, and the number that each frame of the dataset has in them."""
    targets = MapFiles([given.root / file for file in given.sequence.files])
    if not targets.video:
        return targets, range(len(targets))
    path, rate = targets.files[0], given.sequence.parameters["frames_per_second"]
    return targets, video.numbers_in_file(path, rate, telecine.find_cadence(path)).tolist()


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
