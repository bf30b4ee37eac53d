"""Finds sequences whose files have the same hashes, and re-encoded copies of test videos. Only one of them is used."""

import hashlib
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from pipeline import params, paths
from pipeline.engine.checks import rescaled_copies
from pipeline.errors import InputError, format_names
from pipeline.io import manifest, video_tables
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.sources import SourceSequence
from pipeline.runtime.hashing import file_sha256

NOT_COMPARED = {"", hashlib.sha256().hexdigest()}
"""The hashes of a file that has not been read yet, and of an empty one."""


@dataclass(frozen=True)
class Duplicates:
    used: list[SourceSequence]
    """The sequences of the dataset."""
    originals: dict[str, str]
    """The name of each copy -> that of the sequence with the same footage."""

    def notices(self, dataset: str) -> Iterator[str]:
        """Yields a line that names the copies, if there are any."""
        pairs = format_names([f"{copy} = {original}" for copy, original in self.originals.items()])
        if pairs:
            table = paths.left_out(paths.stage(dataset, "clips"))
            yield f"copies of the same footage are left out: {pairs}; a run lists all in {table}"


def find(
    dataset: str, source: params.Source, sequences: Sequence[SourceSequence], hashes: Mapping[str, str] | None
) -> Duplicates:
    """Finds the copies among the sequences. They stay if nothing else is for training.

    `hashes`: the sha256 of each raw file. With None, it reads those files that have the size of another,
    and does not look for re-encoded copies.
    """
    if not isinstance(source, params.Frames | params.VideoFiles):  # the others have a fixed layout
        return Duplicates([*sequences], {})
    root = raw_files.root(paths.raw(source.path))
    compares_frames = hashes is not None and isinstance(source, params.VideoFiles)
    if hashes is None:
        hashes = _hashes_of_equal_sizes(sequences, root, raw_files.names(paths.raw(source.path)))
    hashed = [
        sequence
        for sequence in sequences
        if sequence.files and NOT_COMPARED.isdisjoint(hashes[file] for file in sequence.files)
    ]
    originals: dict[str, str] = {}
    if groups := _group_equal(hashed, hashes.__getitem__):
        priority = _keep_priority(dataset, root, [*hashes])
        for group in groups:
            best = max(group, key=priority)
            originals |= {sequence.name: best.name for sequence in group if sequence is not best}
    if compares_frames:
        distinct = [sequence for sequence in hashed if sequence.name not in originals]
        originals |= rescaled_copies.find(distinct, root, kept=_sequences_with_clips(dataset))
    used = [sequence for sequence in sequences if sequence.name not in originals]
    if not (_has_training(used) or getattr(source, "test_only", False)):  # the test is then on training footage
        return Duplicates([*sequences], {})
    return Duplicates(used, originals)


def _has_training(sequences: Sequence[SourceSequence]) -> bool:
    return any(sequence.parameters["test_frames"] != "all" for sequence in sequences)


def _group_equal(
    sequences: Sequence[SourceSequence], file_value: Callable[[str], Hashable]
) -> list[list[SourceSequence]]:
    """Returns the groups of several sequences whose files have the same values, in the same order."""
    groups: dict[tuple[Hashable, ...], list[SourceSequence]] = {}
    for sequence in sequences:
        groups.setdefault(tuple(map(file_value, sequence.files)), []).append(sequence)
    return [group for group in groups.values() if len(group) > 1]


def _hashes_of_equal_sizes(sequences: Sequence[SourceSequence], root: Path, files: list[str]) -> dict[str, str]:
    """Returns a hash for each file. It is empty if the sizes show that the file belongs to no copy."""
    hashes = dict.fromkeys(files, "")
    with suppress(OSError):  # whatever opens the footage reports it
        for group in _group_equal(sequences, lambda file: (root / file).stat().st_size):
            hashes |= {file: file_sha256(root / file) for sequence in group for file in sequence.files}
    return hashes


def _sequences_with_clips(dataset: str) -> set[str]:
    with suppress(InputError):  # before the first run
        return {row["sequence"] for row in manifest.read_table(paths.clip_list(dataset))}
    return set()


def _keep_priority(dataset: str, root: Path, files: list[str]) -> Callable[[SourceSequence], tuple[int, ...]]:
    """Returns a function whose value is highest for the copy that stays.

    A sequence that has clips already goes before one with a caption, so a new copy or caption changes no key.
    """
    in_tables = video_tables.read(root, files).captions
    has_clips = _sequences_with_clips(dataset)

    def priority(sequence: SourceSequence) -> tuple[int, ...]:
        is_for_testing = sequence.parameters["test_frames"] == "all"
        num_labels = sum(map(len, sequence.truth.values()))
        has_caption = sequence.files[0] in in_tables or paths.caption(root / sequence.files[0]) is not None
        return is_for_testing, num_labels, sequence.name in has_clips, has_caption, -len(sequence.name)

    return priority
