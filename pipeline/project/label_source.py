"""Finds out how the label images in a folder of footage are to be read, and which classes they have."""

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path, PurePosixPath

import cv2
import numpy as np
from jaxtyping import UInt8

from pipeline import params, paths
from pipeline.clips.sources import items_of, masks, open_item, pairing
from pipeline.clips.sources.frames import by_name, by_sequence, masks_in
from pipeline.errors import InputError
from pipeline.io import palettes
from pipeline.io.annotations.label_files import LabelImages, some
from pipeline.io.annotations.street_palettes import STREETS, looks_like_street, the_only
from pipeline.io.images.files import subfolder
from pipeline.io.palettes import VOID, Palette, of_tools
from pipeline.progress import notice, track

DROPPED = 40
"""If at most one of this many frames lacks its label image, these frames are left out. Otherwise, a model labels all frames."""

Labels = list[UInt8[np.ndarray, "_ _"]]


def with_labels(name: str, source: params.Frames, files: list[str], folder: str, chosen: str = "") -> params.Frames:
    """Returns the source with the labels in `folder`. Writes classes that are not built in to the palette of the data set.

    `chosen`: the palette, if the user has named one.
    """
    path, source = Path(source.path), source.model_copy(update={"labels": folder})
    frames, labels = by_sequence(source, [file for file in files if not masks.of_label_studio(file)])
    paired = {sequence: pairing.partners(images, labels.get(sequence, [])) for sequence, images in frames.items()}
    used = [path / file for found in paired.values() for file in found.values()]
    is_complete = all(_is_complete(frames[sequence], labels.get(sequence, []), len(found)) for sequence, found in paired.items())
    own = _beside(folder, files, "palette.yaml")  # `vid2vid label` writes one
    if of_masks := _of_masks(source, files):
        palette, source = of_masks, source.model_copy(update={"masks": True})
    elif not used:
        raise InputError(
            f"{path / folder}: 0 of {sum(map(len, labels.values()))} label images have the name or number of a frame: "
            "name each like its frame, or if each shows one class, CLASS/FRAME.png"
        )
    elif not (own or chosen) and (listed := _beside(folder, files, of_tools.LABELMAP) or _beside(folder, files, of_tools.CLASS_NAMES)):
        palette = of_tools.read(path / listed)
    else:
        given = chosen or (str(path / own) if own else "")
        fitting, samples = _fitting(used, [given] if given else ["voc"] * ("segmentationclass" in folder.lower()) + [*STREETS])
        if fitting and fitting != "voc":
            have_labels = 2 * sum(label.min() == VOID for label in samples) < len(samples)
            return source.model_copy(update={"palette": fitting, "labels_cover": "all" if have_labels and is_complete else "some"})
        palette = palettes.load(fitting) if fitting else _numbered(used)
    palettes.save(palette, paths.palette(name))
    source = source.model_copy(update={"palette": paths.palette(name).as_posix(), "background": of_tools.background_of(palette)})
    expected = len(used) if is_complete and not source.masks else sum(map(len, frames.values()))
    return source.model_copy(update={"labels_cover": "all" if _count_labelled(source, files) == expected else "some"})


def _is_complete(frames: list[str], labels: list[str], paired: int) -> bool:
    """Returns whether all frames were meant to have labels. Each camera of a simulator may drop some, and about equally many."""
    return paired > 0 and len(frames) - paired <= len(frames) // DROPPED + 2 * (len(labels) - paired)


def _beside(folder: str, files: list[str], name: str) -> str | None:
    """Returns the nearest file of this name, in small or capital letters, that lies in the folder or above it."""
    found = [path for path in map(PurePosixPath, files) if path.name.lower() == name]
    above = [path for path in found if subfolder(folder, path.parent.as_posix()) is not None]
    return max(above, key=lambda path: len(path.parts)).as_posix() if above else None


def _of_masks(source: params.Frames, files: list[str]) -> Palette | None:
    """Returns the classes if no label image has the name of a frame, but each shows one class."""
    root, folder = Path(source.path), str(source.labels)
    labels = by_name(files, folder)
    are_tasks = any(map(masks.of_label_studio, labels.values()))
    if "*" in folder or (not are_tasks and not by_name(files, source.frames).keys().isdisjoint(labels)):
        return None
    try:
        names = {name for found in masks_in(root, files, source.frames, folder).values() for _, name in found}
    except InputError:
        if are_tasks:
            raise
        return None
    return of_tools.of_names(sorted(names), str(root / folder)) if len(names) > 1 or are_tasks else None  # `mask` in FRAME_mask is no class


def _count_labelled(source: params.Frames, files: list[str]) -> int:
    """Reads all label images. Raises InputError if none has a class."""
    count = 0
    for item in items_of(source.model_copy(update={"scene_threshold": None}), files):
        frames = track(open_item(item, Path(source.path)).frames, "reading the labels", len(item.files))
        count += sum(frame.label is not None and bool(frame.label.min() != VOID) for frame in frames)
    if not count:
        raise InputError(f"{source.path}: the label images show only the background: label at least one frame, and export again")
    return count


def _fitting(files: list[Path], known: list[str]) -> tuple[str | None, Labels]:
    """Returns the one of the `known` palettes that some of the label images have, and these labels. None: they have ids of no palette."""
    images = {name: LabelImages(some(files), palettes.load(name)) for name in known}
    fitting: dict[str, Labels] = {}
    problems = []
    # All palettes have small ids, so first try those that have the colours of the images.
    for name, one in sorted(images.items(), key=lambda item: len(item[1].unknown_colours)):
        try:
            fitting[name] = [one.read(path) for path in one.files]
        except InputError as problem:
            problems.append(problem)
    if not fitting:
        if len({str(problem) for problem in problems}) == 1:  # it has nothing to do with the palette
            raise problems[0]
        if not _have_ids(files):
            raise InputError(f"{problems[0]}; no built-in palette fits: name your own with --palette FILE")
        return None, []
    name = next(iter(fitting))
    if len(known) > 1 and (name == "voc" or not images[name].have_colours_of_classes):  # many tools have the colours of VOC
        streets = [other for other, labels in fitting.items() if looks_like_street(labels, images[other].palette)]
        name = the_only(streets, files[0].parent) or name
        _say_guessed(images[name], fitting[name], others=[] if streets else [other for other in fitting if other != name])
    if images[name].has_objects:
        notice(f"The ids are in the {images[name].coding} channel. The others are not read: objects are found as regions of their class.")
    return name, fitting[name]


def _say_guessed(images: LabelImages, labels: Labels, others: Sequence[str]) -> None:
    """`others`: palettes that fit as well. Raises InputError if there is nothing to guess from."""
    classes = sorted({id_ for label in labels for id_ in np.unique(label).tolist()} - {VOID})
    if len(classes) < 2:
        raise InputError(
            f"{images.files[0].parent}: too few classes to choose a palette: the label images have {len(classes)} (255 means no label); "
            "name one with --palette"
        )
    guessed = ", ".join(images.palette.names()[id_] for id_ in classes[:5]) + (" and others" if len(classes) > 5 else "")
    choices = f" They fit {', '.join(others)} as well, which --palette chooses." if others else ""
    notice(
        f"The names of the classes are guessed, because their ids fit the palette {images.palette.name}: {guessed}.{choices} "
        f"If that is right, there is nothing to do. To give others, put {of_tools.CLASS_NAMES} beside the folder of the labels, "
        "with a name on each line from id 0, and add the data set again."
    )


def _have_ids(files: list[Path]) -> bool:
    """Returns whether the label images have any ids. In smoothed ones, most values occur only along outlines."""
    images, square = LabelImages(some(files), of_tools.of_ids(range(VOID))), np.ones((3, 3), np.uint8)
    with suppress(InputError):
        labels = [images.read(path) for path in images.files]
        in_areas = np.unique(np.concatenate([label[cv2.erode(label, square) == cv2.dilate(label, square)] for label in labels]))
        return 2 * len(in_areas) > len(np.unique(np.concatenate([label.ravel() for label in labels])))
    return False


def _numbered(files: list[Path]) -> Palette:
    """Reads all label images, and returns a palette with their ids."""
    images, counts = LabelImages(files, of_tools.of_ids(range(VOID))), np.zeros(VOID + 1, np.int64)
    for path in track(files, "finding the classes", len(files)):
        counts += np.bincount(images.read(path).ravel(), minlength=len(counts))
    notice("No built-in palette has the ids of the label images, so the classes are named by their ids.")
    return of_tools.of_ids(np.flatnonzero(counts[:VOID]).tolist())
