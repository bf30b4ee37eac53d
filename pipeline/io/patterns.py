"""Matches the paths of raw files with patterns such as `{name}_depth.mp4` and `{name}/rgb/{frame}.png`.

{name}     the sequence. Files with the same name belong together. It may span folders.
{frame}    the number or time of a frame
*          anything

Capital and small letters are the same, and so are both spellings of an accent.
"""

import re
import unicodedata
from collections.abc import Iterable, Mapping, Sequence
from functools import cache
from itertools import chain, groupby

NAME, FRAME = "{name}", "{frame}"
WILDCARD = re.compile(r"(\{name\}|\{frame\}|\*)")
SHORTEST = {NAME: "(.+?)", FRAME: "[^/]+?", "*": ".*?"}
NOT_IN_A_NUMBER = r"(?!(?<=\d)\d)"
"""A name does not end in the middle of a number."""


def match_footage(
    files: Iterable[str], footage: Sequence[str], maps: Mapping[str, Sequence[str]] | None = None
) -> dict[str, str]:
    """Returns the name of each file that is footage. A pattern that begins with ! leaves files out.

    A file that also follows the pattern of a map is that map, unless the pattern of the footage has more fixed text.
    """
    excluded = [pattern[1:] for pattern in footage if pattern.startswith("!")]
    wanted = [pattern for pattern in footage if not pattern.startswith("!")]
    names = _match_names(files, wanted, rivals=list(chain.from_iterable((maps or {}).values())))
    left_out = _match_names(names, excluded, rivals=())
    return {file: name for file, name in names.items() if file not in left_out}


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
        backwards = normalize(file)[::-1]
        for expression, is_wanted in expressions:
            if match := expression.match(backwards):
                if is_wanted:
                    names[file] = _join_name("/".join(match.groups())[::-1])
                break
    return names


def _join_name(matched: str) -> str:
    """Takes what all {name} have matched, as one path. A repeated component, as in walk/walk_rgb.mp4, counts once."""
    return "/".join(component for component, _ in groupby(matched.lower().split("/")))


def normalize(path: str) -> str:
    return unicodedata.normalize("NFC", path).replace("\\", "/")


@cache
def _compile(pattern: str) -> re.Pattern[str]:
    """Returns an expression for the reversed path. Each wildcard takes as much as it can, the first one first.

    So, read backwards, each takes as little as it can, and an atomic group never has to try again.
    A {frame} spans no folders, and may fail: it is inside the group of the next wildcard, which then takes more.
    For example, `a*b{frame}` becomes `(?>[^/]+?b)(?>.*?a\\Z)`.
    """
    *pieces, last_text = WILDCARD.split(normalize(pattern.strip()).removeprefix("./"))
    groups = ""
    open_frames = ""  # the groups of each {frame} since the last other wildcard
    boundary = r"\Z"  # what must hold at the start of the next fixed text
    for text, wildcard in zip(pieces[::2], pieces[1::2], strict=True):
        step = SHORTEST[wildcard] + re.escape(text[::-1]) + boundary
        if wildcard == FRAME:
            open_frames = f"(?>{step}){open_frames}"
        else:
            groups = f"(?>{step}{open_frames}){groups}"
            open_frames = ""
        boundary = NOT_IN_A_NUMBER if wildcard == NAME else ""
    return re.compile(re.escape(last_text[::-1]) + boundary + open_frames + groups, re.IGNORECASE | re.DOTALL)
