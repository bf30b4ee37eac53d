"""Finds and opens the sequences of any source, by calling the module of its `kind`."""

import hashlib
import importlib
import os
from collections import Counter
from collections.abc import Collection
from dataclasses import replace
from pathlib import Path
from typing import Any

from pipeline import applications, params, paths
from pipeline.context import InParts
from pipeline.errors import BadFootage, InputError
from pipeline.io import folders
from pipeline.params.video_sources import SequenceLimits
from pipeline.preprocessing.clips.sources.sequence_names import short_name
from pipeline.preprocessing.clips.sources.source_footage import Footage
from pipeline.preprocessing.clips.sources.source_sequence import SourceSequence
from pipeline.runtime import log
from pipeline.runtime.progress import notice

NO_END = 1_000_000_000


def find_sequences(source: params.Source, files: list[str]) -> list[SourceSequence]:
    """Finds the sequences of a source. `files` are sorted paths relative to the source's path."""
    sequences: list[SourceSequence] = _source_module(source.kind).find_sequences(source, files)
    if isinstance(source, params.VideoFiles | params.Frames):  # other sources have folders with a fixed meaning
        sequences = _make_names_unique(_drop_linked_copies(sequences, folders.root(paths.raw(source.path))))
        sequences = [_with_frame_range(sequence, source) for sequence in sequences]
        if source.test_only:
            sequences = [replace(one, parameters=one.parameters | {"test_frames": "all"}) for one in sequences]
    return _within_limits(sequences, source) if isinstance(source, SequenceLimits) else sequences


def _within_limits(sequences: list[SourceSequence], limits: SequenceLimits) -> list[SourceSequence]:
    """Applies `source.max_train` and `source.max_test`. Single labelled images are counted apart from videos."""
    splits: dict[tuple[bool, bool], list[str]] = {}
    for sequence in sorted(sequences, key=lambda sequence: hashlib.sha256(os.fsencode(sequence.name)).digest()):
        is_test = sequence.parameters.get("test_frames") == "all"
        splits.setdefault((is_test, sequence.is_video), []).append(sequence.name)
    used = set[str]()
    for (is_test, _), names in splits.items():
        used.update(names[: limits.max_test if is_test else limits.max_train])
    return [sequence for sequence in sequences if sequence.name in used]


def incomplete(source: params.Source, files: list[str], needed: Collection[str]) -> list[str]:
    """Returns what a half unpacked download lacks. `needed`: the kinds of ground truth in use, such as `label`."""
    compare = getattr(_source_module(source.kind), "incomplete", None)
    return [*compare(source, files, needed)] if compare else []


def say_published_count(source: params.Source, files: list[str]) -> None:
    """Prints how much of a published dataset these files are, whatever limits the source has."""
    module = _source_module(source.kind)
    sequences = module.find_sequences(source, files) if hasattr(module, "count_published") else []
    if sequences and (found := module.count_published(sequences)):
        log.say(f"Found {found}.")


def _with_frame_range(sequence: SourceSequence, source: params.VideoFiles | params.Frames) -> SourceSequence:
    """Applies `source.last_frames` and `source.offsets`."""
    last_frame, offset = source.last_frames.get(sequence.name, NO_END), source.offsets.get(sequence.name, 0)
    if last_frame == NO_END and not offset:
        return sequence
    first, last = sequence.parameters.get("frame_range", [0, last_frame])
    parameters = sequence.parameters | {"frame_range": [max(first, offset), min(last, last_frame)]}
    return replace(sequence, parameters=parameters | {"offset": offset} if offset else parameters)


def open_sequence(
    sequence: SourceSequence, root: Path, in_parts: InParts | None = None, p: params.Clips | None = None
) -> Footage:
    """Opens a sequence. `root` is the source's path. With `p`, the footage may have only the frames of its clips."""
    if sequence.problem:
        is_incomplete = sequence.kind == "cityscapes"  # in other sources, a wrong setting may be the cause
        raise BadFootage(sequence.problem) if is_incomplete else InputError(sequence.problem)
    of_videos = {"in_parts": in_parts, "p": p} if sequence.kind in ("videos", "faceforensics") else {}
    return _source_module(sequence.kind).open_sequence(sequence, root, **of_videos)


def _source_module(kind: str) -> Any:
    return importlib.import_module(module_name(kind))


def module_name(kind: str) -> str:
    return applications.hook_module(kind, "source") or f"pipeline.preprocessing.clips.sources.{kind}"


def _make_names_unique(sequences: list[SourceSequence]) -> list[SourceSequence]:
    """Adds a hash of its path to each name that several would have, such as those of clip.mp4 and clip.mkv."""
    counts = Counter(sequence.name for sequence in sequences)

    def with_hash(sequence: SourceSequence) -> SourceSequence:
        is_folder = sequence.kind == "frames" and not sequence.is_still
        path = sequence.files[0].rpartition("/")[0] if is_folder else sequence.files[0]
        name = short_name(f"{sequence.name}-{hashlib.sha256(path.encode()).hexdigest()[:6]}")
        notice(f"{path} is called {name}, because several sequences would be called {sequence.name}")
        return replace(sequence, name=name)

    return [with_hash(sequence) if counts[sequence.name] > 1 and sequence.files else sequence for sequence in sequences]


def _drop_linked_copies(sequences: list[SourceSequence], root: Path) -> list[SourceSequence]:
    """Leaves out recordings that are there already under another name, by a link to their files or folder.

    The one for testing is kept, or else the one with more labels, or the one that is no link.
    """
    root = Path(os.path.realpath(root))
    first_files = [
        os.path.realpath(root / sequence.files[0]) if sequence.files else sequence.name for sequence in sequences
    ]
    counts = Counter(first_files)
    groups: dict[tuple[str, ...], list[SourceSequence]] = {}  # by the real paths of their files
    for sequence, place in zip(sequences, first_files, strict=True):
        others = [os.path.realpath(root / file) for file in sequence.files[1:]] if counts[place] > 1 else []
        groups.setdefault((place, *others), []).append(sequence)

    def priority(sequence: SourceSequence) -> tuple[bool, int, bool]:
        is_link = any(os.path.realpath(root / file) != str(root / file) for file in sequence.files[:1])
        return sequence.parameters["test_frames"] == "all", sum(map(len, sequence.truth.values())), not is_link

    kept = {id(max(group, key=priority)) for group in groups.values()}
    return [sequence for sequence in sequences if id(sequence) in kept]
