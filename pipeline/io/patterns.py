"""Matches the paths of raw files with patterns such as `{name}_depth.mp4` and `{name}/rgb/{frame}.png`.

{name}     the sequence. Files with the same name belong together. It may span folders.
{frame}    the number or time of a frame
*          anything

Capital and small letters are the same.
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from functools import cache
from itertools import chain, groupby

from pipeline.io.tables import normalize_name

NAME, FRAME = "{name}", "{frame}"
WILDCARD = re.compile(r"(\{name\}|\{frame\}|\*)")
EXPRESSIONS = {NAME: r"(.+)(?!(?<=\d)\d)", FRAME: "[^/]+", "*": ".*"}
"""A name does not end in the middle of a number."""


def match_footage(
    files: Iterable[str], footage: Sequence[str], maps: Mapping[str, Sequence[str]] | None = None
) -> dict[str, str]:
    """Returns the name of each file that is footage. A pattern that begins with ! leaves files out.

    A file that also follows the pattern of a map is that map, unless the pattern of the footage has more fixed text.
    """
    excluded = [pattern[1:] for pattern in footage if pattern.startswith("!")]
    wanted = [pattern for pattern in footage if not pattern.startswith("!")]
    if excluded:
        files = (file for file in files if not any(_compile(pattern).fullmatch(file) for pattern in excluded))
    return _match_names(files, wanted, rivals=list(chain.from_iterable((maps or {}).values())))


def match_maps(files: Iterable[str], patterns: Sequence[str], footage: Sequence[str] = ()) -> dict[str, str]:
    """Returns the name of each file that follows the patterns of one map, and is not footage."""
    rivals = [pattern for pattern in footage if not pattern.startswith("!")]
    return _match_names(files, patterns, rivals=rivals, wins_ties=True)


def group_by_name(names: Mapping[str, str]) -> dict[str, list[str]]:
    """Takes the name of each file, and returns the files of each name."""
    files: dict[str, list[str]] = {}
    for file, name in names.items():
        files.setdefault(name, []).append(file)
    return files


def _match_names(
    files: Iterable[str], patterns: Sequence[str], *, rivals: Sequence[str], wins_ties: bool = False
) -> dict[str, str]:
    """Returns the name of each file whose pattern with the most fixed text is one of `patterns`."""
    choices = [(pattern, True) for pattern in patterns] + [(pattern, False) for pattern in rivals]
    choices.sort(key=lambda choice: (-len(WILDCARD.sub("", choice[0])), choice[1] != wins_ties))
    expressions = [(_compile(pattern), is_wanted) for pattern, is_wanted in choices]
    names = {}
    for file in files:
        if file.startswith("/"):  # it lies outside of the source's path
            continue
        path = file if file.isascii() else normalize_name(file)
        for expression, is_wanted in expressions:
            if match := expression.fullmatch(path):
                if is_wanted:
                    names[file] = _join_name(match.groups())
                break
    return names


def _join_name(groups: tuple[str, ...]) -> str:
    """Joins what each {name} has matched. A repeated component, as in walk/walk_rgb.mp4, counts once."""
    return "/".join(component for component, _ in groupby("/".join(groups).lower().split("/")))


@cache
def _compile(pattern: str) -> re.Pattern[str]:
    pieces = WILDCARD.split(normalize_name(pattern).removeprefix("./"))
    return re.compile("".join(EXPRESSIONS.get(piece) or re.escape(piece) for piece in pieces), re.IGNORECASE)
