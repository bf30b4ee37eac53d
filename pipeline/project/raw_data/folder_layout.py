"""Finds out which folders of a data set have its frames, and which its label images.

Label images are known by their pixels: they consist of flat areas.
Their frames are in the nearest folder with the same names or numbers.
"""

import re
import shlex
from collections import Counter
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from math import ceil
from os.path import commonpath
from pathlib import Path, PurePosixPath

import numpy as np

from pipeline.clips.published_splits.names import WORD
from pipeline.clips.sources import masks, pairing
from pipeline.clips.sources.frames import by_name, masks_in
from pipeline.errors import InputError
from pipeline.io.annotations.label_files import MODES, MOST_OBJECTS, some
from pipeline.io.images import read_exact
from pipeline.io.images.files import IMAGES, by_folder, subfolder
from pipeline.progress import track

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

Parts = tuple[str, ...]
"""The path of a folder."""
Folders = dict[Parts, list[str]]
"""Folder -> its images."""


@dataclass(frozen=True, order=True)
class FolderLayout:
    """The settings `source.frames` and `source.labels`. An empty name stands for one that is missing."""

    frames: str = ""
    labels: str = ""
    shapes: str = ""
    """`source.shapes`, if the labels are outlines."""


def find(root: Path, files: list[str], chosen: FolderLayout, *, needs_labels: bool, has_videos: bool) -> FolderLayout:
    """`chosen`: what the user has named.

    Raises InputError if there are several possibilities, or if labels would become footage.
    """
    folders: Folders = {}
    for file in (file for file in files if file.lower().endswith(IMAGES)):
        folders.setdefault(tuple(file.split("/")[:-1]), []).append(file)
    for option, name in (("--frames", chosen.frames), ("--labels", chosen.labels)):
        if name and not any(_is_in(folder, name) for folder in folders):
            raise InputError(f"{option} {name}: there are no images in {root / name}; name a folder in {root}")
    labels = _label_folders(root, folders, chosen)
    footage = {folder: images for folder, images in folders.items() if folder not in labels}

    named = chosen if chosen.frames and chosen.labels else _by_names(files)
    layout = FolderLayout(chosen.frames or named.frames, chosen.labels or named.labels)
    if not (chosen.frames and chosen.labels) and not _is_paired(root, files, layout):
        layout = _the_only(root, _layouts(labels, footage), chosen, needs_labels=needs_labels) or layout
    if labels and has_videos and not layout.frames:
        return FolderLayout("", layout.labels or PurePosixPath(*next(iter(labels))).as_posix())
    if footage and labels and not layout.frames and not layout.labels:
        raise InputError(
            f"{root.joinpath(*next(iter(labels)))} has label images, but no frames have their names or numbers: "
            "name each like its frame, "
            "or name the folder of the footage with --frames"
        )
    return layout


def _label_folders(root: Path, folders: Folders, chosen: FolderLayout) -> Folders:
    """Returns the folders of label images.

    Checks a sample of similar folders, and all of them only if the sample is mixed.
    """
    paths = {folder[:depth] for folder in folders for depth in range(1, len(folder) + 1)}
    num_children = Counter(path[:-1] for path in paths)
    groups: dict[tuple[object, ...], list[Parts]] = {}
    for folder, images in folders.items():
        pattern = ["*" if num_children[folder[:depth]] > MANY_FOLDERS else part for depth, part in enumerate(folder)]
        groups.setdefault((*pattern, PurePosixPath(images[0]).suffix, _is_in(folder, chosen.labels)), []).append(folder)
    has_labels = cache(lambda folder: _has_labels(root, folder, folders[folder], chosen))
    found: list[Parts] = []
    for group in track(groups.values(), "looking for labels" * (len(folders) > MOST_SEARCHES), len(groups)):
        answers = {has_labels(folder) for folder in (*group[:4], *group[:: ceil(len(group) / 8)], group[-1])}
        if any(answers):
            found += group if all(answers) else filter(has_labels, group)
    return {folder: folders[folder] for folder in sorted(found)}


def _has_labels(root: Path, folder: Parts, images: list[str], chosen: FolderLayout) -> bool:
    """Raises InputError if a folder has frames and label images, such as rgb_0001.png and seg_0001.png."""
    if _is_in(folder, chosen.labels) or _is_in(folder, chosen.frames):
        return _is_in(folder, chosen.labels)
    kinds: dict[str, list[str]] = {}
    for image in images:
        kinds.setdefault(re.sub(r"\d+", "", PurePosixPath(image).name), []).append(image)
    groups = [*kinds.values()] if 1 < len(kinds) <= 4 < min(map(len, kinds.values())) else [images]
    are_flat = {group[0]: all(_is_flat(root / group[n]) for n in (len(group) // 2, 0, -1)) for group in groups}
    if len({*are_flat.values()}) > 1:
        frame, label = sorted(are_flat, key=are_flat.__getitem__)[:: len(are_flat) - 1]
        raise InputError(
            f"{root / label} is a label image among frames such as {frame}: give each kind a folder, or use --frames"
        )
    return all(are_flat.values())


def _is_flat(path: Path) -> bool:
    with suppress(InputError):  # JPEG has no exact labels
        image = read_exact(path, (*MODES, "RGBA"), "")
        pixels = np.atleast_3d(np.asarray(image))
        as_neighbours = (pixels[:-1, :-1] == pixels[:-1, 1:]) & (pixels[:-1, :-1] == pixels[1:, :-1])
        return bool(as_neighbours.all(axis=-1).mean() > FLAT and image.convert("RGB").getcolors(MOST_OBJECTS))
    return False


def _by_names(files: list[str]) -> FolderLayout:
    """Returns the folders with usual names. They may be inside the folder that an archive unpacks to."""
    images = [file for file in files if file.lower().endswith(IMAGES)]
    tasks = {PurePosixPath(file).parent.as_posix() for file in images if masks.of_label_studio(file)}
    parents = {*map(PurePosixPath, {file.rpartition("/")[0] for file in images if not masks.of_label_studio(file)})}
    top = PurePosixPath(commonpath(parents) if parents else "")
    folders = {parent.parts[0] for parent in parents if parent.parts}
    inside = {(top / parent.relative_to(top).parts[0]).as_posix() for parent in parents if parent != top}
    if not named(folders, FRAMES + LABELS) and (tasks or named(inside, LABELS)):
        folders = inside
    frames, labels = named(folders, FRAMES), named(folders, LABELS)
    if tasks:  # the masks of Label Studio are known by their own names
        return FolderLayout(frames or (top.as_posix() if parents else ""), commonpath(tasks) or ".")
    return FolderLayout(frames, labels)


def named(folders: Collection[str], names: Sequence[str]) -> str:
    """Returns the folder with the first of these names, or an empty string."""
    return next(
        (folder for name in names for folder in sorted(folders) if PurePosixPath(folder).name.lower() == name), ""
    )


def _is_paired(root: Path, files: list[str], layout: FolderLayout) -> bool:
    """Returns whether the label images have the names of frames, or are masks of single classes that belong
    to frames.
    """
    if not (layout.frames and layout.labels):
        return False
    if have_same_names(files, layout.frames, layout.labels):
        return True
    labels = by_name(files, layout.labels)
    if any(map(masks.of_label_studio, labels.values())):
        return True
    with suppress(InputError):
        masks_in(root, files, layout.frames, layout.labels)
        return all(map(masks.has_one_class, some([root / file for file in labels.values()])))
    return False


def have_same_names(files: list[str], frames: str, labels: str) -> bool:
    """Returns whether any label image has the subfolder and the name of a frame."""
    of_frames, of_labels = by_folder(files, frames), by_folder(files, labels)
    return any(pairing.partners(of_frames.get(folder, []), own, use_numbers=False) for folder, own in of_labels.items())


def _layouts(labels: Folders, footage: Folders) -> list[FolderLayout]:
    """Returns all ways in which label folders have frames."""
    found: dict[FolderLayout, set[Parts]] = {}  # -> its folders of frames that have labels
    todo = dict(labels)
    for _ in range(min(MOST_SEARCHES, len(todo))):
        if todo:
            folder = next(iter(todo))
            for frames in _nearest(folder, todo.pop(folder), footage):
                layout, pairs = _generalised(frames, folder, labels, footage)
                found[layout] = {*pairs.values()}
                todo = {other: images for other, images in todo.items() if other not in pairs}
    # The labels of one folder of frames may be in train/ and val/.
    for frames_folder in {layout.frames for layout in found}:
        same = {layout: paired for layout, paired in found.items() if layout.frames == frames_folder}
        paths = [PurePosixPath(layout.labels).parts for layout in same]
        if len({*map(len, paths)}) == 1 and sum(map(len, same.values())) == len(set().union(*same.values())):
            found = {layout: paired for layout, paired in found.items() if layout not in same}
            found[FolderLayout(frames_folder, PurePosixPath(*with_stars(paths)).as_posix())] = set()
    return sorted(found)


def _all_splits(layouts: Collection[FolderLayout]) -> list[FolderLayout]:
    """Joins those that differ only in their split: train with trainannot, and val with valannot, give * with *annot."""
    groups: dict[FolderLayout, list[FolderLayout]] = {}
    for one in layouts:
        groups.setdefault(FolderLayout(WORD.sub("*", one.frames), WORD.sub("*", one.labels)), []).append(one)
    return sorted(joined if len(group) > 1 else group[0] for joined, group in groups.items())


def _nearest(folder: Parts, labels: list[str], footage: Folders) -> list[Parts]:
    """Returns the folders that may have the frames of these labels: their paths are most alike, and their files agree
    best.
    """
    likeness = {other: (sum(_shared(folder, other)), _same_split(folder, other)) for other in footage}
    most = max(likeness.values(), default=None)
    counts = {other: len(pairing.partners(footage[other], labels)) for other in footage if likeness[other] == most}
    overlaps = {other: count / len(footage[other]) for other, count in counts.items() if 2 * count > len(labels)}
    return [other for other, share in overlaps.items() if share > 0.9 * max(overlaps.values())]


def _same_split(labels: Parts, frames: Parts) -> tuple[bool, bool]:
    """Returns whether both paths name the same split, and whether both or neither name test.

    Frames of val may be among those of train.
    """
    of_labels, of_frames = ({word.lastgroup for word in WORD.finditer("/".join(path))} for path in (labels, frames))
    return of_labels == of_frames, ("test" in of_labels) == ("test" in of_frames)


def _shared(a: Parts, b: Parts) -> tuple[int, int]:
    """Returns how many parts at the start of two paths are equal, and how many of the others at their end."""
    start = _equal_start(a, b)
    return start, _equal_start(a[start:][::-1], b[start:][::-1])


def _equal_start(a: Parts, b: Parts) -> int:
    return next((n for n, (one, other) in enumerate(zip(a, b, strict=False)) if one != other), min(len(a), len(b)))


def _generalised(
    frames: Parts, folder: Parts, labels: Folders, footage: Folders
) -> tuple[FolderLayout, dict[Parts, Parts]]:
    """Takes one folder of frames and that of its labels.
    Returns the layout of all that lie like them, and their pairs: labels -> frames.

    data/a/origin with data/a/mask, and data/b/origin with data/b/mask, give data/*/origin with data/*/mask.
    """
    start, end = _shared(frames, folder)
    of_frames, of_labels = frames[start : len(frames) - end], folder[start : len(folder) - end]
    alike = [other for other in footage if len(other) >= start and other[start : start + len(of_frames)] == of_frames]
    partners = {(*other[:start], *of_labels, *other[start + len(of_frames) :]): other for other in alike}
    top = with_stars([other[:start] for other in alike])
    layout = FolderLayout(PurePosixPath(*top, *of_frames).as_posix(), PurePosixPath(*top, *of_labels).as_posix())
    return layout, {other: partner for other, partner in partners.items() if other in labels}


def with_stars(paths: list[Parts]) -> Parts:
    return tuple(parts[0] if len({*parts}) == 1 else "*" for parts in zip(*paths, strict=True))


def _the_only(
    root: Path, layouts: list[FolderLayout], chosen: FolderLayout, *, needs_labels: bool
) -> FolderLayout | None:
    """Raises InputError if several layouts agree with the choice of the user, and no usual name decides."""
    layouts = [one for one in layouts if not chosen.frames or overlap(one.frames, chosen.frames)]
    layouts = [one for one in layouts if not chosen.labels or overlap(one.labels, chosen.labels)]
    layouts = [one for one in layouts if named([one.frames], (*FRAMES, "rgb"))] or layouts
    layouts = [one for one in layouts if named([one.labels], LABELS)] or layouts
    layouts = _all_splits(layouts)
    if not needs_labels:
        layouts = [*{one.frames: one for one in layouts}.values()]
    if len(layouts) > 1:
        choices = "; ".join(shlex.join(["--frames", one.frames, "--labels", one.labels]) for one in layouts[:8])
        raise InputError(f"{root}: several folders can be the frames and their labels: add one of these: {choices}")
    return next(iter(layouts), None)


def overlap(a: str, b: str) -> bool:
    return subfolder(a, b) is not None or subfolder(b, a) is not None


def _is_in(folder: Parts, name: str) -> bool:
    return bool(name) and subfolder("/".join(folder), name) is not None
