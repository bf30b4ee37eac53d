"""`vid2vid new FOLDER --like ENTRY`: finds the settings that must change, because the files differ from the entry's."""

from pathlib import Path
from typing import Any

import numpy as np

from pipeline import params, paths
from pipeline.errors import InputError
from pipeline.io import patterns
from pipeline.io.annotations.instance_files import find_background_id
from pipeline.io.images.files import group_by_folder
from pipeline.io.palettes import class_lists
from pipeline.io.video.files import filter_videos
from pipeline.maps.palette_choice import LabelSample, better_palette
from pipeline.params import yaml_file
from pipeline.params.sources import has_stills
from pipeline.preprocessing.clips import groups, published_splits, raw_files
from pipeline.preprocessing.clips.given_maps import array_files
from pipeline.preprocessing.clips.sources import cityscapes, paired
from pipeline.preprocessing.clips.sources.dispatch import incomplete
from pipeline.preprocessing.clips.sources.frames import group_by_sequence
from pipeline.preprocessing.clips.sources.videos import footage_files
from pipeline.preprocessing.clips.splits import TRAIN_ONLY
from pipeline.project.choices import Choices
from pipeline.project.raw_data import file_patterns, folder_layout, sequence_table
from pipeline.project.raw_data.held_out_groups import GroupChoice
from pipeline.project.raw_data.sequence_table import SequenceRow
from pipeline.project.recipes import BUDGETS
from pipeline.project.scored_footage import PLANNED_WINDOWS
from pipeline.runtime import log
from pipeline.runtime.progress import notice

Changes = dict[str, dict[str, Any]]
"""Section -> its new settings."""

USE_STILLS = "To train the generator on the labelled images of this download, use --like cityscapes-fast."


def label_settings(source: params.Frames | params.Paired, palette: str) -> Changes:
    """Returns the settings for the labels and instances in the new folder: their palette and coding.

    `source`: that of the entry, with the new path. `palette`: the choice of the user, or empty.
    """
    root = Path(source.path)
    if isinstance(source, params.Paired) and (root / paired.SETTINGS).is_file() and not palette:
        return _read_export_settings(root)
    files = raw_files.names(root)

    def images(*folders: str) -> list[Path]:
        return [
            root / file for folder in folders for group in group_by_folder(files, folder).values() for file in group
        ]

    if isinstance(source, params.Paired):
        labels = images("train_A", "test_A")
        if labels and source.palette and not palette and _is_picture(labels[0], source.palette):
            raise InputError(
                f"{labels[0]} is an ordinary image, not a label image: use --task pairs, or name its --palette"
            )
    else:
        labels = images(source.labels) if source.labels else []
    new_settings: Changes = {"source": {}}
    if palette:
        new_settings["source"]["palette"] = palette
        class_lists.load(palette)  # raises InputError if there is none
    elif labels and source.palette and (better := better_palette(LabelSample.of_files(labels), source.palette)):
        notice(f"The label images have the ids of {better}, not of {source.palette}, so source.palette is {better}.")
        new_settings["source"]["palette"] = better
    if isinstance(source, params.Paired) and labels and source.palette:
        if not (instances := images("train_inst", "test_inst")):
            new_settings["instances"] = {"backend": "components"}
        else:
            new_settings["source"]["no_instance"] = find_background_id(instances)
    return new_settings


def _is_picture(file: Path, palette: str) -> bool:
    """Returns whether an image has more values than there are classes, and no flat areas."""
    values = np.unique(np.atleast_3d(array_files.read(file))[..., 0])
    return len(values) > class_lists.load(palette).num_labels + 1 and not folder_layout.is_flat(file)


def cityscapes_settings(name: str, copied: params.Entry, path: Path) -> Changes:
    """Returns the settings for the archives of Cityscapes in `path`. Raises InputError if they have no videos.

    Without the paper's sequences, the training keeps its number of epochs, and so has fewer steps.
    """
    assert isinstance(copied.source, params.Cityscapes)
    files = raw_files.names(path)
    present = set(cityscapes.unpacked_archives(files))
    if copied.source.stills:
        if cityscapes.DEMO_ZIP not in present:
            notice(f"Without {cityscapes.DEMO_ZIP}, the test clips are stills of val, whose motion is simulated.")
        return {}
    has_snippets = cityscapes.SEQUENCES_ZIP in present or cityscapes.has_moved_snippets(files)
    if has_snippets or not present & {cityscapes.IMAGES_ZIP, cityscapes.DEMO_ZIP}:
        return {"source": {"single_images": False}} if copied.source.single_images else {}
    source = params.Cityscapes(kind="cityscapes", path=str(path), single_images=True)
    if cityscapes.DEMO_ZIP not in present:
        raise InputError(
            f"{cityscapes.missing_archives(source, files)}, because vid2vid learns from videos; "
            f"the paper's are in {cityscapes.SEQUENCES_ZIP}. {USE_STILLS}"
        )
    videos = [sequence for sequence in cityscapes.find_sequences(source, files) if sequence.is_video]
    training = [video for video in videos if video.parameters["test_frames"] != "all"]
    clips = sum(len(video.files) // copied.clips.frames for video in training)
    changes: Changes = {"source": {"single_images": True}}
    changes["clips"] = {"max_left_out": 0.0}  # never skip a broken video: there are only three
    notice(
        f"This is not the paper's data, which is in {cityscapes.SEQUENCES_ZIP}: scores cannot be compared with it.\n"
        "The labelled images train the segmentation model, which labels the demo videos. "
        f"Of these, {len(training)} are for training, and {len(videos) - len(training)} for testing.\n{USE_STILLS}"
    )
    if clips and not copied.source.single_images:  # otherwise, the steps are fitted already
        share = float(f"{copied.train.step_share * min(1, clips / cityscapes.PUBLISHED):.2g}")
        changes["train"] = {"step_share": share}
        notice(
            f"That gives {clips} training clips instead of {cityscapes.PUBLISHED:,}. "
            f"To keep the number of epochs, datasets.{name}.train.step_share is {share:g}."
        )
    return changes


def require_complete(source: params.Source, *, learns_labels: bool) -> None:
    """Raises InputError for a half unpacked download, from which wrong settings would follow."""
    if isinstance(source, params.Cityscapes | params.Apolloscape):
        needed = ["label"] if learns_labels or has_stills(source) else []
        if lines := incomplete(source, raw_files.names(paths.raw(source.path)), needed):
            raise InputError("\n".join(lines))


def footage_patterns(source: params.Frames | params.VideoFiles, path: Path) -> dict[str, Any]:
    """Returns the settings of the source that say which files in `path` are footage.

    The patterns of the entry stay if they have maps, and fit these files.
    """
    files = raw_files.names(path)
    fitting = [patterns.match_maps(files, own, source.footage) for own in source.maps.values()]
    if fitting and all(fitting) and patterns.match_footage(files, source.footage, source.maps):
        return {}
    settings: dict[str, Any] = {"footage": [], "maps": {}} if source.footage else {}
    if isinstance(source, params.Videos) and path.is_dir():
        return settings | file_patterns.settings_for_videos(path, files, filter_videos(path, files), Choices())
    return settings


def split_settings(name: str, source: params.Frames | params.VideoFiles, clip_frames: int) -> dict[str, Any]:
    """Returns the settings of the source for the split that its files were published with.

    The table of the entry is for other files.
    """
    rows = published_rows(source)
    choice = _groups(source, [row.sequence for row in rows])
    split: dict[str, Any] = {}
    if not source.splits:
        max_ends = _max_ends(source, choice)
        split = sequence_table.choose(name, rows, Path(source.path), is_chosen=True, groups=choice, max_ends=max_ends)
    table = split.pop("sequences", None)
    # The groups of the entry are those of other files.
    grouping = {"group_by": None, "test_groups": [], **split} if source.group_by or split.get("group_by") else {}
    if table:
        log.say("\n  ".join(["Sequences:", *sequence_table.describe(table)]))
    has_test = any(row.split == "test" for row in rows)
    return _test_settings(source, table, clip_frames, has_test_sequences=has_test) | grouping


def published_rows(source: params.Frames | params.VideoFiles) -> list[SequenceRow]:
    """Returns a row for each sequence, with the split that it was published in."""
    path = paths.raw(source.path)
    root, files = raw_files.root(path), raw_files.names(path)
    if isinstance(source, params.Frames):
        return _rows_of_image_folders(source, root, files)
    videos = {file: [file] for file in footage_files(source, files)}
    splits = published_splits.splits_of_sequences(root, source.without_ignored_splits(files), videos)
    rows = [SequenceRow(video, published, None) for video, published in splits.items()]
    if isinstance(source, params.FaceForensics) and any(video.startswith("val/original/") for video in splits):
        for row in (row for row in rows if row.published == "test"):
            row.leave_out("because the paper tests on val")
    return rows


def _rows_of_image_folders(source: params.Frames, root: Path, files: list[str]) -> list[SequenceRow]:
    frames, labels = group_by_sequence(source, files)
    own = {sequence: [*images, *labels.get(sequence, [])] for sequence, images in frames.items()}
    splits = published_splits.splits_of_sequences(root, source.without_ignored_splits(files), own)
    rows = [SequenceRow(sequence, published, len(own[sequence])) for sequence, published in splits.items()]
    if labels and source.labels_cover == "all":
        for row in (row for row in rows if row.sequence not in labels):
            row.leave_out("without labels")
    return rows


def _test_settings(
    source: params.Frames | params.VideoFiles, table: str | None, clip_frames: int, *, has_test_sequences: bool
) -> dict[str, Any]:
    """Returns the settings that say what is tested: whole sequences of the `table`, or else the end of each."""
    if has_test_sequences:
        no_test_share = {"test_share": 0.0} if isinstance(source, params.FaceForensics) else {}
        return {"sequences": table, "test_frames": 0} | no_test_share
    if source.sequences or source.test_groups:
        return {"sequences": table, "test_frames": source.test_frames or clip_frames}
    return {"sequences": table} if table else {}


def _groups(source: params.Frames | params.VideoFiles, paths: list[str]) -> GroupChoice | None:
    """Returns how a copy chooses groups. It takes the pattern of the entry, if that suits."""
    pattern = source.group_by or ""
    if not (all(groups.follows(path, pattern) for path in paths) and len(groups.by_group(paths, pattern)) > 1):
        pattern = ""
    if source.test_groups:
        table = source.sequences
        num_tested = sequence_table.count_split(table, "test") if table and Path(table).is_file() else PLANNED_WINDOWS
        usual = GroupChoice(pattern).within(BUDGETS["gpu"].test_frames)
        return GroupChoice(pattern, max_tested=max(usual.max_tested or 0, num_tested))
    if isinstance(source, params.FaceForensics) and source.test_share:
        return GroupChoice(pattern, least_groups=None) if source.folders == ["."] else None
    names_tests = source.test_sequences if isinstance(source, params.Frames) else getattr(source, "test_videos", ())
    needs_tests = (source.test_frames != 0 or source.sequences) and not (names_tests or getattr(source, "stills", None))
    return GroupChoice(pattern, max_tested=PLANNED_WINDOWS) if needs_tests else None


def _max_ends(source: params.Frames | params.VideoFiles, choice: GroupChoice | None) -> int | None:
    """Returns how many sequences of a copy may have test frames at their end: as many as the entry is limited to."""
    table = source.sequences
    if table and Path(table).is_file() and sequence_table.count_split(table, TRAIN_ONLY):
        return sequence_table.count_split(table, "train")
    if choice and choice.max_tested:
        return choice.max_tested
    return PLANNED_WINDOWS if source.test_frames or table else None


def _read_export_settings(root: Path) -> Changes:
    """Reads the settings that `vid2vid export-dataset` has written."""
    file = root / paired.SETTINGS
    settings = yaml_file.read(file)
    if not isinstance(settings, dict) or not all(
        name in params.SECTION_NAMES and isinstance(settings[name], dict) for name in settings
    ):
        raise InputError(
            f"{file} does not have sections of a dataset, as `vid2vid export-dataset` writes them: remove or rename it"
        )
    if (palette := str(settings.get("source", {}).get("palette"))).endswith(".yaml"):
        settings["source"]["palette"] = (root / palette).as_posix()
    notice(f"The size of the clips and their maps are as {file} says.")
    return settings
