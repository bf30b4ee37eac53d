"""Pairs each frame of a sequence with its given map, and checks that their lengths and shapes agree."""

from collections.abc import Iterator, Sequence
from functools import lru_cache
from itertools import chain
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from pipeline.errors import InputError, with_unit
from pipeline.io import folders, images, video
from pipeline.params.clips import has_similar_shape
from pipeline.params.extra_maps import INPUT
from pipeline.preprocessing.clips import telecine
from pipeline.preprocessing.clips.given_maps.frame_names import numbers_of_maps
from pipeline.preprocessing.clips.given_maps.reading import MapFiles, Values
from pipeline.preprocessing.clips.sources import VIDEOS, SourceSequence
from pipeline.runtime.progress import notice

SAME_LENGTH = 1.5
"""In frames of the slower video. The lengths of two videos with different rates may differ by this much."""

FEW_FRAMES = 10
FEW_FRAMES_SHARE = 0.1
"""Two cameras rarely stop together, so the lengths of an input and its target may differ within both limits."""

SAME_SHAPE = 0.02
"""Networks round the sides of their maps, which changes the aspect ratio by less than this share."""

SIDE_BY_SIDE = 1.9
"""A frame and its map, with a gap or without, are at least this many times as wide or as high as the frame."""


class PairedMaps(NamedTuple):
    """The files of a map, and which of its frames belongs to each frame of the footage."""

    size: tuple[int, int]
    """Width and height of the footage."""
    maps: MapFiles
    numbers: Sequence[int | None]
    """The number of the map for each frame, or None if it has none."""
    offset: int = 0
    """See `source.offsets`. It is part of `numbers`."""

    @property
    def num_paired(self) -> int:
        """The number of frames, without those at the end that have no map."""
        return 1 + max(t for t, n in enumerate(self.numbers) if n is not None)

    def require_input(self, frame: int) -> None:
        """Raises InputError if an input video ends before this frame of its target."""
        may_end_early = len(self.maps.files) == 1 or self.offset < 0
        if may_end_early and self.numbers[frame] is None:
            raise InputError(
                f"{self.maps.files[0]}: the input ends before its target: "
                f"add its sequence to source.last_frames, with the value {self.num_paired - 1}"
            )

    def read(self, frames: Sequence[int], *, grey: bool, name: str | None, as_shown: bool = False) -> Iterator[Values]:
        """Yields the maps of these frames. Those without one get NaN, or 0 if the map has whole numbers."""
        self.require_input(frames[-1])
        numbers = [self.numbers[t] for t in frames]
        known = [n for n in numbers if n is not None] or [next(n for n in self.numbers if n is not None)]
        maps = self.maps.read(known, grey=grey, name=name, as_shown=as_shown)
        first = next(maps)  # raises the errors of its file at once
        unknown = np.full_like(first, np.nan if first.dtype.kind == "f" else 0)
        maps = chain([first], maps)
        return (unknown if n is None else next(maps) for n in numbers)


def pair_with_frames(
    sequence: SourceSequence, root: Path, files: list[str], name: str = "", layer: str | None = None
) -> PairedMaps:
    """Opens the files of the map `name`, and finds the map of each frame of the sequence.

    Raises InputError if the maps in these files have another length or shape than the footage.
    """
    footage = root / sequence.files[0]
    versions = folders.file_version(footage), folders.file_version(root / files[0])
    rate = sequence.parameters["frames_per_second"]
    offset = sequence.parameters.get("offset", 0) if name == INPUT else 0
    last = sequence.parameters.get("frame_range", [0, len(sequence.files)])[1] - min(0, offset)
    pairs = _pair_cached(
        root, sequence.files[: last + 1], tuple(files), rate, versions, is_input=name == INPUT, layer=layer
    )
    if not offset:
        return pairs
    count = len(pairs.numbers)
    numbers = [pairs.numbers[t - offset] if 0 <= t - offset < count else None for t in range(count)]
    if all(n is None for n in numbers):
        raise InputError(f"source.offsets has {offset} for {sequence.name}, which has only {count} frames: correct it")
    return pairs._replace(numbers=numbers, offset=offset)


@lru_cache(maxsize=1)
def _pair_cached(
    root: Path,
    frames: tuple[str, ...],
    files: tuple[str, ...],
    rate: Any,
    versions: object,
    *,
    is_input: bool,
    layer: str | None,
) -> PairedMaps:
    """Does the work of `pair_with_frames`, once for all clips of a sequence, which follow each other.

    `versions` is only part of the cache's key.
    """
    maps, path = MapFiles([root / file for file in files], layer), root / frames[0]
    match_in_order = _match_input if is_input else _match_in_order
    numbers: Sequence[int | None]
    if path.name.lower().endswith(VIDEOS):
        footage, cadence = video.Video(path), telecine.find_cadence(path)
        if cadence and cadence.pulldown and maps.video:  # their fields must be matched too
            maps = MapFiles(maps.files, layer, pulldown=telecine.field_order(maps.files[0]))
        size = footage.size
        by_time = _match_by_time(maps.video, footage) if maps.video and len(maps) != len(footage) else []
        if is_input and maps.video and not by_time and len(maps) != len(footage):
            _require_same_rate(maps.video, footage, files[0])
        in_file = by_time or match_in_order(maps, len(footage), path.name)
        numbers = [in_file[t] for t in video.numbers_in_file(path, rate, cadence)]
    else:
        size = images.read_size(path)
        if len(files) > 1:
            numbers = numbers_of_maps([*frames], [*files], is_input=is_input)
        else:
            numbers = match_in_order(maps, len(frames), path.parent.name)
    pairs = PairedMaps(size, maps, numbers)
    height, width, _ = next(pairs.read([0], grey=False, name=None)).shape
    if is_input and maps.video and has_similar_shape(maps.video.size, size):  # its pixels may not be square
        width, height = maps.video.size
    _check_shape(files[0], (width, height), size, is_input=is_input)
    return pairs


def _check_shape(file: str, own: tuple[int, int], size: tuple[int, int], *, is_input: bool) -> None:
    """Raises InputError if a map has another shape than its footage. Only warns if the difference is small."""
    wider = (own[0] / own[1]) / (size[0] / size[1])
    factor = max(wider, 1 / wider)
    sizes = f"{file}: is {own[0]}x{own[1]}, but its footage is {size[0]}x{size[1]}"
    is_turned = has_similar_shape(own[::-1], size)
    remedy = "crop the footage alike, or save maps of the whole frame"
    if is_input:
        sizes = f"{file}: the input is {own[0]}x{own[1]}, but its target is {size[0]}x{size[1]}"
        remedy = "crop both to the same view, with FFmpeg's filter `-vf crop=WIDTH:HEIGHT`"
    elif factor >= SIDE_BY_SIDE and not is_turned:
        place = "side by side" if wider > 1 else "above each other"
        raise InputError(f"{sizes}, so it seems to show the frame and the map {place}: save the map alone")
    if not has_similar_shape(own, size):
        cause = "turned: give both one orientation" if is_turned else f"cropped, padded or squeezed: {remedy}"
        raise InputError(f"{sizes}, so it seems to be {cause}")
    if factor > 1 + max(SAME_SHAPE, 1 / min(own)):
        notice(f"warning: {sizes}, so it is stretched. If it was cropped, its outlines are now misplaced: {remedy}")


def _match_by_time(maps: video.Video, footage: video.Video) -> list[int]:
    """Returns the map that is nearest in time to each frame, for videos of one length but different rates.

    For other videos, the list is empty.
    """
    own, wanted = (np.subtract(file.seconds, file.seconds[0]) for file in (maps, footage))
    rates = {maps.frames_per_second, footage.frames_per_second}
    if len(rates) == 1 or abs(own[-1] - wanted[-1]) > SAME_LENGTH / min(rates):
        return []
    halfway = (own[1:] + own[:-1]) / 2  # the times at which the next map becomes the nearest
    return np.searchsorted(halfway, wanted).tolist()


def _match_in_order(maps: MapFiles, num_frames: int, footage: str) -> Sequence[int | None]:
    """Returns the n-th map for the n-th frame. Raises InputError if their numbers differ."""
    if len(maps) != num_frames:
        where = maps.files[0] if len(maps.files) == 1 else maps.files[0].parent
        raise InputError(f"{where}: has {len(maps)} frames, but {footage} has {num_frames}: give each frame one map")
    return list(range(num_frames))


def _match_input(inputs: MapFiles, num_frames: int, target: str) -> Sequence[int | None]:
    """Returns the n-th input for the n-th frame of the target. Either may have a few more frames at its end."""
    if not have_similar_length(len(inputs), num_frames):
        raise InputError(
            f"{inputs.files[0]}: the input has {len(inputs)} frames, but its target {target} has {num_frames}: "
            "trim both to the same frames, with FFmpeg's options -ss and -frames:v"
        )
    if len(inputs) > num_frames:
        extra = with_unit(len(inputs) - num_frames, "frame")
        notice(f"warning: {inputs.files[0].resolve()}: dropping {extra} at the end of the input, after its target ends")
    return [t if t < len(inputs) else None for t in range(num_frames)]


def _require_same_rate(inputs: video.Video, target: video.Video, file: str) -> None:
    if abs(inputs.frames_per_second / target.frames_per_second - 1) * len(target) >= 1:  # they drift by a frame
        raise InputError(f"{file}: the input and its target differ in frame rate and duration: trim both alike")


def have_similar_length(first: int, second: int) -> bool:
    return abs(first - second) <= min(FEW_FRAMES, FEW_FRAMES_SHARE * max(first, second))
