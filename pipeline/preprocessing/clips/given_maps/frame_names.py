"""Finds the map of each frame by the names of their files: by number, or by time."""

import re

import numpy as np

from pipeline.errors import InputError
from pipeline.preprocessing.clips.sources import pairing
from pipeline.runtime.progress import notice

TIME = re.compile(r"\D*(\d+\.\d+|[1-9]\d{9,})\D*")
"""A file name with seconds, or with a time since 1970 in any unit."""
MOST_UNUSED = 0.1
"""Cameras drop a few frames. If a larger share of the maps has no frame, the numbers do not belong together."""


def numbers_of_maps(frames: list[str], files: list[str], *, is_input: bool = False) -> list[int | None]:
    """Returns the place in `files` for each frame, or None if it has no map. Both lists are in order."""
    frame_word, word = ("target", "input") if is_input else ("frame", "map")
    partner = pairing.partners(frames, files)
    place = {file: n for n, file in enumerate(files)}
    numbers = [place[partner[frame]] if frame in partner else None for frame in frames]
    if None not in numbers:
        return numbers
    if (frame_times := _times_in_names(frames)) and (map_times := _times_in_names(files)):
        numbers = _nearest_maps(frame_times, map_times)
        if numbers.count(None) > len(frames) / 2:
            raise InputError(
                f"{files[0]}: most {frame_word}s, from {frames[0]} on, have no {word} near their time: "
                "name both by one clock, in one unit"
            )
    else:
        _require_same_numbering(frames, files, numbers, frame_word, word)
    if None in numbers:
        notice(
            f"{numbers.count(None)} of {len(frames)} {frame_word}s have no {word} such as {files[0]}, "
            f"so their values are unknown (black); the first is {frames[numbers.index(None)]}"
        )
    return numbers


def _times_in_names(files: list[str]) -> list[float]:
    """Returns the times in the names, or nothing if these are no times."""
    names = [TIME.fullmatch(file.rpartition("/")[2].rpartition(".")[0]) for file in files]
    times = [name[1] for name in names if name]
    if len(times) < max(len(files), 2):
        return []
    is_counter = np.median(np.diff([int(time.replace(".", "")) for time in times])) == 1  # shot1.0001, shot1.0002
    return [] if is_counter else [*map(float, times)]


def _nearest_maps(frame_times: list[float], map_times: list[float]) -> list[int | None]:
    """Returns the nearest map for each frame, unless it is farther away than maps usually are from each other."""
    times = np.array(map_times)
    nearest = np.searchsorted((times[1:] + times[:-1]) / 2, frame_times)
    is_near = np.abs(times[nearest] - frame_times) < np.median(np.diff(times))
    return [int(n) if near else None for n, near in zip(nearest, is_near, strict=True)]


def _require_same_numbering(
    frames: list[str], files: list[str], numbers: list[int | None], frame: str, word: str
) -> None:
    """Raises InputError if the maps seem to be counted from another number, or at another rate."""
    used = set(numbers)
    unused = [file for n, file in enumerate(files) if n not in used]
    alone = frames[numbers.index(None)]
    if files[0] in unused or files[-1] in unused or len(unused) > MOST_UNUSED * len(files):
        raise InputError(
            f"{alone} has no {word}, and {unused[0]} has no {frame}: "
            f"give each {word} the number of its {frame}, or remove the {word}s that have none"
        )
    if None not in numbers[: len(files)] and 2 * len(files) <= len(frames) + 1:
        raise InputError(
            f"only the first {len(files)} of {len(frames)} {frame}s have a partner such as {files[0]}: "
            f"give each {word} the number of its {frame}, or remove the {frame}s from {alone} on"
        )
