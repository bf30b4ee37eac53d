"""Guesses patterns such as `{name}_depth.mp4` from the paths of raw files. patterns.py matches them.

It goes only by the form of the paths, and knows no words.
"""

import re
from collections import Counter
from collections.abc import Collection, Iterable, Iterator
from functools import cache
from os.path import commonprefix
from posixpath import splitext

from pipeline.io.patterns import FRAME, NAME, normalize
from pipeline.io.video.files import VIDEOS

SEPARATOR = "[-_. ]"
NUMBER = re.compile(r"\d+")
NOT_LITERAL = re.compile(r"\{(?!name\}|frame\})\w*\}|[\x00-\x1f\x7f-\x9f\u2028\u2029]+|\s+\Z")
"""Text that a pattern must not have, or that cannot be copied from a terminal."""

SUFFIXES = (rf".+({SEPARATOR}[^-_. /]+)", rf".+((?:{SEPARATOR}[^-_. /]+){{2}})")
AFTER_HYPHEN = r".+(-[^-/]+)"
"""A suffix of any number of words, as in drive-front and drive-left_repeater."""
FOLDERS = (r"(?:.+/)?([^/]+/)[^/]+", r"([^/]+/).+")
INNER_FOLDERS = (r"[^/]+/([^/]+/).+/.+", r"[^/]+/[^/]+/([^/]+/).+/.+")
OTHER_PLACES = (rf"(?:.+/)?([^-_. /]+{SEPARATOR})[^/]+", r".+(/[^/]+)")
"""Where a path may say its kind, such as `src` or `depth`.

That is in its last word or two, its last or one of its first folders, its first word, or its file name.
"""
MOST_KINDS = 6
"""More groups with the same names are classes or recordings whose files are numbered alike."""


def group_by_pattern(files: Iterable[str], names: Collection[str]) -> dict[str, list[str]]:
    """Groups files by the pattern that their paths follow. `names` are those of the sequences."""
    components = _components(names)
    innermost = components - _components(name.rpartition("/")[0] for name in names)
    with_name = cache(lambda component: _replace_name(components, component))
    groups: dict[str, list[str]] = {}
    for path, group in _collapse_series(files, components, innermost):
        stem, ending = splitext(normalize(path))  # pathlib is too slow for a million files
        pattern = re.sub(r"(\{name\}/)+(?=\{name\})", "", "/".join(map(with_name, stem.split("/"))))
        groups.setdefault(as_pattern(pattern + ending.lower()), []).extend(group)
    return groups


def as_pattern(path: str) -> str:
    """Returns a pattern for the path that can be given to an option. `./` protects a sign or a space at its start."""
    return re.sub(r"^(?=[-!\s])", "./", NOT_LITERAL.sub("*", path))


def shared_names(paths: Collection[str], others: Iterable[str]) -> dict[str, str]:
    """Returns the part of each path that the others have, too: `walk` for rgb/walk_left beside depth/walk."""
    own, theirs = _components(paths), _components(others)
    names = _rarest_shared(own, theirs) & _rarest_shared(theirs, own)
    name_in = {component: component[_name_span(names, component)] for component in own}
    return {path: "/".join(filter(None, map(name_in.get, _split(path)))) for path in paths}


def _rarest_shared(components: set[str], others: set[str]) -> set[str]:
    """Returns a run of words of each component that the others have, too: the rarest, and of these the longest.

    So dog_depth gives `dog`, even beside a video called in_depth_review.
    """
    known = {other[span] for other in others for span in _spans(other)}
    shared = [[own[span] for span in _spans(own) if own[span] in known] for own in components]
    counts = Counter(run for runs in shared for run in set(runs))
    return {min(runs, key=lambda run: (counts[run], -len(run))) for runs in shared if runs}


def _components(paths: Iterable[str]) -> set[str]:
    return {component for path in paths for component in _split(path)}


def _split(path: str) -> list[str]:
    return normalize(path).lower().split("/")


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
    return {_merge(forms): [file for form in forms for file in groups[form]] for forms in joined}


def _merge(patterns: list[str]) -> str:
    return patterns[0] if len(patterns) == 1 else _replace_differences(patterns, "*", "[^-_. /]")


def find_parallel_groups(paths: Collection[str]) -> dict[str, dict[str, str]]:
    """Finds groups with the same names, such as walk_src and ride_src beside walk_vis and ride_vis.

    Takes paths without endings. Returns the pattern of each group, and the name of each of its paths.
    """
    for kind in SUFFIXES:
        if groups := _complete_groups(paths, kind, least_names=1):
            return max(
                groups, _complete_groups(paths, AFTER_HYPHEN, least_names=2), key=lambda own: _likelihood(own)[0]
            )
    candidates = [_complete_groups(paths, kind, least_names=1) for kind in FOLDERS]
    inner = (_complete_groups(paths, kind, least_names=1) for kind in INNER_FOLDERS)
    candidates += [groups for groups in inner if not all(map(NUMBER.search, groups))]  # such as drive_1, drive_2
    # With one name, my_dog and your_dog, or any two files in a folder, would be groups.
    candidates += [_complete_groups(paths, kind, least_names=2) for kind in OTHER_PLACES]
    return max(candidates, key=_likelihood)


def _likelihood(groups: dict[str, dict[str, str]]) -> tuple[int, float, int]:
    """Ranks a way to group scene1/left, scene1/right, ... True kinds cover all paths, have no numbers, and are few."""
    with_numbers = sum(bool(NUMBER.search(pattern)) for pattern in groups) / max(1, len(groups))
    return sum(map(len, groups.values())), -with_numbers, -len(groups)


def _complete_groups(paths: Collection[str], kind: str, *, least_names: int) -> dict[str, dict[str, str]]:
    """Returns the groups if they are few, each has most of the names, and they have a third of the paths."""
    groups = _group_by_kind(paths, re.compile(kind, re.DOTALL))
    names = {name for group in groups.values() for name in group.values()}
    least_names = 2 if any(map(NUMBER.search, groups)) else least_names  # clip_0_rgb and clip_1_rgb are two names
    are_complete = all(2 * len(group) > len(names) >= least_names for group in groups.values())
    are_many = 3 * sum(map(len, groups.values())) > len(paths)
    return groups if 1 < len(groups) <= MOST_KINDS and are_complete and are_many else {}


def place_of(file: str) -> str:
    """Returns what all files of a sequence share: the path of a video without its ending, or the folder of an image."""
    return without_ending(file) if file.lower().endswith(VIDEOS) else file.rpartition("/")[0]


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


def _collapse_series(files: Iterable[str], names: set[str], innermost: set[str]) -> Iterator[tuple[str, list[str]]]:
    """Yields each series of numbered files as one path with {frame}, and each other file as it is.

    1.txt and 2.txt beside 1.mp4 and 2.mp4 are no series, unless they lie in the folder of one sequence, as in
    depth/2/1.png. `innermost`: those of `names` that can only be such a folder.
    """
    series: dict[tuple[str, str], list[str]] = {}
    for file in files:
        folder, _, base = file.rpartition("/")
        series.setdefault((folder, NUMBER.sub("0", base)), []).append(file)
    for (folder, base), group in series.items():
        first, last = (_replace_name(names, without_ending(_split(file)[-1])) for file in (group[0], group[-1]))
        are_in_one_sequence = any(NAME in _replace_name(innermost, component) for component in _split(folder))
        are_named_apart = first == last and not are_in_one_sequence
        if len(group) == 1 or base.lower().endswith(VIDEOS) or are_named_apart:
            yield from ((file, [file]) for file in group)
        else:
            yield _replace_differences(group, FRAME, r"[\d.]"), group


def _spans(component: str) -> Iterator[slice]:
    """Yields each run of words in the name of one folder or file. It may have further separators at its ends."""
    cuts = [match.start() for match in re.finditer(SEPARATOR + "|{", component)]  # a name may end at {frame}
    starts = [0, *(cut + 1 for cut in cuts)]
    return (slice(start, stop) for start in starts for stop in (*cuts, len(component)) if start < stop)


def _name_span(names: set[str], component: str) -> slice:
    """Returns the longest run of words that is a name. It is empty if there is none."""
    found = (span for span in _spans(component) if component[span].lower() in names)
    return max(found, key=lambda span: span.stop - span.start, default=slice(0))


def _replace_name(names: set[str], component: str) -> str:
    span = _name_span(names, component)
    return component[: span.start] + NAME + component[span.stop :] if component[span] else component


def _replace_differences(paths: list[str], wildcard: str, inside: str) -> str:
    """Replaces what differs between the paths, and the characters `inside` next to it. A shared ending stays."""
    start = re.sub(f"{inside}+$", "", commonprefix(paths))  # noqa: RUF071  # characters, not folders
    end = commonprefix([path[len(start) :][::-1] for path in paths])[::-1]  # noqa: RUF071
    rest, dot, ending = end.rpartition(".")
    if not dot:
        return start + wildcard
    return start + wildcard + re.sub(f"^{inside}+", "", rest) + dot + ending
