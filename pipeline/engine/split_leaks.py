"""Finds what makes test scores too good: training on a published test split, and the same footage in both splits."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from pipeline import params
from pipeline.clips import published_splits, raw_files
from pipeline.clips.sources import VIDEOS, Item
from pipeline.engine import duplicates
from pipeline.errors import some_names

SHARED_FRAMES = 5
"""A copy shares at least this many images. Unrelated videos may share a black frame."""


def warnings(dataset: str, source: params.Source, items: Sequence[Item], hashes: Mapping[str, str]) -> Iterator[str]:
    """Yields the warnings, and a notice of copies. Takes the items with their copies, and the sha256 of each file."""
    if not isinstance(source, params.Frames | params.VideoFiles):  # the others have a fixed split
        yield from copies(items, hashes) if isinstance(source, params.Paired) else ()
        return
    found = duplicates.find(dataset, source, items, hashes)
    yield from found.notices(dataset)
    items = found.used
    root = raw_files.root(params.raw_path(source) or Path())
    published = published_splits.of_sequences(root, [*hashes], {item.name: item.all_files for item in items})
    for split in published_splits.HELD_OUT:
        if names := [
            item.name for item in items if published[item.name] == split and item.parameters["test_frames"] != "all"
        ]:
            yield (
                f"warning: {dataset} trains on {some_names(names)} of the published split {split}, "
                "so its scores cannot be compared with "
                "published ones: add the whole folder again with `vid2vid new --task`, or set source.splits"
            )
    yield from copies(items, hashes)


def copies(items: Sequence[Item], hashes: Mapping[str, str]) -> Iterator[str]:
    """Yields a warning for each test sequence that has the same files as one for training."""
    trained = {hashes[file]: item for item in items for file in _by_split(item)[0] if hashes[file]}
    names = {item.name: item.files[0] if len(item.files) == 1 else item.name for item in items}
    for item in items:
        tested = {hashes[file] for file in _by_split(item)[1]}
        for other, count in Counter(trained[one].name for one in tested if one in trained).items():
            if other != item.name and count >= min(SHARED_FRAMES, len(item.files)):
                yield (
                    f"warning: {names[item.name]} is tested on, "
                    f"but {names[other]} has the same footage and is trained on: remove one"
                )


def _by_split(item: Item) -> tuple[Sequence[str], Sequence[str]]:
    """Returns the files for training, and those for testing. A video that is split counts only for training."""
    test_frames = item.parameters.get("test_frames", 0)
    if test_frames == "all":
        return (), item.files
    if not test_frames or not item.files or item.files[0].lower().endswith(VIDEOS):
        return item.files, ()
    return item.files[:-test_frames], item.files[-test_frames:]
