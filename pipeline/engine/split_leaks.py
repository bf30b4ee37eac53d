"""Finds what makes test scores too good: training on a published test split, and the same footage in both splits."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from pipeline import params
from pipeline.clips import published_splits, raw_files
from pipeline.clips.sources import VIDEOS, SourceSequence
from pipeline.engine import duplicates
from pipeline.errors import some_names

SHARED_FRAMES = 5
"""A copy shares at least this many images. Unrelated videos may share a black frame."""


def warnings(
    dataset: str, source: params.Source, sequences: Sequence[SourceSequence], hashes: Mapping[str, str]
) -> Iterator[str]:
    """Yields the warnings, and a notice of copies. `sequences` includes the copies."""
    if not isinstance(source, params.Frames | params.VideoFiles):  # the others have a fixed split
        yield from copies(sequences, hashes) if isinstance(source, params.Paired) else ()
        return
    found = duplicates.find(dataset, source, sequences, hashes)
    yield from found.notices(dataset)
    sequences = found.used
    root = raw_files.root(params.raw_path(source) or Path())
    published = published_splits.of_sequences(
        root, [*hashes], {sequence.name: sequence.all_files for sequence in sequences}
    )
    for split in published_splits.HELD_OUT:
        if names := [
            sequence.name
            for sequence in sequences
            if published[sequence.name] == split and sequence.parameters["test_frames"] != "all"
        ]:
            yield (
                f"warning: {dataset} trains on {some_names(names)} of the published split {split}, "
                "so its scores cannot be compared with "
                "published ones: add the whole folder again with `vid2vid new --task`, or set source.splits"
            )
    yield from copies(sequences, hashes)


def copies(sequences: Sequence[SourceSequence], hashes: Mapping[str, str]) -> Iterator[str]:
    """Yields a warning for each test sequence that has the same files as one for training."""
    trained = {hashes[file]: sequence for sequence in sequences for file in _by_split(sequence)[0] if hashes[file]}
    names = {sequence.name: sequence.files[0] if len(sequence.files) == 1 else sequence.name for sequence in sequences}
    for sequence in sequences:
        tested = {hashes[file] for file in _by_split(sequence)[1]}
        for other, count in Counter(trained[one].name for one in tested if one in trained).items():
            if other != sequence.name and count >= min(SHARED_FRAMES, len(sequence.files)):
                yield (
                    f"warning: {names[sequence.name]} is tested on, "
                    f"but {names[other]} has the same footage and is trained on: remove one"
                )


def _by_split(sequence: SourceSequence) -> tuple[Sequence[str], Sequence[str]]:
    """Returns the files for training, and those for testing. A video that is split counts only for training."""
    test_frames = sequence.parameters.get("test_frames", 0)
    if test_frames == "all":
        return (), sequence.files
    if not test_frames or not sequence.files or sequence.files[0].lower().endswith(VIDEOS):
        return sequence.files, ()
    return sequence.files[:-test_frames], sequence.files[-test_frames:]
