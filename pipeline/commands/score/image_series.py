"""Tells apart the series of images in one folder, such as the inputs and the results of a method."""

import re
import shlex
from collections import Counter
from itertools import pairwise
from os.path import commonprefix
from pathlib import Path, PurePosixPath

from pipeline.errors import InputError, format_names
from pipeline.io.file_order import find_interleaved_pair, recording_starts, sort_by_number

RESULT = re.compile(r"(?<![a-z])(fake|synthesized|gen(erated)?|pred(iction)?|out(put)?|result)(?![a-z])", re.IGNORECASE)
"""Words in the names of generated images."""
IN_SERIES = 0.9
"""If a smaller share of the images belongs to any series, their names are arbitrary, as hashes are."""


def split_series(root: Path, name: str, files: list[str]) -> dict[str, list[Path]]:
    """Returns the frames of each video in one folder. A single video gets `name`, and others the start of their files.

    Raises InputError if the series may show the same frames, because only the user knows which one to score.
    """
    files = sort_by_number(files)
    stems = [PurePosixPath(file).stem for file in files]
    counts = Counter(re.sub(r"\d+", "*", stem) for stem in stems)
    series = [pattern for pattern, count in counts.items() if count > 1]
    folder = PurePosixPath(files[0]).parent
    if len(set(stems)) < len(stems):
        raise _choose_one(root, folder, sorted({f"*{PurePosixPath(file).suffix}" for file in files}))
    if sum(counts[pattern] for pattern in series) < IN_SERIES * len(files):
        return {name: [root / file for file in files]}
    has_roles = len({bool(RESULT.search(pattern)) for pattern in series}) > 1
    if len(series) > 1 and (folder.name or has_roles or find_interleaved_pair(files)):
        raise _choose_one(root, folder, [f"{pattern}.*" for pattern in series])
    recordings = [slice(*ends) for ends in pairwise([0, *recording_starts(files), len(files)])]
    recordings = [part for part in recordings if len(files[part]) > 1]
    if len(recordings) < 2:
        return {name: [root / file for file in files]}
    prefixes = [commonprefix(stems[part]).rstrip("0123456789").rstrip("_-. ") for part in recordings]  # noqa: RUF071
    if len(set(prefixes)) < len(prefixes):
        prefixes = [stems[part.start] for part in recordings]
    return {
        (folder / prefix).as_posix(): [root / file for file in files[part]]
        for prefix, part in zip(prefixes, recordings, strict=True)
    }


def _choose_one(root: Path, folder: PurePosixPath, patterns: list[str]) -> InputError:
    example = next(filter(RESULT.search, patterns), patterns[0])
    return InputError(
        f"{root / folder} has several series of images ({format_names(patterns)}): "
        f"choose one with a pattern in place of the folder, as in {shlex.quote(str(root / example))}"
    )
