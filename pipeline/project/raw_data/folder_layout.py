"""Finds out which folders of a dataset have its frames, and which its label images.

Label images are known by their pixels: they consist of flat areas.
Their frames are in the nearest folder with the same names or numbers.
"""

import re
import shlex
from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cache
from math import ceil
from os.path import commonpath
from pathlib import Path, PurePosixPath

import numpy as np

from pipeline.errors import InputError
from pipeline.io.annotations.label_files import MODES, MOST_OBJECTS, sample_files
from pipeline.io.images import read_exact
from pipeline.io.images.files import GIF, IMAGES, group_by_folder, subfolder
from pipeline.preprocessing.clips.published_splits.names import WORD
from pipeline.preprocessing.clips.sources import masks, pairing
from pipeline.preprocessing.clips.sources.frames import find_masks, images_by_name
from pipeline.project.raw_data import label_names
from pipeline.runtime.progress import track

FRAMES = ("images", "frames", "jpegimages")
LABELS = ("labels", "segmentationclasspng", "segmentationclass", "masks")
"""Usual names of the folders, in small letters. They decide if there is a choice."""

FLAT = 0.8
"""In a label image, more than this share of the pixels equal both their right and their lower neighbour."""

MOST_SEARCHES = 20
"""The number of label folders for which all other folders are compared.
The rest is expected to lie as one of these does."""

MANY_FOLDERS = 50
"""More folders than this in one place are sequences, not kinds of images."""

FolderPath = tuple[str, ...]
"""The path of a folder."""
Folders = dict[FolderPath, list[str]]
"""Folder -> its images."""


@dataclass(frozen=True, order=True)
class FolderLayout:
    """The settings `source.frames` and `source.labels`. An empty name stands for one that is missing."""

    frames: str = ""
    labels: str = ""
    shapes: str = ""
    """`source.shapes`, if the labels are outlines."""
    label_suffix: str = ""
    gif_labels: bool = False


def find(root: Path, files: list[str], chosen: FolderLayout, *, needs_labels: bool, has_videos: bool) -> FolderLayout:
    """Returns the folders of the frames and of their label images.

    `chosen` has those that the user has named. Raises InputError if there are several possibilities, or if labels would
    become footage.
    """
    folders = _group(file for file in files if file.lower().endswith(IMAGES))
    for option, name in (("--frames", chosen.frames), ("--labels", chosen.labels)):
        if name and not any(_lies_in_folder(folder, name) for folder in folders):
            raise InputError(f"{option} {name}: there are no images in {root / name}; name a folder in {root}")
    labels = _label_folders(root, folders, chosen)
    footage = {folder: images for folder, images in folders.items() if folder not in labels}

    layout = FolderLayout(chosen.frames, chosen.labels)
    if not (chosen.frames and chosen.labels):
        usual = _layout_by_usual_names(files)
        layout = FolderLayout(chosen.frames or usual.frames, chosen.labels or usual.labels)
        if not _is_paired(root, files, layout):
            layout = _choose_layout(root, _find_layouts(labels, footage), chosen, needs_labels=needs_labels) or layout
    if labels and has_videos and not layout.frames:
        return FolderLayout("", layout.labels or PurePosixPath(*next(iter(labels))).as_posix())
    if footage and labels and not layout.frames and not layout.labels:
        raise InputError(
            f"{root.joinpath(*next(iter(labels)))} has label images, but no frames have their names or numbers: "
            "name each like its frame, "
            "or name the folder of the footage with --frames"
        )
    return layout


def find_by_label_names(root: Path, files: list[str], chosen: FolderLayout) -> FolderLayout | None:
    """Returns the layout if all label images share a suffix or are GIF files, and otherwise None."""
    searched = chosen.labels or _layout_by_usual_names(files).labels or "."
    suffix, marked = _labels_with_suffix(root, files, searched)
    if len(marked) < 2:
        return None
    footage = _group(file for file in sorted({*files} - {*marked}) if file.lower().endswith(IMAGES))
    others = _label_folders(root, footage, FolderLayout(chosen.frames))
    if any(_lies_in_folder(folder, searched) for folder in others):
        return None
    renamed = (PurePosixPath(file).with_stem(pairing.stem(file).removesuffix(suffix)) for file in marked)
    labels = _group(map(str, renamed))
    layout: FolderLayout | None = chosen
    num_beside = sum(min(len(footage.get(folder, [])), len(own)) for folder, own in labels.items())
    if 2 * num_beside > len(marked):
        shared = chosen.frames or chosen.labels or commonpath(["/".join(folder) for folder in labels]) or "."
        layout = FolderLayout(shared, shared)
    elif not (chosen.frames and chosen.labels):
        frames = {folder: images for folder, images in footage.items() if folder not in others}
        layout = _choose_layout(root, _find_layouts(labels, frames), chosen, needs_labels=True)
    has_gifs = any(file.lower().endswith(GIF) for file in marked)
    return replace(layout, label_suffix=suffix, gif_labels=has_gifs) if layout else None


def _labels_with_suffix(root: Path, files: list[str], folder: str) -> tuple[str, list[str]]:
    """Returns the shared suffix of the labels, and its files. Several suffixes mean per-class masks, and give none."""
    groups = sorted(label_names.group_by_suffix(files).items(), key=lambda group: -len(group[1]))
    candidates = []
    for suffix, group in groups[:MOST_SEARCHES]:
        inside = [file for file in group if subfolder(file, folder)]
        sample = sample_files([root / file for file in inside])
        if 2 * sum(map(is_flat, sample)) > len(sample):
            candidates.append((suffix, inside))
    return candidates[0] if len(candidates) == 1 else ("", [])


def _group(files: Iterable[str]) -> Folders:
    folders: Folders = {}
    for file in files:
        folders.setdefault(tuple(file.split("/")[:-1]), []).append(file)
    return folders


def _label_folders(root: Path, folders: Folders, chosen: FolderLayout) -> Folders:
    """Returns the folders of label images.

    Checks a sample of similar folders, and all of them only if the sample is mixed.
    """
    paths = {folder[:depth] for folder in folders for depth in range(1, len(folder) + 1)}
    num_children = Counter(path[:-1] for path in paths)
    groups: dict[tuple[object, ...], list[FolderPath]] = {}
    for folder, images in folders.items():
        pattern = ["*" if num_children[folder[:depth]] > MANY_FOLDERS else name for depth, name in enumerate(folder)]
        groups.setdefault(
            (*pattern, PurePosixPath(images[0]).suffix, _lies_in_folder(folder, chosen.labels)), []
        ).append(folder)
    has_labels = cache(lambda folder: _has_labels(root, folder, folders[folder], chosen))
    label_folders: list[FolderPath] = []
    title = "looking for labels" if len(folders) > MOST_SEARCHES else ""
    for group in track(groups.values(), title, len(groups)):
        sample = (*group[:4], *group[:: ceil(len(group) / 8)], group[-1])
        answers = {has_labels(folder) for folder in sample}
        if any(answers):
            label_folders += group if all(answers) else filter(has_labels, group)
    return {folder: folders[folder] for folder in sorted(label_folders)}


def _has_labels(root: Path, folder: FolderPath, images: list[str], chosen: FolderLayout) -> bool:
    """Returns whether the images of a folder are label images.

    Raises InputError if a folder has frames and label images, such as rgb_0001.png and seg_0001.png.
    """
    if _lies_in_folder(folder, chosen.labels) or _lies_in_folder(folder, chosen.frames):
        return _lies_in_folder(folder, chosen.labels)
    kinds: dict[str, list[str]] = {}  # by the name without its digits
    for image in images:
        kinds.setdefault(re.sub(r"\d+", "", PurePosixPath(image).name), []).append(image)
    has_few_large_kinds = 1 < len(kinds) <= 4 and all(len(files) > 4 for files in kinds.values())
    groups = [*kinds.values()] if has_few_large_kinds else [images]
    are_flat = {group[0]: all(is_flat(root / group[n]) for n in (len(group) // 2, 0, -1)) for group in groups}
    if len({*are_flat.values()}) > 1:
        frame, *_, label = sorted(are_flat, key=lambda image: are_flat[image])
        raise InputError(
            f"{root / label} is a label image among frames such as {frame}: give each kind a folder, or use --frames"
        )
    return all(are_flat.values())


def is_flat(path: Path) -> bool:
    """Returns whether an image consists of flat areas in few colours, as a label image does."""
    with suppress(InputError):  # JPEG has no exact labels
        image = read_exact(path, (*MODES, "RGBA"), "")
        pixels = np.atleast_3d(np.asarray(image))
        as_neighbours = (pixels[:-1, :-1] == pixels[:-1, 1:]) & (pixels[:-1, :-1] == pixels[1:, :-1])
        return bool(as_neighbours.all(axis=-1).mean() > FLAT and image.convert("RGB").getcolors(MOST_OBJECTS))
    return False


def _layout_by_usual_names(files: list[str]) -> FolderLayout:
    """Returns the folders with usual names. They may be inside the folder that an archive unpacks to."""
    images = [file for file in files if file.lower().endswith(IMAGES)]
    tasks = {PurePosixPath(file).parent.as_posix() for file in images if masks.match_label_studio_name(file)}
    parents = {
        *map(PurePosixPath, {file.rpartition("/")[0] for file in images if not masks.match_label_studio_name(file)})
    }
    top = PurePosixPath(commonpath(parents) if parents else "")
    folders = {parent.parts[0] for parent in parents if parent.parts}
    inside = {(top / parent.relative_to(top).parts[0]).as_posix() for parent in parents if parent != top}
    if not first_with_name(folders, FRAMES + LABELS) and (tasks or first_with_name(inside, LABELS)):
        folders = inside
    frames, labels = first_with_name(folders, FRAMES), first_with_name(folders, LABELS)
    if tasks:  # the masks of Label Studio are known by their own names
        return FolderLayout(frames or (top.as_posix() if parents else ""), commonpath(tasks) or ".")
    return FolderLayout(frames, labels)


def first_with_name(folders: Collection[str], names: Sequence[str]) -> str:
    """Returns the folder with the first of these names, or an empty string."""
    return next(
        (folder for name in names for folder in sorted(folders) if PurePosixPath(folder).name.lower() == name), ""
    )


def _is_paired(root: Path, files: list[str], layout: FolderLayout) -> bool:
    """Returns whether the label images have the names of frames, or are masks of single classes of frames."""
    if not (layout.frames and layout.labels):
        return False
    if have_same_names(files, layout.frames, layout.labels):
        return True
    labels = images_by_name(files, layout.labels)
    if any(map(masks.match_label_studio_name, labels.values())):
        return True
    with suppress(InputError):
        find_masks(root, files, layout.frames, layout.labels)
        return all(map(masks.has_one_class, sample_files([root / file for file in labels.values()])))
    return False


def have_same_names(files: list[str], frames: str, labels: str) -> bool:
    """Returns whether any label image has the subfolder and the name of a frame."""
    frame_files, label_files = group_by_folder(files, frames), group_by_folder(files, labels)
    return any(
        pairing.partners(frame_files.get(folder, []), own, use_numbers=False) for folder, own in label_files.items()
    )


def _find_layouts(labels: Folders, footage: Folders) -> list[FolderLayout]:
    """Returns all ways in which label folders have frames."""
    layouts: dict[FolderLayout, set[FolderPath]] = {}  # -> its folders of frames that have labels
    todo = dict(labels)
    for _ in range(min(MOST_SEARCHES, len(todo))):
        if not todo:
            break
        folder = next(iter(todo))
        for frames in _nearest_frame_folders(folder, todo.pop(folder), footage):
            layout, pairs = _generalise_pair(frames, folder, labels, footage)
            layouts[layout] = {*pairs.values()}
            todo = {other: images for other, images in todo.items() if other not in pairs}
    # The labels of one folder of frames may be in train/ and val/.
    for frames_folder in {layout.frames for layout in layouts}:
        same = {layout: paired for layout, paired in layouts.items() if layout.frames == frames_folder}
        paths = [PurePosixPath(layout.labels).parts for layout in same]
        have_same_depth = len({*map(len, paths)}) == 1
        share_no_frames = sum(map(len, same.values())) == len(set().union(*same.values()))
        if have_same_depth and share_no_frames:
            layouts = {layout: paired for layout, paired in layouts.items() if layout not in same}
            layouts[FolderLayout(frames_folder, PurePosixPath(*common_pattern(paths)).as_posix())] = set()
    return sorted(layouts)


def _join_splits(layouts: Collection[FolderLayout]) -> list[FolderLayout]:
    """Joins layouts that differ only in their split.

    train with trainannot, and val with valannot, give * with *annot.
    """
    groups: dict[FolderLayout, list[FolderLayout]] = {}
    for layout in layouts:
        groups.setdefault(FolderLayout(WORD.sub("*", layout.frames), WORD.sub("*", layout.labels)), []).append(layout)
    return sorted(joined if len(group) > 1 else group[0] for joined, group in groups.items())


def _nearest_frame_folders(folder: FolderPath, labels: list[str], footage: Folders) -> list[FolderPath]:
    """Returns the folders that may have the frames of these labels.

    Their paths are most alike, and their files agree best.
    """
    likeness = {other: (sum(_common_ends(folder, other)), _same_split(folder, other)) for other in footage}
    most = max(likeness.values(), default=None)
    counts = {other: len(pairing.partners(footage[other], labels)) for other in footage if likeness[other] == most}
    overlaps = {other: count / len(footage[other]) for other, count in counts.items() if 2 * count > len(labels)}
    return [other for other, share in overlaps.items() if share > 0.9 * max(overlaps.values())]


def _same_split(labels: FolderPath, frames: FolderPath) -> tuple[bool, bool]:
    """Returns whether both paths name the same split, and whether both or neither name test.

    Frames of val may be among those of train.
    """
    label_splits, frame_splits = (
        {word.lastgroup for word in WORD.finditer("/".join(path))} for path in (labels, frames)
    )
    return label_splits == frame_splits, ("test" in label_splits) == ("test" in frame_splits)


def _common_ends(a: FolderPath, b: FolderPath) -> tuple[int, int]:
    """Returns how many folders at the start of two paths are equal, and how many of the others at their end."""
    start = _common_start(a, b)
    return start, _common_start(a[start:][::-1], b[start:][::-1])


def _common_start(a: FolderPath, b: FolderPath) -> int:
    shorter = min(len(a), len(b))
    return next((n for n in range(shorter) if a[n] != b[n]), shorter)


def _generalise_pair(
    frames: FolderPath, folder: FolderPath, labels: Folders, footage: Folders
) -> tuple[FolderLayout, dict[FolderPath, FolderPath]]:
    """Returns the layout of all folders that lie like this pair, and their pairs: labels -> frames.

    data/a/origin with data/a/mask, and data/b/origin with data/b/mask, give data/*/origin with data/*/mask.
    """
    start, end = _common_ends(frames, folder)
    frames_middle, labels_middle = frames[start : len(frames) - end], folder[start : len(folder) - end]
    alike = [
        other for other in footage if len(other) >= start and other[start : start + len(frames_middle)] == frames_middle
    ]
    partners = {(*other[:start], *labels_middle, *other[start + len(frames_middle) :]): other for other in alike}
    top = common_pattern([other[:start] for other in alike])
    layout = FolderLayout(
        PurePosixPath(*top, *frames_middle).as_posix(), PurePosixPath(*top, *labels_middle).as_posix()
    )
    return layout, {other: partner for other, partner in partners.items() if other in labels}


def common_pattern(paths: list[FolderPath]) -> FolderPath:
    """Returns one pattern for paths of the same depth, with * where they differ."""
    return tuple(names[0] if len({*names}) == 1 else "*" for names in zip(*paths, strict=True))


def _choose_layout(
    root: Path, layouts: list[FolderLayout], chosen: FolderLayout, *, needs_labels: bool
) -> FolderLayout | None:
    """Returns the layout that agrees with the choice of the user, or None.

    Raises InputError if several do, and no usual name decides.
    """
    layouts = [layout for layout in layouts if not chosen.frames or are_nested(layout.frames, chosen.frames)]
    layouts = [layout for layout in layouts if not chosen.labels or are_nested(layout.labels, chosen.labels)]
    layouts = [layout for layout in layouts if first_with_name([layout.frames], (*FRAMES, "rgb"))] or layouts
    layouts = [layout for layout in layouts if first_with_name([layout.labels], LABELS)] or layouts
    layouts = _join_splits(layouts)
    if not needs_labels:
        layouts = [*{layout.frames: layout for layout in layouts}.values()]
    if len(layouts) > 1:
        choices = "; ".join(
            shlex.join(["--frames", layout.frames, "--labels", layout.labels]) for layout in layouts[:8]
        )
        raise InputError(f"{root}: several folders can be the frames and their labels: add one of these: {choices}")
    return next(iter(layouts), None)


def are_nested(a: str, b: str) -> bool:
    """Returns whether one of two folders is the other, or lies in it."""
    return subfolder(a, b) is not None or subfolder(b, a) is not None


def _lies_in_folder(folder: FolderPath, name: str) -> bool:
    return bool(name) and subfolder("/".join(folder), name) is not None
