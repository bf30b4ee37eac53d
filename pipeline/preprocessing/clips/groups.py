"""Groups sequences by `source.group_by`. A group, such as a speaker or a drive, is never in both splits.

A sequence is given by its path: that of a video, or that of a folder of images.
"""

import hashlib
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import cache
from os.path import commonprefix

from pipeline.io.patterns import normalize
from pipeline.io.video.files import VIDEOS
from pipeline.params.own_files import GROUP


def group_of(path: str, pattern: str) -> str:
    """Returns the name of the group, without a video's extension. A path that does not match is a group of its own."""
    match = _compile(pattern).match(normalize(path))
    name = "/".join(match.groups()) if match else normalize(path)
    return name.rpartition(".")[0] if name.lower().endswith(VIDEOS) else name


def follows(path: str, pattern: str) -> bool:
    return bool(_compile(pattern).match(normalize(path)))


def by_group(paths: Iterable[str], pattern: str) -> dict[str, list[str]]:
    members: dict[str, list[str]] = {}
    for path in paths:
        members.setdefault(group_of(path, pattern), []).append(path)
    return members


def default_pattern(paths: Collection[str]) -> str:
    """Returns the pattern of the first folder that tells the paths apart, or else that of their last component."""
    shared = commonprefix([path.split("/")[:-1] for path in paths])  # noqa: RUF071  # it compares lists
    return "*/" * len(shared) + GROUP


def are_folders(paths: Collection[str], pattern: str) -> bool:
    """Returns whether the groups are more than single sequences: folders of them, or several with similar names."""
    return len(by_group(paths, pattern)) < len(paths) or any(path.count("/") > pattern.count("/") for path in paths)


def take_turns(members: Mapping[str, Sequence[str]]) -> list[str]:
    """Orders all paths so that each group has one before any has another. Hashes shuffle groups and members."""
    ranked = [
        (rank, _hash(group), path) for group, own in members.items() for rank, path in enumerate(sorted(own, key=_hash))
    ]
    return [path for _, _, path in sorted(ranked)]


def _hash(text: str) -> bytes:
    return hashlib.sha256(text.encode(errors="replace")).digest()


@cache
def _compile(pattern: str) -> re.Pattern[str]:
    wildcards = {GROUP: "([^/]+?)", "*": "[^/]*"}
    pieces = re.split(r"(\{group\}|\*)", normalize(pattern).removeprefix("./").removesuffix("/"))
    return re.compile("".join(wildcards.get(piece, re.escape(piece)) for piece in pieces) + r"(?:/|\Z)", re.IGNORECASE)
