"""Tells apart the series of images in one folder, such as the inputs and the results of a method."""

import fnmatch
import re
import shlex
from itertools import pairwise
from os.path import commonprefix
from pathlib import Path, PurePosixPath

from pipeline.errors import InputError, format_names
from pipeline.io.file_order import find_interleaved_pair, recording_starts, sort_by_number
from pipeline.runtime.progress import notice

NUMBER = re.compile(r"\d+(?:\.\d+)?")
TIME = re.compile(r"\d\.\d+$|(?<!\d)\d\d([-:_.])\d\d\1\d\d(?!\d)")
"""In names with seconds or a time of day, the last number restarts within one video."""
RESULT = re.compile(r"(?<![a-z])(fake|synthesized|gen(erated)?|pred(iction)?|out(put)?|result)(?![a-z])", re.IGNORECASE)
"""Words in the names of generated images."""
STRAY = 0.1
"""A series with at most this share of the images of the longest one holds previews or plots."""


def split_series(root: Path, name: str, files: list[str]) -> dict[str, list[Path]]:
    """Returns the frames of each video in one folder. A single video gets `name`, and others the start of their files.

    Raises InputError if the series may show the same frames, because only the user knows which one to score.
    """
    folder = PurePosixPath(files[0]).parent
    names = sort_by_number(PurePosixPath(file).name for file in files)
    series: dict[str, list[str]] = {}
    for file in map(PurePosixPath, names):
        series.setdefault(NUMBER.sub("*", file.stem) + file.suffix, []).append(file.name)
    if 2 * len(series) > len(names):  # arbitrary names, such as hashes
        return {name: [root / folder / file for file in names]}
    longest = max(series.values(), key=len)
    taken = {(), *map(_numbers, longest)}
    rivals = {pattern: own for pattern, own in series.items() if not taken.isdisjoint(map(_numbers, own))}
    if strays := {file for own in rivals.values() if len(own) <= max(1, STRAY * len(longest)) for file in own}:
        notice(f"{root}: these images are not named like the frames, and are left out: {format_names(sorted(strays))}")
        names = [file for file in names if file not in strays]
        rivals = {pattern: own for pattern, own in rivals.items() if own[0] not in strays}
    has_roles = len({bool(RESULT.search(pattern)) for pattern in rivals}) > 1
    has_formats = len({PurePosixPath(pattern).suffix for pattern in rivals}) > 1
    if len(rivals) > 1 and (folder.name or has_roles or has_formats or find_interleaved_pair(names)):
        example = shlex.quote(str(root / _likeliest_pattern(rivals, names)))
        raise InputError(
            f"{root / folder} has several series of images ({format_names([*rivals])}): "
            f"choose one with a pattern in place of the folder, as in {example}"
        )
    recordings = _recordings(names)
    return {
        (folder / prefix).as_posix() if len(recordings) > 1 else name: [root / folder / file for file in own]
        for prefix, own in recordings.items()
    }


def _numbers(file: str) -> tuple[float, ...]:
    return tuple(map(float, NUMBER.findall(PurePosixPath(file).stem)))


def _recordings(names: list[str]) -> dict[str, list[str]]:
    """Splits the images where their counter does not continue. Returns each part by the start of its names."""
    if any(TIME.search(PurePosixPath(file).stem) for file in names):
        return {"": names}
    counters = [(0, *_numbers(file))[-1] for file in names]
    starts = [t for t in recording_starts(names) if counters[t] != counters[t - 1] + 1]
    parts = [names[start:stop] for start, stop in pairwise([0, *starts, len(names)])]
    by_prefix = {commonprefix(part).rstrip("0123456789").rstrip("_-. "): part for part in parts}  # noqa: RUF071
    return by_prefix if len(by_prefix) == len(parts) else {part[0]: part for part in parts}


def _likeliest_pattern(series: dict[str, list[str]], names: list[str]) -> str:
    """Returns a pattern that matches only the series that is named like results, or else the first."""
    pattern = next(filter(RESULT.search, series), next(iter(series)))
    spellings = (pattern.replace("*", number) for number in ("*", "*[0-9]", "[0-9]*", "[0-9]*[0-9]"))
    return next((one for one in spellings if fnmatch.filter(names, one) == series[pattern]), pattern)
