"""Finds out how the label images in a folder of footage are to be read, and which classes they have."""

import shlex
from pathlib import Path, PurePosixPath

import numpy as np

from pipeline import params, paths
from pipeline.clips.sources import items_of, masks, open_item
from pipeline.clips.sources.frames import by_name, masks_in
from pipeline.errors import InputError
from pipeline.io import palettes
from pipeline.io.annotations.label_files import LabelImages, some
from pipeline.io.palettes import VOID, Palette, of_tools
from pipeline.progress import notice, track

PALETTES = ("camvid", "cityscapes_train", "cityscapes")
"""The first one that has all ids of the label images is used."""


def with_labels(name: str, source: params.Frames, files: list[str], folder: str) -> params.Frames:
    """Returns the source with the labels in `folder`. Writes the classes of a labelling tool to the palette of the data set."""
    path, source = Path(source.path), source.model_copy(update={"labels": folder})
    frames, labels = by_name([file for file in files if not masks.of_label_studio(file)], source.frames), by_name(files, folder)
    own = _beside(folder, files, "palette.yaml")  # `vid2vid label` writes one
    if frames.keys().isdisjoint(labels) or any(map(masks.of_label_studio, labels.values())):
        palette, source = _of_masks(source, files, folder), source.model_copy(update={"masks": True})
    elif not own and (listed := _beside(folder, files, of_tools.LABELMAP) or _beside(folder, files, of_tools.CLASS_NAMES)):
        palette = of_tools.read(path / listed)
    else:
        known = [str(path / own)] if own else ["voc"] * ("segmentationclass" in folder.lower()) + [*PALETTES]
        command = f"vid2vid new {shlex.quote(str(path))} --like camvid --name {name}"
        chosen, have_labels = _fitting([path / file for file in labels.values()], known, command)
        if chosen != "voc":
            cover = "all" if have_labels and frames.keys() == labels.keys() else "some"
            return source.model_copy(update={"palette": chosen, "labels_cover": cover})
        palette = palettes.load(chosen)
    palettes.save(palette, paths.palette(name))
    source = source.model_copy(update={"palette": paths.palette(name).as_posix(), "background": of_tools.background_of(palette)})
    return source.model_copy(update={"labels_cover": "all" if _count_labelled(source, files) == len(frames) else "some"})


def _beside(folder: str, files: list[str], name: str) -> str | None:
    """Returns the file of this name, in small or capital letters, that lies beside the folder or in it."""
    places = (PurePosixPath(folder).parent, PurePosixPath(folder))
    return next((file for file in files if (path := PurePosixPath(file)).name.lower() == name and path.parent in places), None)


def _of_masks(source: params.Frames, files: list[str], folder: str) -> Palette:
    """No label image has the name of a frame, so each may show one class."""
    labels, where = [*by_name(files, folder).values()], Path(source.path) / folder
    are_tasks = any(map(masks.of_label_studio, labels))
    try:
        names = {name for found in masks_in(Path(source.path), files, source.frames, folder).values() for _, name in found}
    except InputError:
        if are_tasks:
            raise
        names = set()
    if len(names) < 2 and not are_tasks:  # in FRAME_mask.png, `mask` is no class
        raise InputError(
            f"{where}: 0 of {len(labels)} label images have the name of a frame: name each like its frame, "
            "or if each shows one class, CLASS/FRAME.png"
        )
    return of_tools.of_names(sorted(names), str(where))


def _count_labelled(source: params.Frames, files: list[str]) -> int:
    """Reads all label images. Raises InputError if none has a class."""
    count = 0
    for item in items_of(source.model_copy(update={"scene_threshold": None}), files):
        frames = track(open_item(item, Path(source.path)).frames, "reading the labels", len(item.files))
        count += sum(frame.label is not None and bool(frame.label.min() != VOID) for frame in frames)
    if not count:
        raise InputError(f"{source.path}: the label images show only the background: label at least one frame, and export again")
    return count


def _fitting(labels: list[Path], known: list[str], other_command: str) -> tuple[str, bool]:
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
        if name == "voc" or (name in PALETTES and not one.have_colours_of_classes):  # many tools have the colours of VOC
            guessed = ", ".join(one.palette.names()[id_] for id_ in sorted(classes)[:5]) + (" and others" if len(classes) > 5 else "")
            notice(
                f"The names of the classes are guessed, because their ids fit the palette {name}: {guessed}. To give others, put "
                f"{of_tools.CLASS_NAMES} beside the folder of the labels, with a name on each line from id 0, and add the data set again."
            )
        blank = [label for label in found if label.min() == VOID]
        return name, len(blank) < len(found) / 2
    if len({str(problem) for problem in problems}) == 1:  # it has nothing to do with the palette
        raise problems[0]
    raise InputError(f"{problems[0]}; no built-in palette fits: add the data set with `{other_command}`, and set source.palette")
