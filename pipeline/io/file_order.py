"""Reads the numbers in file names, to sort frames, to find recordings and their gaps, and to pair files."""

import re
from collections import Counter
from collections.abc import Iterable
from itertools import pairwise
from pathlib import PurePosixPath
from statistics import median_low

Tokens = list[str]
"""A file name as tokens, in which text and numbers take turns.

drive1_0010 is `drive`, `1`, `_`, `0010` and an empty text.
"""

SortKey = list[str | tuple[int, str]]
"""The same with the values of the numbers: whole number and decimals, which are compared like text."""

RESTARTS = {1: range(2, 10), 2: (24, 25, 28, 30, 31, 50, 60), 4: (2400,)}
"""Number of digits -> values at which a field of a time starts again: hours, days, minutes, or the frames of a second.

If the numbers of several recordings start again at such a value, the names look like times, and the recordings stay
together.
"""

LONGEST_PAUSE = 3
"""Two frames of a recording are at most this many times as far apart as usual."""

GAP = 1.5
"""Frames are missing where the numbers are more than this many times as far apart as usual.
Time stamps vary by less."""


def sort_by_number(files: Iterable[str]) -> list[str]:
    """Sorts by the value of the numbers: frame2 comes before frame10, and 12.53 before 12.6."""
    by_name = sorted(files)
    keys = list(map(_sort_key, _tokenize(by_name)))
    return [by_name[n] for n in sorted(range(len(keys)), key=keys.__getitem__)]


def sort_folders(folders: Iterable[str]) -> list[str]:
    """Sorts by the value of the numbers in the whole path: day1/part2 comes before day1/part10."""
    return sorted(sorted(folders), key=lambda folder: _sort_key(re.split(r"(\d+)", folder)))


def find_interleaved_pair(files: list[str]) -> tuple[str, str] | None:
    """Returns two images that differ only in the text after their numbers, if there are many such.

    An example is 0001_left and 0001_right.
    """
    by_name = sort_by_number(files)
    keys = list(map(_sort_key, _tokenize(by_name)))
    # the images whose sort key differs from the next one only in its last element
    pairs = [t for t, (a, b) in enumerate(pairwise(keys)) if len(a) > 1 and a[:-1] == b[:-1] and a[-1] != b[-1]]
    are_many = 3 * len(pairs) > len(files)
    return (by_name[pairs[0]], by_name[pairs[0] + 1]) if are_many else None


def recording_starts(files: list[str]) -> list[int]:
    """Returns the first frame of each recording in a folder, except the first recording. `files` are in order.

    What stands before the number of the frame names the recording: drive1_0001, drive1_0002, drive2_0001.
    A time does not name one: 12-59 and 13-00 belong together, and so do T12-59 and T13-00.
    """
    names = _tokenize(files)
    changes = [_first_change(*keys) for keys in pairwise(map(_sort_key, names))]
    # Between two recordings, an earlier token of the name changes than within one.
    starts = [t for t, place in enumerate(changes, start=1) if place < max(changes[max(t - 2, 0) : t + 1])]
    counts = Counter(changes[t - 1] for t in starts)
    continuing = Counter(changes[t - 1] for t in starts if _continues_in_time(names, t, changes[t - 1]))
    # the tokens that are a time
    times = {place for place, count in continuing.items() if 2 * count > counts[place]}
    return [t for t in starts if changes[t - 1] not in times]


def frames_after_gaps(files: list[str]) -> list[int]:
    """Returns the frames that follow missing ones: 1, 2, 3, 7 has a gap, and 2, 4, 6, 8 has none.

    `files` are in order.
    """
    names = _tokenize(files)
    after_gaps: list[int] = []
    for start, stop in pairwise([0, *recording_starts(files), len(files)]):
        steps = {t: step for t in range(start + 1, stop) if (step := _step(names[t - 1], names[t]))}
        usual = median_low(steps.values()) if steps else 0
        after_gaps += [t for t, step in steps.items() if step > GAP * usual]
    return after_gaps


def _step(before: Tokens, now: Tokens) -> float:
    """Returns by how much the number grows, or 0 if the names differ in anything else."""
    changed = [n for n, (old, new) in enumerate(zip(before, now, strict=False)) if old != new]
    is_one_number = len(before) == len(now) and len(changed) == 1 and changed[0] % 2 == 1
    return float(now[changed[0]]) - float(before[changed[0]]) if is_one_number else 0.0


def pair_by_number(frames: list[str], others: list[str]) -> dict[str, str]:
    """Returns frame -> the other file with its number, such as rgb_0100 -> seg_0100.

    Numbers that all frames share do not count.
    """
    of_frames, of_others = _numbers(frames), _numbers(others)
    count = min(map(len, of_frames), default=0)
    varying = [n for n in range(count) if len({numbers[n] for numbers in of_frames}) > 1]
    if not varying or not others:
        return {}
    first, length = varying[0], varying[-1] + 1 - varying[0]
    frame_of = {numbers[first : first + length]: frame for frame, numbers in zip(frames, of_frames, strict=True)}
    options = []
    # the other names may have more numbers, or fewer
    for start in reversed(range(min(map(len, of_others)) - length + 1)):
        other_of = {numbers[start : start + length]: other for other, numbers in zip(others, of_others, strict=True)}
        if len(frame_of) == len(frames) and len(other_of) == len(others):
            options.append({frame: other_of[number] for number, frame in frame_of.items() if number in other_of})
    return max(options, key=len, default={})


def _numbers(files: list[str]) -> list[tuple[tuple[int, str], ...]]:
    return [tuple(map(_number_value, name[1::2])) for name in _tokenize(files)]


def _tokenize(files: list[str]) -> list[Tokens]:
    stems = [PurePosixPath(file).stem for file in files]
    number = re.compile(r"(\d+\.\d+|\d+)" if _have_decimals(stems) else r"(\d+)")
    return list(map(number.split, stems))


def _have_decimals(stems: list[str]) -> bool:
    """Returns whether a point is part of a number (12.5, 12.53), rather than between two (shot1.9, shot1.10).

    Decimals do not end in 0, and if they are read as such, the frames are spaced more evenly.
    """
    groups: dict[str, list[str]] = {}  # what is before the point -> digits after it
    for stem in stems:
        if "." in stem and (match := re.fullmatch(r"((?:.*[^\d.])?\d+)\.(\d+)(?:[^\d.].*)?", stem)):
            groups.setdefault(match[1], []).append(match[2])
    digits = [decimals for group in groups.values() for decimals in group]
    lengths_vary = len({*map(len, digits)}) >= 2
    if not lengths_vary or any(len(decimals) > 1 and decimals.endswith("0") for decimals in digits):
        return False
    as_decimals = sum(_largest_gap([float(f"0.{decimals}") for decimals in group]) for group in groups.values())
    as_integers = sum(_largest_gap([float(decimals) for decimals in group]) for group in groups.values())
    return as_decimals <= as_integers


def _largest_gap(numbers: list[float]) -> float:
    """Returns the largest gap between neighbours as a fraction of the whole range."""
    ascending = sorted(numbers)
    return max((b - a for a, b in pairwise(ascending)), default=0.0) / ((ascending[-1] - ascending[0]) or 1.0)


def _sort_key(name: Tokens) -> SortKey:
    return [_number_value(token) if n % 2 else token for n, token in enumerate(name)]


def _number_value(number: str) -> tuple[int, str]:
    whole, _, decimals = number.partition(".")
    return int(whole), decimals


def _first_change(a: SortKey, b: SortKey) -> int:
    """Returns the index of the first token that differs, at most that of the last number."""
    last = min(len(a), len(b)) - 2
    if last < 0:  # a name without a number, such as `img` before `img (2)`
        return max(len(a), len(b), 3) - 2
    return next((n for n in range(last) if a[n] != b[n]), last)


def _continues_in_time(names: list[Tokens], t: int, place: int) -> bool:
    """Returns whether frame t follows the one before it in time, although the token at `place` changes.

    That token stands before the number of the frame. Either the number of the frame continues, or it is a field of the
    time that was full, such as 59 seconds or 967 milliseconds.
    """
    before, now = names[t - 1], names[t]
    if place % 2 == 0 or place + 2 >= min(len(before), len(now)):
        return False
    seconds = float(before[place])
    digits = len(before[place + 2])
    is_time = 100_000 <= seconds < 240_000 or seconds > 10**9  # 123059, 20240501123059, or seconds since 1970
    if is_time and float(now[place]) - seconds == 1:  # with a number for each frame of a second
        return True
    if _counts_recordings(now, place):
        return False
    same = names[t - 2 : t] if t > 1 and names[t - 2][place] == before[place] else names[t : t + 2]
    first, second, last, following = (float(name[place + 2]) for name in (same[0], same[-1], before, now))
    periods = (0, 10**digits, *RESTARTS.get(digits, ()))  # after these values, a field of a time starts again
    return any(0 < following - last + period <= LONGEST_PAUSE * max(second - first, 1) for period in periods)


def _counts_recordings(name: Tokens, place: int) -> bool:
    """Returns whether the letters directly before a number say that it counts recordings, as in drive2_01.

    In img12-59-59, it is a time: two more numbers follow, and the first of them has the two digits of minutes.
    """
    is_time = len(name[place + 2]) == 2 and place + 4 < len(name)
    return re.search(r"[^\W\d_]{2}$", name[place - 1]) is not None and not is_time


def likeliest_numbers(name: str) -> list[int]:
    """Returns the numbers in a name, the likeliest number of the frame first.

    That is the one after `frame`. Then come those with the most digits, and of these the last one first.
    """
    stem = PurePosixPath(name).stem
    after_frame = re.findall(r"frame[ _.-]?(\d+)", stem, re.IGNORECASE)
    by_length = sorted(re.findall(r"\d+", stem), key=len)[::-1]
    return list(dict.fromkeys(map(int, [*after_frame, *by_length])))
