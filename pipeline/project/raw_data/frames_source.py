"""Completes the source of folders of images: which sequences are used for what, and how their labels are read."""

import re
from dataclasses import replace
from itertools import pairwise
from pathlib import Path

from pipeline import params
from pipeline.errors import InputError, format_names
from pipeline.io.images.files import group_by_folder
from pipeline.io.video.files import filter_videos
from pipeline.preprocessing.clips import published_splits
from pipeline.preprocessing.clips.sources.frames import group_by_sequence
from pipeline.project.choices import Choices
from pipeline.project.raw_data import label_source, sequence_table, shape_source, still_images
from pipeline.project.raw_data.known_datasets import KnownDataset
from pipeline.project.raw_data.label_source import LabelledSequence
from pipeline.project.raw_data.sequence_table import SequenceRow
from pipeline.runtime.progress import notice

Sequences = dict[str, LabelledSequence]
"""By folder."""


def add_splits_and_labels(
    name: str,
    source: params.Frames,
    files: list[str],
    *,
    choices: Choices,
    known: KnownDataset | None,
    uses_labels: bool,
) -> params.Frames:
    """Returns the source with its table of sequences, and with the settings that read its labels.

    The folders of the labels may name the split, also if the labels are not used.
    """
    root = Path(source.path)
    has_masks = (
        uses_labels and not (known or source.shapes) and label_source.palette_of_masks(source, files) is not None
    )
    with_lists = source.without_ignored_splits(files)
    divides = sequence_table.lists_divide(root, with_lists, _frame_folders(source, files), stills=choices.stills)
    source = source.model_copy(update={"masks": has_masks, "divide_by_lists": divides})
    sequences = label_source.labelled_sequences(source, files, needs_labels=uses_labels)
    published = published_splits.splits_of_sequences(
        root, with_lists, {folder: [*own.frames, *own.labels] for folder, own in sequences.items()}
    )
    rows = [
        SequenceRow(folder, published[folder], len(own.frames), bool(own.labels)) for folder, own in sequences.items()
    ]
    are_stills = uses_labels and _are_stills(root, sequences, choices, known)
    if are_stills and not (choices.stills or known):  # lists divide stills in another way
        choices = replace(choices, stills=True)
        return add_splits_and_labels(name, source, files, choices=choices, known=known, uses_labels=uses_labels)
    _warn_of_split(rows, sequences, known, are_stills=are_stills)
    if are_stills:
        source = _with_stills(name, source, files, rows=rows, sequences=sequences, choices=choices)
        return _with_labels(name, source, files, rows=rows, sequences=sequences, known=known)
    _leave_out_incomplete(name, rows, sequences, needs_labels=uses_labels and not choices.keep_unlabelled)
    if not uses_labels:
        source = source.model_copy(update={"labels": None})
        rows += [
            SequenceRow(folder, "", split="none", reason="with label images")
            for folder in group_by_sequence(source, files)[0]
            if folder not in sequences
        ]
    _warn_of_interleaved(sequences)
    is_chosen, few = bool(choices.frames) or choices.test_only, choices.few_sequences
    split = sequence_table.choose(name, rows, root, is_chosen=is_chosen, few=few, groups=choices.groups)
    source = source.model_copy(update=split)
    if not uses_labels:
        return source
    return _with_labels(name, source, files, rows=rows, sequences=sequences, known=known)


def _frame_folders(source: params.Frames, files: list[str]) -> dict[str, list[str]]:
    if source.has_labels_beside_frames:
        return group_by_sequence(source, files)[0]
    return group_by_folder(files, source.frames)


def _warn_of_split(
    rows: list[SequenceRow], sequences: Sequences, known: KnownDataset | None, *, are_stills: bool
) -> None:
    if known and known.split and not any(row.published in published_splits.HELD_OUT for row in rows):
        notice(f"warning: {known.name} has its split in {known.split}, but no sequence here is of val or test")
    is_from_roboflow = any(".rf." in own.frames[0] for own in sequences.values() if own.frames)
    if is_from_roboflow and len({row.published for row in rows}) > 1 and not are_stills:
        notice(
            "warning: Roboflow may split single frames at random. Clips then jump in time: "
            "export each video within one split"
        )


def _warn_of_interleaved(sequences: Sequences) -> None:
    """Warns of folders whose frames take turns in time, as samples/ and sweeps/ of nuScenes do."""
    by_form: dict[str, list[str]] = {}
    names = {folder: sorted(file.rpartition("/")[2] for file in own.frames) for folder, own in sequences.items()}
    for folder in sorted(filter(names.__getitem__, names), key=lambda folder: names[folder][0]):
        form = folder.rpartition("/")[2] + "/" + re.sub(r"\d+", "0", names[folder][0])
        by_form.setdefault(form, []).append(folder)
    pairs = [
        f"{first} and {second}"
        for folders in by_form.values()
        for first, second in pairwise(folders)
        if names[second][0] < names[first][-1] and {*names[first]}.isdisjoint(names[second])
    ]
    if pairs:
        notice(
            f"warning: the frames of {format_names(pairs, 2)} take turns in time, so each folder alone has gaps: "
            "move or link the frames of each pair into one folder, and run `new` again"
        )


def _are_stills(root: Path, sequences: Sequences, choices: Choices, known: KnownDataset | None) -> bool:
    if choices.stills or choices.keeps_all or not (unrelated := still_images.unrelated_folders(root, sequences)):
        return choices.stills
    if known and known.stills:
        return True
    folders = format_names([str((root / sequence.frames[0]).parent) for sequence in unrelated])
    if known or choices.frames_per_second or not still_images.hold_most_labels(unrelated, sequences):
        still_images.suggest_option(folders)
        return False
    notice(f"Successive images in {folders} are unrelated, so they are read as stills. For a video, give its --fps.")
    return True


def _with_stills(
    name: str,
    source: params.Frames,
    files: list[str],
    *,
    rows: list[SequenceRow],
    sequences: Sequences,
    choices: Choices,
) -> params.Frames:
    """Sets the splits of `rows`, and returns the source with `stills` and the table of sequences."""
    root = Path(source.path)
    video_files = filter_videos(root, files)
    videos = [*still_images.video_folders(root, sequences, rows), *video_files]
    if video_files:
        images = [sequence.frames[0] for sequence in sequences.values() if sequence.frames]
        published = published_splits.splits_of_files(
            root, source.without_ignored_splits(files), [*video_files, *images]
        )
        rows = [*rows, *(SequenceRow(file, published[file]) for file in video_files)]
    still_images.choose_splits(rows, videos)
    still_images.leave_out_leaks(root, sequences, rows=rows, videos=videos)
    split = sequence_table.choose(name, rows, root, is_chosen=bool(choices.frames))
    test_share = 0.0 if any(row.split == "test" for row in rows) else still_images.TEST_SHARE
    stills = params.Stills(videos=videos, test_share=test_share)
    rate = choices.frames_per_second or still_images.FRAMES_PER_SECOND
    return source.model_copy(update={"stills": stills, "frames_per_second": rate, **split})


def _with_labels(
    name: str,
    source: params.Frames,
    files: list[str],
    *,
    rows: list[SequenceRow],
    sequences: Sequences,
    known: KnownDataset | None,
) -> params.Frames:
    used = [sequences[row.sequence] for row in rows if row.split != "none"]
    if not any(own.labels for own in used):
        raise InputError(
            f"{source.path}: only sequences that are left out have labels: "
            "name their folders with --frames and --labels. If labelled stills are to label the videos, add two "
            "datasets: first the stills with --stills, and then the videos with --weights-from STILLS"
        )
    if source.shapes:
        return shape_source.with_shapes(name, source, files, [own.frames for own in used], source.palette or "")
    if source.masks:
        return label_source.with_masks(name, source, files, used)
    unused = [sequences[row.sequence] for row in rows if row.split == "none"]
    return label_source.with_label_images(name, source, files, used=used, unused=unused, known=known)


def _leave_out_incomplete(name: str, rows: list[SequenceRow], sequences: Sequences, *, needs_labels: bool) -> None:
    """Leaves out the sequences that lack frames or labels.

    Those without labels stay unless most others are complete. A test split with fewer labels than val is left out, too.
    """
    num_complete = sum(sequence.is_complete for sequence in sequences.values())
    num_labelled = sum(bool(sequence.labels) for sequence in sequences.values())
    are_complete = 2 * num_complete > num_labelled
    best = {
        split: max((sequences[row.sequence].cover for row in rows if row.published == split), default=0)
        for split in ("val", "test")
    }
    for row in rows:
        if not row.num_frames:
            row.leave_out("without frames")
        elif needs_labels and are_complete and not row.has_labels:
            row.leave_out("without labels")
            notice(f"Sequences without labels are left out. To have a model label them, add --weights-from {name}.")
        elif needs_labels and row.published == "test" and best["test"] < best["val"]:
            row.leave_out("with fewer labels than val")
