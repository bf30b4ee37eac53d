"""Guesses patterns such as `{name}_depth.mp4` from the paths of raw files. patterns.py matches them.

It goes only by the form of the paths, and knows no words.
"""

import re
from collections import Counter
from collections.abc import Collection, Iterable, Iterator
from functools import cache, partial
from os.path import commonprefix
from posixpath import splitext

from pipeline.io.patterns import FRAME, NAME
from pipeline.io.tables import normalize_name
from pipeline.io.video.files import VIDEOS

SEPARATOR = "[-_. ]"
WORD = re.compile(r"[^-_. /]+")
NUMBER = re.compile(r"\d+")

SUFFIXES = (rf".+({SEPARATOR}[^-_. /]+)", rf".+((?:{SEPARATOR}[^-_. /]+){{2}})")
FOLDERS = (r"(?:.+/)?([^/]+/)[^/]+", r"([^/]+/).+")
OTHER_PLACES = (rf"(?:.+/)?([^-_. /]+{SEPARATOR})[^/]+", r".+(/[^/]+)")
"""Where a path may say its kind, such as `src` or `depth`.

That is in its last word or two, its last or first folder, its first word, or its file name.
"""
MOST_KINDS = 6
"""More groups with the same names are classes or recordings whose files are numbered alike."""


def group_by_pattern(files: Iterable[str], names: Iterable[str]) -> dict[str, list[str]]:
    """Groups files by the pattern that their paths follow. `names` are those of the sequences."""
    components = {component for name in names for component in normalize_name(name).lower().split("/")}
    with_name = cache(partial(_replace_name, components))
    groups: dict[str, list[str]] = {}
    for path, group in _collapse_series(files, components):
        stem, ending = splitext(normalize_name(path))  # pathlib is too slow for a million files
        pattern = "/".join(map(with_name, stem.split("/")))
        groups.setdefault(re.sub(r"(\{name\}/)+(?=\{name\})", "", pattern) + ending.lower(), []).extend(group)
    return groups


def limit_groups(groups: dict[str, list[str]], count: int) -> dict[str, list[str]]:
    """Joins the smallest groups with `*` until there are only `count`: first those with one ending, then all others."""
    if len(groups) <= count:
        return groups
    by_ending: dict[str, list[str]] = {}
    for pattern in sorted(groups, key=lambda pattern: -len(groups[pattern])):
        by_ending.setdefault(pattern.rpartition(".")[2], []).append(pattern)
    joined = list(by_ending.values())
    if len(joined) > count:
        joined[count - 1 :] = [[pattern for patterns in joined[count - 1 :] for pattern in patterns]]
    return {
        _merge_patterns(patterns): [file for pattern in patterns for file in groups[pattern]] for patterns in joined
    }


def find_parallel_groups(paths: Collection[str]) -> dict[str, dict[str, str]]:
    """Finds groups with the same names, such as walk_src and ride_src beside walk_vis and ride_vis.

    Takes paths without endings. Returns the pattern of each group, and the name of each of its paths.
    """
    for kind in SUFFIXES:
        if groups := _complete_groups(paths, kind, least_names=1):
            return groups
    candidates = [_complete_groups(paths, kind, least_names=1) for kind in FOLDERS]
    # With one name, my_dog and your_dog, or any two files in a folder, would be groups.
    candidates += [_complete_groups(paths, kind, least_names=2) for kind in OTHER_PLACES]
    return max(candidates, key=_likelihood)


def _complete_groups(paths: Collection[str], kind: str, *, least_names: int) -> dict[str, dict[str, str]]:
    """Returns the groups if they are few, each has most of the names, and they have a third of the paths."""
    groups = _group_by_kind(paths, re.compile(kind))
    names = {name for group in groups.values() for name in group.values()}
    are_complete = all(2 * len(group) > len(names) >= least_names for group in groups.values())
    are_many = 3 * sum(map(len, groups.values())) > len(paths)
    return groups if 1 < len(groups) <= MOST_KINDS and are_complete and are_many else {}


def _likelihood(groups: dict[str, dict[str, str]]) -> tuple[int, bool, int]:
    """Returns a rank for a way to group scene1/left, scene1/right, ...

    True kinds cover all paths, have no numbers, and are few.
    """
    return sum(map(len, groups.values())), not any(map(NUMBER.search, groups)), -len(groups)


def without_ending(file: str) -> str:
    return file.rpartition(".")[0]


def _group_by_kind(paths: Collection[str], kind: re.Pattern[str]) -> dict[str, dict[str, str]]:
    """Groups the paths that share their name with another, once their kind is cut out. A number is no kind."""
    cut = {}
    for path in paths:
        match = kind.fullmatch(path)
        if match and re.search(r"[^\W\d_]", match[1]):
            before, after = path[: match.start(1)], path[match.end(1) :]
            pattern = (NAME if before else "") + match[1] + (NAME if after else "")
            if before.endswith("/"):
                pattern = pattern.replace(NAME, f"{NAME}/", 1)
            cut[path] = pattern, before + after
    names = {name for _, name in cut.values()}
    cut |= {path: (NAME, path) for path in paths if path in names}
    counts = Counter(name for _, name in cut.values())
    groups: dict[str, dict[str, str]] = {}
    for path, (pattern, name) in cut.items():
        if counts[name] > 1:
            groups.setdefault(pattern, {})[path] = name
    return groups


def _collapse_series(files: Iterable[str], names: set[str]) -> Iterator[tuple[str, list[str]]]:
    """Yields each series of numbered files as one path with {frame}, and each other file as it is."""
    series: dict[tuple[str, str], list[str]] = {}
    for file in files:
        folder, _, base = file.rpartition("/")
        series.setdefault((folder, NUMBER.sub("0", base)), []).append(file)
    for (folder, base), group in series.items():
        if len(group) == 1 or base.lower().endswith(VIDEOS) or _are_named_apart(folder, group, names):
            yield from ((file, [file]) for file in group)
        else:
            yield _replace_differences(group, FRAME, r"[\d.]"), group


def _are_named_apart(folder: str, files: list[str], names: set[str]) -> bool:
    """Returns whether numbered files belong to different sequences, as 1.txt and 2.txt beside 1.mp4 and 2.mp4 do."""
    if folder.rpartition("/")[2].lower() in names and len(files) > len(names):
        return False
    stems = [without_ending(file.rpartition("/")[2]) for file in (files[0], files[-1])]
    first, last = (_replace_name(names, stem) for stem in stems)
    return first == last


def _replace_name(names: set[str], component: str) -> str:
    """Replaces the longest run of words that is a name by {name}, in the name of one folder or file."""
    words = list(WORD.finditer(component))
    spans = [(0, len(component)), *((a.start(), b.end()) for n, a in enumerate(words) for b in words[n:])]
    matches = [(start, end) for start, end in spans if component[start:end].lower() in names]
    if not matches or not component:
        return component
    start, end = max(matches, key=lambda span: span[1] - span[0])
    return component[:start] + NAME + component[end:]


def _merge_patterns(patterns: list[str]) -> str:
    return patterns[0] if len(patterns) == 1 else _replace_differences(patterns, "*", "[^-_. /]")


def _replace_differences(paths: list[str], wildcard: str, inside: str) -> str:
    """Replaces what differs between the paths, and the characters `inside` next to it. A shared ending stays."""
    start = re.sub(f"{inside}+$", "", commonprefix(paths))  # noqa: RUF071  # characters, not folders
    end = commonprefix([path[len(start) :][::-1] for path in paths])[::-1]  # noqa: RUF071
    rest, dot, ending = end.rpartition(".")
    if not dot:
        return start + wildcard
    return start + wildcard + re.sub(f"^{inside}+", "", rest) + dot + ending
