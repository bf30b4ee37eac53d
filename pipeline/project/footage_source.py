"""Finds out what a folder of footage contains: videos, images, or images with labels."""

import shlex
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Literal, TypeVar

import numpy as np

from pipeline import params
from pipeline.clips import raw_files
from pipeline.clips.sources.frames import by_folder
from pipeline.clips.sources.videos import rate_to_use, video_files
from pipeline.errors import InputError
from pipeline.io import palettes
from pipeline.io.annotations.label_files import LabelImages, some
from pipeline.io.palettes import VOID
from pipeline.io.video.files import say_left_out
from pipeline.params.file import Params

T = TypeVar("T", bound=params.Source)
Task = Literal["face", "person", "street", "edges"]

FRAMES, LABELS = ("images", "frames"), "labels"
"""Names of the folders of a street with labels. The first one has one of two names."""

PALETTES = ("camvid", "cityscapes_train", "cityscapes")
"""The first one that has all ids of the label images is used."""


def find(name: str, path: Path, files: list[str], task: Task, all_params: Params) -> params.Videos | params.Frames:
    """Returns where the frames are, and their labels, if there are any. Other settings are as in the catalog."""
    has_labels = task == "street" and by_folder(files, LABELS) and any(by_folder(files, folder) for folder in FRAMES)
    videos = video_files(files, raw_files.root(path))
    if videos and not has_labels:
        rate = rate_to_use([raw_files.root(path) / file for file in videos])
        return _from_catalog(params.Videos, "videos", all_params, path=str(path), frames_per_second=rate)
    folder = next((name for name in (*FRAMES, ".") if by_folder(files, name)), "")
    if task == "face" or not folder:
        if path.is_file():
            raise InputError(f"{path} is not a video (mp4, mov, mkv, avi, webm, mts and others)")
        images = "" if task == "face" else ", and no images in this folder, in images/ or in frames/"
        raise InputError(f"{path}: there are no videos (mp4, mov, mkv, avi, webm, mts and others){images}")
    threshold = _from_catalog(params.Videos, "videos", all_params).scene_threshold
    if not has_labels:
        without = {"frames": folder, "labels": None, "labels_cover": "some", "palette": None}
        return _from_catalog(params.Frames, "camvid", all_params, path=str(path), **without, scene_threshold=threshold)
    say_left_out(path, videos, "the frames with labels are used")  # beside them, a video is mostly a preview
    frames, labels = by_folder(files, folder), by_folder(files, LABELS)
    whole = all(len(labels.get(folder, [])) == len(images) for folder, images in frames.items())
    command = f"vid2vid new {shlex.quote(str(path))} --like camvid --name {name}"
    own = path / "palette.yaml"  # `vid2vid label` writes one
    known = [str(own)] if own.is_file() else PALETTES
    palette, have_labels = _palette([path / file for group in labels.values() for file in group], known, command)
    cover = "all" if whole and have_labels else "some"
    changes = {"path": str(path), "frames": folder, "labels": LABELS, "labels_cover": cover, "palette": palette}
    return _from_catalog(params.Frames, "camvid", all_params, **changes, scene_threshold=threshold)


def with_face(source: params.Videos | params.Frames, all_params: Params) -> params.FaceForensics:
    """Returns the same videos, cropped to the face."""
    kept = {name: getattr(source, name) for name in params.VideoFiles.model_fields}
    return _from_catalog(params.FaceForensics, "faceforensics", all_params, **kept, folders=["."], test_share=0.0)


def _from_catalog(cls: type[T], name: str, all_params: Params, **changes: Any) -> T:
    """Returns the source of an entry of the catalog with these changes."""
    source = all_params.example(name).source
    assert isinstance(source, cls)
    return source.model_copy(update=changes)


def _palette(labels: list[Path], known: Sequence[str], other_command: str) -> tuple[str, bool]:
    """Returns the one of the `known` palettes that has all classes in some of the label images, and whether most of these have labels.

    `other_command` accepts any palette.
    """
    images = {name: LabelImages(some(labels), palettes.load(name)) for name in known}
    problems = []
    # All palettes have small ids, so first try those that have the colours of the images.
    for name, one in sorted(images.items(), key=lambda item: len(item[1].unknown_colours)):
        try:
            found = [one.read(path) for path in one.files]
        except InputError as problem:
            problems.append(problem)
            continue
        classes = {id_ for label in found for id_ in np.unique(label).tolist()} - {VOID}
        if len(classes) < 2:
            raise InputError(
                f"{labels[0].parent}: too few classes to choose a palette: the label images have {len(classes)} (255 means no label); "
                f"add the data set with `{other_command}`, and set source.palette"
            )
        blank = [label for label in found if label.min() == VOID]
        return name, len(blank) < len(found) / 2
    if len({str(problem) for problem in problems}) == 1:  # it has nothing to do with the palette
        raise problems[0]
    raise InputError(f"{problems[0]}; no built-in palette fits: add the data set with `{other_command}`, and set source.palette")
