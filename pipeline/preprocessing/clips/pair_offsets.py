"""Measures by how many frames the input of a pair is shifted against its target, and aligns the two."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import numpy as np

from pipeline import params
from pipeline.errors import InputError, with_unit
from pipeline.io import video
from pipeline.params.extra_maps import INPUT
from pipeline.preprocessing.clips import telecine
from pipeline.preprocessing.clips.given_maps import GivenMap
from pipeline.preprocessing.clips.given_maps.reading import MapFiles, Values
from pipeline.preprocessing.clips.sources import SourceSequence
from pipeline.runtime.progress import notice
from pipeline.vision import alignment

COMPARED_FRAMES = 64
"""From the middle of a sequence. Offsets of less than half as many frames are found."""


def aligned(sequence: SourceSequence, root: Path, p: params.Clips) -> SourceSequence:
    """Returns the sequence with the offset of its input, and without the frames that then have no input."""
    if not sequence.input_files or "pages" in sequence.parameters:
        return sequence
    given = GivenMap(INPUT, sequence, root, [*sequence.input_files], p, sequence.input_layer)
    with suppress(InputError):  # the stage extra_maps reports an input that does not fit
        offset, pairs = time_offset(given), given.paired()
        if offset:
            notice(f"{sequence.name}: the input is shifted by {with_unit(abs(offset), 'frame')}, and is aligned")
        if offset or (len(given.files) == 1 and pairs.num_paired < len(pairs.numbers)):
            end = pairs.num_paired - 1 + min(0, offset)
            first, last = sequence.parameters.get("frame_range", [0, end])
            frame_range = [max(first, offset), min(last, end)]
            return replace(sequence, parameters=sequence.parameters | {"frame_range": frame_range, "offset": offset})
    return sequence


def time_offset(given: GivenMap) -> int:
    with suppress(InputError):  # other checks report unreadable files
        return alignment.time_offset(*gradients(given))
    return 0


def gradients(given: GivenMap) -> list[np.ndarray]:
    return [np.array([*map(alignment.gradient_magnitude, side)]) for side in read_frames(given)]


def read_frames(given: GivenMap) -> tuple[Iterator[Values], Iterator[Values]]:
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
