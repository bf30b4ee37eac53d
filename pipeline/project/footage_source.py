"""Finds out what a folder of footage contains: videos, images, or images with labels; and whether it has bars and fades."""

from dataclasses import dataclass
from itertools import islice
from pathlib import Path
from typing import Any, Literal, TypeVar

import numpy as np
from jaxtyping import UInt8
from PIL import Image

from pipeline import params
from pipeline.clips import raw_files, trimming
from pipeline.clips.sources import Item, items_of, open_item
from pipeline.clips.sources.videos import rate_to_use, video_files
from pipeline.errors import BadFootage, InputError
from pipeline.frame_lists import format_frames
from pipeline.io.images.files import by_folder
from pipeline.io.video.files import say_left_out
from pipeline.params.file import Params
from pipeline.progress import notice, track
from pipeline.project import folder_layout
from pipeline.project.folder_layout import LABELS, Layout, named
from pipeline.project.label_source import with_labels

T = TypeVar("T", bound=params.Source)
Task = Literal["face", "person", "street", "edges"]

FEW_COLOURS, FLAT = 32, 0.85
"""See `_is_flat`."""

FINDING = "finding bars and fades"
FEW_SEQUENCES = 3
"""With more, one progress bar counts the sequences, in place of one for the frames of each."""


@dataclass(frozen=True)
class Choices:
    """The options --frames, --labels and --palette. What is empty is found out from the files."""

    frames: str = ""
    labels: str = ""
    palette: str = ""


def find(
    name: str, path: Path, files: list[str], task: Task, all_params: Params, choices: Choices | None = None
) -> tuple[params.Videos | params.Frames, dict[str, str]]:
    """Returns where the frames are, and their labels, if there are any. Other settings are as in the catalog.

    Also returns what is wrong with each damaged sequence. Raises InputError if all are damaged.
    """
    source = _files_of(name, path, files, task, all_params, choices or Choices())
    items = items_of(source.model_copy(update={"scene_threshold": None}), files)
    trims, damaged = [], {}
    for item in track(items, FINDING if len(items) > FEW_SEQUENCES else "", len(items)):
        try:
            trims.append(_trim_of(item, raw_files.root(path), FINDING if len(items) <= FEW_SEQUENCES else ""))
        except BadFootage as error:
            damaged[item.name] = str(error)
    if damaged and not trims:
        raise InputError("\n".join(damaged.values()))
    has_fades = any(trim.kept.any() for trim in trims) and not all(trim.kept.all() for trim in trims)
    return source.model_copy(update={"cut_bars": any(trim.picture != trim.whole for trim in trims), "skip_fades": has_fades}), damaged


def _trim_of(item: Item, root: Path, bar: str) -> trimming.Trim:
    """Also prints notices about bars that stay, and about pictures that look like labels."""
    footage = open_item(item, root)
    trim = trimming.find(track(footage.pictures(), bar, footage.num_frames))
    if trim.other_bars:
        frames = format_frames(trim.other_bars, most=10)
        notice(f"{item.name}: black bars stay in frames {frames}, because others have none: save these shots as a file of their own")
    if _is_flat(next(trimming.cropped(islice(footage.pictures(), int(trim.kept.argmax()), None), trim.picture))):
        notice(
            f"{item.name} has a few flat colours, as label images do, but is taken for footage. "
            "If these are labels, put them into labels/ and their frames into images/, and use --task street."
        )
    return trim


def _files_of(name: str, path: Path, files: list[str], task: Task, all_params: Params, choices: Choices) -> params.Videos | params.Frames:
    videos = [] if choices.frames else video_files(files, raw_files.root(path))
    layout = Layout()
    if task == "street" or not videos:
        chosen = Layout(_inside(choices.frames, path), _inside(choices.labels, path))
        layout = folder_layout.find(raw_files.root(path), files, chosen, needs_labels=task == "street", has_videos=bool(videos))
    folder, labels = layout.frames, layout.labels
    has_labels = task == "street" and folder and labels
    if choices.palette and not has_labels:
        raise InputError(f"--palette {choices.palette}: {path} has no frames with label images, or --task is not street")
    if task == "street" and not has_labels and (shapes := [file for file in files if file.lower().endswith((".json", ".xml"))]):
        notice(f"{shapes[0]} is not read. If it has labels, export them as images: see docs/guide/own-data.md.")
    if videos and not has_labels:
        if task == "street" and labels:
            notice(f"The labels in {labels} are not used, because their frames are missing: put these into images/.")
        rate = rate_to_use([raw_files.root(path) / file for file in videos])
        better = {"accurate_colours": True, "ignore_flashes": True}  # a project may have an older catalog of its own
        return _from_catalog(params.Videos, "videos", all_params, path=str(path), frames_per_second=rate, **better)
    if not folder and (alone := labels or named(by_folder(files, "."), LABELS)):
        raise InputError(
            f"{path}: {alone} has label images, but their frames were not found: put them into images/ and the labels into labels/, "
            "with a subfolder for each recording"
        )
    folder = folder or ("." if by_folder(files, ".") else "")
    if task == "face" or not folder:
        if path.is_file():
            raise InputError(f"{path} is not a video (mp4, mov, mkv, avi, webm, mts and others)")
        images = "" if task == "face" else ", and no images in this folder, in images/ or in frames/"
        raise InputError(f"{path}: there are no videos (mp4, mov, mkv, avi, webm, mts and others){images}")
    threshold = _from_catalog(params.Videos, "videos", all_params).scene_threshold
    without = {"frames": folder, "labels": None, "labels_cover": "some", "palette": None, "use_numbers": True}
    source = _from_catalog(params.Frames, "camvid", all_params, path=str(path), **without, scene_threshold=threshold, ignore_flashes=True)
    if not has_labels:
        if labels:
            notice(f"The label images in {labels} are not used: only --task street learns from labels.")
        return source
    say_left_out(path, videos, "the frames with labels are used")  # beside them, a video is mostly a preview
    return with_labels(name, source, files, labels, choices.palette)


def _inside(folder: str, path: Path) -> str:
    """Returns a folder relative to `path`. A shell completes it with `path` in front."""
    typed, top = Path(folder).expanduser().absolute(), path.absolute()
    return (typed.relative_to(top) if typed.is_relative_to(top) and top != Path.cwd() else Path(folder)).as_posix() if folder else ""


def _is_flat(rgb: UInt8[np.ndarray, "h w 3"]) -> bool:
    """A label image has few colours. If it was saved as JPEG, a few still cover most of what is not black."""
    exact = Image.fromarray(rgb).getcolors(FEW_COLOURS)
    counts = np.sort(np.bincount((rgb[rgb.max(axis=-1) > 40] >> 3) @ np.array([1 << 10, 1 << 5, 1])))
    are_few = bool(exact) or counts[-FEW_COLOURS:].sum() > FLAT * counts.sum()
    return bool(are_few and (rgb[:, 1:] == rgb[:, :-1]).all(axis=-1).mean() > 0.7)  # in grey footage, neighbours differ


def with_face(source: params.Videos | params.Frames, all_params: Params) -> params.FaceForensics:
    """Returns the same videos, cropped to the face."""
    kept = {name: getattr(source, name) for name in params.VideoFiles.model_fields}
    return _from_catalog(params.FaceForensics, "faceforensics", all_params, **kept, folders=["."], test_share=0.0)


def _from_catalog(cls: type[T], name: str, all_params: Params, **changes: Any) -> T:
    """Returns the source of an entry of the catalog with these changes."""
    source = all_params.example(name).source
    assert isinstance(source, cls)
    return source.model_copy(update=changes)
