"""Finds out what a folder of footage contains (videos, images, labels), and whether it has bars and fades."""

import re
from dataclasses import dataclass, replace
from functools import partial
from itertools import islice
from pathlib import Path
from typing import Any

import numpy as np
from jaxtyping import UInt8
from PIL import Image

from pipeline import params
from pipeline.errors import BadFootage, InputError, suppress_unless_encoding
from pipeline.io.images.files import group_by_folder, subfolder
from pipeline.io.video import frames as frames_of_video
from pipeline.io.video.files import filter_videos
from pipeline.params.file import Params
from pipeline.preprocessing.clips import frame_rates, published_splits, raw_files, trimming
from pipeline.preprocessing.clips.given_maps import finding
from pipeline.preprocessing.clips.sources import SourceSequence, apolloscape, cityscapes, find_sequences, open_sequence
from pipeline.preprocessing.clips.sources.frames import group_by_sequence
from pipeline.preprocessing.clips.sources.videos import footage_files
from pipeline.project.choices import Choices
from pipeline.project.raw_data import (
    file_patterns,
    folder_layout,
    footage_sample,
    frames_source,
    known_datasets,
    label_names,
    overlooked_depth,
    sequence_table,
    shape_source,
)
from pipeline.project.raw_data.folder_layout import LABELS, FolderLayout, first_with_name
from pipeline.project.raw_data.known_datasets import KnownDataset
from pipeline.project.raw_data.sequence_table import SequenceRow
from pipeline.runtime.progress import notice, track
from pipeline.tasks import Task

FEW_COLOURS = 32
"""A picture that looks like labels consists mostly of at most this many colours."""
FEW_COLOURS_SHARE = 0.85
"""Those colours cover more than this share of the pixels that are not black."""

LABEL_ARRAYS = re.compile(rf"(^|/)({'|'.join(LABELS)})/.*\.(np[yz]|mat|h5|pt|p[gn]m|tga|exr|jp2)$", re.IGNORECASE)
OTHER_LABELS = re.compile(r"\.(json|xml)$|(^|/)labels/.*\.txt$", re.IGNORECASE)

FINDING_TITLE = "finding bars and fades"
FEW_SEQUENCES = 3
"""With more, one progress bar counts the sequences, in place of one for the frames of each."""
UNTRIMMED = {"cut_bars": False, "skip_fades": False}
"""While the source is chosen, sequences are opened without a search through all their frames."""


@dataclass(frozen=True)
class FoundImages:
    files: list[str]
    """The files among which frames and labels were looked for."""
    layout: FolderLayout
    known: KnownDataset | None = None
    """The published dataset that the folders belong to."""
    uses_labels: bool = False


def find(
    name: str, path: Path, files: list[str], task: Task, all_params: Params, choices: Choices | None = None
) -> tuple[params.Videos | params.Frames, dict[str, str]]:
    """Returns where the frames are, and their labels, if there are any. Other settings are as in the catalog.

    Also returns what is wrong with each damaged sequence. Raises InputError if all are damaged.
    """
    source = _choose_source(name, path, files, task, all_params, choices or Choices())  # it is UNTRIMMED
    overlooked_depth.check(source, files, task, choices or Choices())
    if isinstance(source, params.Frames) and (source.stills or not source.scene_threshold):
        return source, {}  # stills and published datasets are used as they are
    if isinstance(source, params.Videos) and source.single_pass:  # the stage looks at the frames
        return source.model_copy(update=dict.fromkeys(UNTRIMMED, True)), {}
    sequences = find_sequences(source.model_copy(update={"scene_threshold": None}), files)
    trims, damaged = [], {}
    for sequence in track(sequences, FINDING_TITLE if len(sequences) > FEW_SEQUENCES else "", len(sequences)):
        try:
            trims.append(
                _find_trim(sequence, raw_files.root(path), FINDING_TITLE if len(sequences) <= FEW_SEQUENCES else "")
            )
        except BadFootage as error:
            damaged[sequence.name] = str(error)
    if damaged and not trims:
        raise InputError("\n".join(damaged.values()))
    is_plain = not any(trim.kept.any() for trim in trims)  # all its frames would count as empty
    # At inference, bars are looked for in the input. That of a pair may be a drawing with empty margins.
    cut_bars = task.name != "pairs" or any(trim.picture != trim.whole for trim in trims)
    return source.model_copy(update={"cut_bars": cut_bars, "skip_fades": not is_plain}), damaged


def _find_trim(sequence: SourceSequence, root: Path, progress_title: str) -> trimming.Trim:
    """Returns the bars and fades of a sequence.

    Prints notices about bars that stay, and about pictures that look like labels.
    """
    footage = open_sequence(sequence, root)
    pictures = footage.pictures
    if sequence.kind == "videos":  # with the faster reader, as in the search of the stage
        rate = sequence.parameters["frames_per_second"]
        pictures = partial(frames_of_video, root / sequence.files[0], rate, accurate=False)
    trim = trimming.find(track(pictures(), progress_title, footage.num_frames))
    trim.say_which_bars_stay(sequence.name)
    from_first_kept = islice(pictures(), int(trim.kept.argmax()), None)
    notice_if_labels(sequence.name, next(trimming.crop_frames(from_first_kept, trim.picture)))
    return trim


def notice_if_labels(name: str, rgb: UInt8[np.ndarray, "h w 3"]) -> None:
    if _looks_like_labels(rgb):
        notice(
            f"{name} has a few flat colours, as label images do, but is taken for footage. "
            "If these are labels, put them into labels/ and their frames into images/, and use --task street."
        )


def _choose_source(
    name: str, path: Path, files: list[str], task: Task, all_params: Params, choices: Choices
) -> params.Videos | params.Frames:
    """Returns the source for the files in `path`: videos, or images with their labels if there are any."""
    if task.learns_from_labels and not (choices.labels or choices.footage):
        _refuse_downloads_with_entry(path, files)
    allowed = file_patterns.allowed_files(raw_files.root(path), files, choices)
    videos = [] if choices.frames else filter_videos(raw_files.root(path), allowed)
    if choices.footage and videos:
        return _video_source(name, path, files, task, videos=videos, all_params=all_params, choices=choices)
    if choices.footage:
        choices = replace(choices, frames=choices.frames or file_patterns.folder_of_frames(choices.footage, allowed))
    images = _find_images(path, files, task, choices, has_videos=bool(videos))
    if not images.uses_labels:
        _check_without_labels(path, files, task, choices)
    if videos and not images.uses_labels:
        if task.learns_from_labels and (labels := images.layout.labels):
            notice(f"The labels in {labels} are not used, because their frames are missing: put these into images/.")
        return _video_source(name, path, files, task, videos=videos, all_params=all_params, choices=choices)
    source = _image_source(path, images, task, all_params, choices)
    sequences = group_by_sequence(source, images.files)[0].values()
    source = source.model_copy(update=file_patterns.settings_for_images(files, sequences, choices))
    return frames_source.add_splits_and_labels(
        name, source, files, choices=choices, known=images.known, uses_labels=images.uses_labels
    )


def _refuse_downloads_with_entry(path: Path, files: list[str]) -> None:
    """Raises InputError for Cityscapes and ApolloScape, whose labels only their own readers understand."""
    if any(map(cityscapes.IMAGE.fullmatch, files)) and any("_gtFine_" in file for file in files):
        raise InputError(f"{path} has Cityscapes: in place of --task, use --like cityscapes or --like cityscapes-fast")
    if any(map(apolloscape.LABEL.fullmatch, files)):
        raise InputError(f"{path} has ApolloScape: in place of --task, use --like apolloscape")


def _find_images(path: Path, files: list[str], task: Task, choices: Choices, *, has_videos: bool) -> FoundImages:
    """Looks for folders of frames and labels, unless videos or patterns already say what the footage is."""
    candidates = _files_except_maps(files, choices)
    needs_labels = task.learns_from_labels
    if not needs_labels and (has_videos or choices.footage):
        return FoundImages(candidates, FolderLayout(choices.frames))
    known, layout = _find_layout(path, candidates, choices, needs_labels=needs_labels, has_videos=has_videos)
    return FoundImages(candidates, layout, known, uses_labels=bool(needs_labels and layout.frames and layout.labels))


def _check_without_labels(path: Path, files: list[str], task: Task, choices: Choices) -> None:
    """Raises InputError if an option needs labels. Names a file that may hold labels in another format."""
    if choices.stills:
        raise InputError(f"--stills: {path} has no images with labels: put them into images/ and labels/")
    if choices.palette or choices.packing:
        option = f"--palette {choices.palette}" if choices.palette else "--packing"
        raise InputError(f"{option}: {path} has no frames with label images, or --task is not street")
    if task.learns_from_labels and not choices.footage and (unread := next(filter(LABEL_ARRAYS.search, files), None)):
        raise InputError(
            f"{path / unread}: labels in this format cannot be read: save them as PNG, "
            "or move them away to have labels predicted"
        )
    if task.learns_from_labels and (unread := next(filter(OTHER_LABELS.search, files), None)):
        notice(
            f"{unread} is not read. If it has labels, export them as masks or polygons with their frames: "
            "see docs/reference/inputs.md."
        )


def _image_source(path: Path, images: FoundImages, task: Task, all_params: Params, choices: Choices) -> params.Frames:
    """Returns the source of images, before its splits and classes are chosen."""
    layout, known = images.layout, images.known
    is_used_as_published = known and known.packing
    usual_threshold = _from_catalog(params.Videos, "videos", all_params).scene_threshold
    settings = {
        "path": str(path),
        "frames": _folder_of_frames(path, images.files, layout, task),
        "footage": choices.footage,
        "maps": choices.maps if choices.footage else {},
        "ignore_splits": choices.ignore_splits,
        "labels": layout.labels or None,
        "label_suffix": layout.label_suffix,
        "gif_labels": layout.gif_labels,
        "shapes": layout.shapes or None,
        "labels_cover": "some",
        "palette": choices.palette or None,
        "packing": choices.packing,
        "scene_threshold": None if is_used_as_published else usual_threshold,
    }
    if rate := choices.frames_per_second or (known.frames_per_second if known else None):
        settings["frames_per_second"] = rate
    if layout.labels and not images.uses_labels:
        notice(f"The label images in {layout.labels} are not used: only --task street learns from labels.")
    return _from_catalog(params.Frames, "camvid", all_params, **settings, **UNTRIMMED)


def _files_except_maps(files: list[str], choices: Choices) -> list[str]:
    """Returns the files among which frames and labels are looked for."""
    if choices.maps:
        return file_patterns.drop_named_maps(files, choices)
    return files if choices.frames else finding.drop_map_folders(files)


def _find_layout(
    path: Path, files: list[str], choices: Choices, *, needs_labels: bool, has_videos: bool
) -> tuple[KnownDataset | None, FolderLayout]:
    """Returns the published dataset that the folders belong to, if any, and their layout.

    Label images are preferred to outlines.
    """
    root, chosen = (
        raw_files.root(path),
        FolderLayout(_relative_folder(choices.frames, path), _relative_folder(choices.labels, path)),
    )
    known, published = known_datasets.find(files)
    if known and chosen.frames in ("", published.frames) and chosen.labels in ("", published.labels):
        notice(f"The folders are those of {known.name}. {known.note}".strip())
        return known, folder_layout.find(root, files, published, needs_labels=needs_labels, has_videos=has_videos)
    if needs_labels and chosen.labels and (outlines := shape_source.find(root, files, chosen)):
        return None, outlines
    if needs_labels and not (choices.palette or choices.packing):
        label_names.refuse_unsupported(root, [file for file in files if subfolder(file, chosen.labels or ".")])
    by_names = folder_layout.find_by_label_names(root, files, chosen) if needs_labels and not known else None
    if by_names and not _has_outlines(root, files, chosen):
        return None, by_names
    layout = folder_layout.find(root, files, chosen, needs_labels=needs_labels, has_videos=has_videos)
    if needs_labels and not layout.labels:
        return None, shape_source.find(root, files, chosen) or layout
    if known and layout.labels and folder_layout.are_nested(layout.labels, published.labels):
        return known.model_copy(update={"frames_per_second": None, "split": ""}), layout  # a part of it
    return None, layout


def _has_outlines(root: Path, files: list[str], chosen: FolderLayout) -> bool:
    with suppress_unless_encoding(InputError):  # unusable annotations do not matter beside label images
        return shape_source.find(root, files, chosen) is not None
    return False


def _folder_of_frames(path: Path, files: list[str], layout: FolderLayout, task: Task) -> str:
    """Returns `source.frames`. Raises InputError if there are no frames for this task."""
    if not layout.frames and (alone := layout.labels or first_with_name(group_by_folder(files, "."), LABELS)):
        raise InputError(
            f"{path}: {alone} has label images, but their frames were not found: "
            "put them into images/ and the labels into labels/, "
            "with a subfolder for each recording"
        )
    if not task.crops_face and (layout.frames or group_by_folder(files, ".")):
        return layout.frames or "."
    if path.is_file():
        raise InputError(f"{path} is not a video (mp4, mov, mkv, avi, webm, mts and others)")
    images = "" if task.crops_face else ", and no images in this folder, in images/ or in frames/"
    raise InputError(f"{path}: there are no videos (mp4, mov, mkv, avi, webm, mts and others){images}")


def _video_source(
    name: str, path: Path, files: list[str], task: Task, *, videos: list[str], all_params: Params, choices: Choices
) -> params.Videos:
    """Returns the source of videos. `videos`: those that may be footage."""
    root = raw_files.root(path)
    settings = (
        file_patterns.settings_for_videos(root, files, videos, choices, of_faces=task.crops_face)
        if path.is_dir()
        else {}
    )
    settings["ignore_splits"] = choices.ignore_splits
    source = _from_catalog(params.Videos, "videos", all_params, path=str(path), **settings, **UNTRIMMED)
    videos = footage_files(source, files)
    published = published_splits.splits_of_files(root, source.without_ignored_splits(files), videos)
    rows = [SequenceRow(video, split) for video, split in published.items()]
    is_chosen, few = choices.test_only, choices.few_sequences
    split = sequence_table.choose(name, rows, path, is_chosen=is_chosen, few=few, groups=choices.groups)
    used = [root / row.sequence for row in rows if row.split != "none"]
    may_sample = choices.min_videos_to_sample is not None and len(used) >= choices.min_videos_to_sample
    is_sampled = choices.for_diffusion or (may_sample and footage_sample.is_long(used))
    rate = choices.frames_per_second or frame_rates.rate_to_use(used, estimate=is_sampled)
    if missing := frame_rates.missing_rate_notice(used, choices.frames_per_second):
        notice(missing)
    return source.model_copy(update={"frames_per_second": rate, "single_pass": is_sampled, **split})


def _relative_folder(folder: str, path: Path) -> str:
    """Returns a folder relative to `path`. A shell completes it with `path` in front."""
    if not folder:
        return ""
    typed, top = Path(folder).expanduser().absolute(), path.absolute()
    if typed.is_relative_to(top) and top != Path.cwd():
        return typed.relative_to(top).as_posix()
    return Path(folder).as_posix()


def _looks_like_labels(rgb: UInt8[np.ndarray, "h w 3"]) -> bool:
    """Returns whether a frame looks like a label image.

    A label image has few colours. If it was saved as JPEG, a few still cover most of what is not black.
    """
    exact = Image.fromarray(rgb).getcolors(FEW_COLOURS)  # None if there are more
    not_black = rgb[rgb.max(axis=-1) > 40]
    coarse_colours = (not_black >> 3) @ np.array([1 << 10, 1 << 5, 1])  # one number, with 5 bits for each channel
    counts = np.sort(np.bincount(coarse_colours))
    are_few = bool(exact) or counts[-FEW_COLOURS:].sum() > FEW_COLOURS_SHARE * counts.sum()
    if not are_few:
        return False
    equals_neighbour = (rgb[:, 1:] == rgb[:, :-1]).all(axis=-1)
    return bool(equals_neighbour.mean() > 0.7)  # in grey footage, neighbours differ


def with_face(source: params.Videos | params.Frames, all_params: Params) -> params.FaceForensics:
    """Returns the same videos, cropped to the face."""
    kept = {name: getattr(source, name) for name in params.VideoFiles.model_fields}
    return _from_catalog(params.FaceForensics, "faceforensics", all_params, **kept, folders=["."], test_share=0.0)


def _from_catalog[T: params.Source](cls: type[T], name: str, all_params: Params, **changes: Any) -> T:
    """Returns the source of an entry of the catalog with these changes."""
    source = all_params.example(name).source
    assert isinstance(source, cls)
    return source.model_copy(update=changes)
