"""Finds what makes test scores too good: training on a published test split, and the same footage in both splits."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from pipeline import params
from pipeline.engine.checks import duplicates
from pipeline.errors import format_names
from pipeline.preprocessing.clips import groups, published_splits, raw_files
from pipeline.preprocessing.clips.sources import VIDEOS, SourceSequence

SHARED_FRAMES = 5
"""A copy shares at least this many images. Unrelated videos may share a black frame."""


def warnings(
    dataset: str, source: params.Source, sequences: Sequence[SourceSequence], hashes: Mapping[str, str]
) -> Iterator[str]:
    """Yields the warnings, and a notice of copies. `sequences` includes the copies."""
    if not isinstance(source, params.Frames | params.VideoFiles):  # the others have a fixed split
        if isinstance(source, params.Paired):
            yield from copies(sequences, hashes)
        return
    duplicated = duplicates.find(dataset, source, sequences, hashes)
    yield from duplicated.notices(dataset)
    sequences = duplicated.used
    root = raw_files.root(params.raw_path(source) or Path())
    files_by_sequence = {sequence.name: sequence.all_files for sequence in sequences}
    published = published_splits.splits_of_sequences(root, [*hashes], files_by_sequence)
    trained_on = [sequence.name for sequence in sequences if sequence.parameters["test_frames"] != "all"]
    for split in published_splits.HELD_OUT:
        if names := [name for name in trained_on if published[name] == split]:
            yield (
                f"warning: {dataset} trains on {format_names(names)} of the published split {split}, "
                "so its scores cannot be compared with "
                "published ones: add the whole folder again with `vid2vid new --task`, or set source.splits"
            )
    yield from copies(sequences, hashes)
    yield from divided_people(source, sequences)


def divided_people(source: params.Source, sequences: Sequence[SourceSequence]) -> Iterator[str]:
    """Yields a warning if `source.test_share` goes by the names of files, although folders may name the people."""
    if not isinstance(source, params.FaceForensics) or not source.test_share or source.splits or source.group_by:
        return
    is_tested = {sequence.listed_as: sequence.parameters["test_frames"] == "all" for sequence in sequences}
    pattern = groups.default_pattern(is_tested)
    members = groups.by_group(is_tested, pattern) if len(source.folders) == 1 else {}  # several are datasets
    if divided := [group for group, own in members.items() if len({is_tested[path] for path in own}) > 1]:
        yield (
            f"warning: source.test_share puts videos of {format_names(divided)} into both splits: "
            f"if each folder shows one person, set source.group_by to '{pattern}', which retrains the model"
        )


def copies(sequences: Sequence[SourceSequence], hashes: Mapping[str, str]) -> Iterator[str]:
    """Yields a warning for each test sequence that has the same files as one for training."""
    trained = {
        hashes[file]: sequence for sequence in sequences for file in _train_and_test_files(sequence)[0] if hashes[file]
    }
    names = {sequence.name: sequence.files[0] if len(sequence.files) == 1 else sequence.name for sequence in sequences}
    for sequence in sequences:
        tested = {hashes[file] for file in _train_and_test_files(sequence)[1]}
        for other, count in Counter(trained[sha256].name for sha256 in tested if sha256 in trained).items():
            if other != sequence.name and count >= min(SHARED_FRAMES, len(sequence.files)):
                yield (
                    f"warning: {names[sequence.name]} is tested on, "
                    f"but {names[other]} has the same footage and is trained on: remove one"
                )


def _train_and_test_files(sequence: SourceSequence) -> tuple[Sequence[str], Sequence[str]]:
    """Returns the files for training, and those for testing. A video that is split counts only for training."""
    test_frames = sequence.parameters.get("test_frames", 0)
    if test_frames == "all":
        return (), sequence.files
    if not test_frames or not sequence.files or sequence.files[0].lower().endswith(VIDEOS):
        return sequence.files, ()
    return sequence.files[:-test_frames], sequence.files[-test_frames:]
