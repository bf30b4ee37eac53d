"""Finds what makes test scores too good: training on a published test split, and a person in both splits."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from pipeline import params
from pipeline.engine.checks import duplicates
from pipeline.engine.job_interface import Upstream
from pipeline.errors import InputError, format_names, suppress_unless_encoding
from pipeline.io import manifest
from pipeline.preprocessing.clips import groups, published_splits, raw_files
from pipeline.preprocessing.clips.sources import VIDEOS, SourceSequence, faceforensics, find_sequences


def warnings(
    dataset: str, source: params.Source, sequences: Sequence[SourceSequence], hashes: Mapping[str, str]
) -> Iterator[str]:
    """Yields the warnings, and a notice of copies. `sequences` includes the copies."""
    if not isinstance(source, params.Frames | params.VideoFiles):  # the others have a fixed split
        return
    duplicated = duplicates.find(dataset, source, sequences, hashes)
    yield from duplicated.notices(dataset)
    sequences = duplicated.used
    root = raw_files.root(params.raw_path(source) or Path())
    files_by_sequence = {sequence.name: sequence.all_files for sequence in sequences}
    published: dict[str, str] = {}
    with suppress(InputError):  # a list that the split depends on has stopped the search for sequences
        published = published_splits.splits_of_sequences(root, source.without_ignored_splits(hashes), files_by_sequence)
    trained_on = [sequence.name for sequence in sequences if sequence.parameters["test_frames"] != "all"]
    for split in published_splits.HELD_OUT:
        if names := [name for name in trained_on if published.get(name) == split]:
            yield (
                f"warning: {dataset} trains on {format_names(names)} of the published split {split}, "
                "so its scores cannot be compared with "
                "published ones: add the whole folder again with `vid2vid new --task`, or set source.splits"
            )
    yield from divided_people(source, sequences)


def divided_people(source: params.Source, sequences: Sequence[SourceSequence]) -> Iterator[str]:
    """Yields a warning if `source.test_share` goes by the names of files, although folders may name the people."""
    is_tested = {sequence.listed_as: sequence.parameters.get("test_frames") == "all" for sequence in sequences}
    pattern = folders_of_people(source, [*is_tested])
    members = groups.by_group(is_tested, pattern) if pattern else {}
    if divided := [group for group, own in members.items() if len({is_tested[path] for path in own}) > 1]:
        yield (
            f"warning: source.test_share puts videos of {format_names(divided)} into both splits: "
            f"if each folder shows one person, set source.group_by to '{pattern}', which retrains the model"
        )


def folders_of_people(source: params.Source, paths: list[str]) -> str | None:
    """Returns the pattern of the folders that may name the people, if `source.test_share` ignores them."""
    if not isinstance(source, params.FaceForensics) or not source.test_share or source.splits or source.group_by:
        return None
    pattern = groups.default_pattern(paths)
    return pattern if len(source.folders) == 1 and groups.are_folders(paths, pattern) else None  # several are datasets


def sequence_groups(source: params.Source, files: list[str]) -> dict[str, str]:
    """Returns the group of each sequence. It uses only the names of the files, because the footage may be absent."""
    assert isinstance(source, params.Frames | params.VideoFiles)
    unread: dict[str, Any] = {"sequences": None, "splits": None}
    if isinstance(source, params.VideoFiles):
        unread |= {"frames_per_second": None, "single_pass": True}
        files = [file for file in files if file.lower().endswith(VIDEOS)]
    paths = {sequence.name: sequence.listed_as for sequence in find_sequences(source.model_copy(update=unread), files)}
    if pattern := source.group_by or folders_of_people(source, [*paths.values()]):
        return {name: groups.group_of(path, pattern) for name, path in paths.items()}
    return {name: faceforensics.person(path) for name, path in paths.items()}


def split_facts(dataset: str, source: params.Source, upstream: Upstream) -> dict[str, Any]:
    """Returns `groups`, the group of each used sequence, and `unusable`, the test sequences that gave no clips."""
    rows = manifest.read_left_out(upstream.folders["clips"])
    unusable = {row["clip"] for row in rows if row["item_key"] and not row["split"]}
    has_groups = getattr(source, "group_by", None) or isinstance(source, params.FaceForensics)
    files = sorted(row["path"] for row in raw_files.last_scan(dataset)) if has_groups or unusable else []
    group_of: dict[str, str] = {}
    with suppress_unless_encoding(InputError, OSError):  # a clone may lack the footage and its tables
        if has_groups:
            group_of = sequence_groups(source, files)
        if unusable:
            unusable -= {one.name for one in find_sequences(source, files) if not one.parameters.get("test_frames")}
    is_grouped = len(set(group_of.values())) < len(group_of)  # otherwise, a group is just a video
    used = {row.get("sequence") for row in upstream.clips} if is_grouped else set()
    return {"groups": {name: group for name, group in group_of.items() if name in used}, "unusable": sorted(unusable)}
