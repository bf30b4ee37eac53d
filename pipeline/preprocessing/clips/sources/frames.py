"""Folders of images. Each folder is a sequence. All, some or none of the frames have label images."""

import re
from collections.abc import Callable
from dataclasses import replace
from functools import lru_cache
from math import ceil
from pathlib import Path, PurePosixPath
from typing import Any, cast

from pipeline import params, paths
from pipeline.errors import InputError
from pipeline.io import palettes, patterns, tables
from pipeline.io.annotations.label_files import LabelImages
from pipeline.io.annotations.packed_labels import PackedLabels
from pipeline.io.file_order import find_interleaved_pair, frames_after_gaps, sort_by_number
from pipeline.io.images.files import GIF, IMAGES, group_by_folder, subfolder
from pipeline.io.palettes import class_lists
from pipeline.preprocessing.clips import published_splits, shots, splits, trimming
from pipeline.preprocessing.clips.given_maps import finding
from pipeline.preprocessing.clips.sources import (
    Footage,
    SourceSequence,
    first_frames,
    format_rate,
    image_files,
    masks,
    pairing,
    sequence_name,
    shapes,
    stills,
)
from pipeline.preprocessing.clips.sources.pairing import stem
from pipeline.preprocessing.clips.sources.sequence_parameters import SequenceParameters, TestFrames

Groups = dict[str, list[str]]
"""Sequence -> its files."""


def find_sequences(source: params.Frames, files: list[str]) -> list[SourceSequence]:
    """Returns a sequence for each folder of images, or for each still.

    A frame and its label image have the same subfolder, and the same name or number.
    """
    if source.labels is not None and source.palette is None:
        raise InputError("source.labels is given without source.palette: name the palette of the label ids")
    images, labels = group_by_sequence(source, files)
    if missing := [folder for folder in source.test_sequences if folder not in images]:
        there = ", ".join(sorted(images)[:10])
        raise InputError(
            f"source.test_sequences: there is no folder {missing[0]} in {source.frames}; there are {there}"
        )
    common = _common_parameters(source)
    own_files = {folder: [*images.get(folder, []), *labels.get(folder, [])] for folder in sorted({*images, *labels})}
    videos = {file: [file] for file in stills.video_files(source, {*own_files}, files)}
    default: dict[str, TestFrames] = {
        name: "all" if name in source.test_sequences else splits.at_end(source) for name in own_files | videos
    }
    by_name, unpaired = {}, []
    test_frames = splits.test_frames(source, default, files, own_files | videos)
    for folder in (name for name in test_frames if name not in videos):
        parameters = common | {"test_frames": test_frames[folder]}
        by_name[folder], alone = _make_sequence(
            source, folder, images.get(folder, []), labels.get(folder, []), parameters
        )
        unpaired += alone
    pairing.say_unpaired(unpaired)
    recordings = [sequence.files for folder, sequence in by_name.items() if not source.has_stills_in(folder)]
    pairing.say_gaps(recordings, use_numbers=source.use_numbers)
    sequences = [stills.video_sequence(source, name, test_frames[name]) for name in test_frames if name in videos]
    for folder, sequence in zip(by_name, _with_shapes_or_masks([*by_name.values()], source, files), strict=True):
        sequences += stills.split_folder(sequence) if source.has_stills_in(folder) else [sequence]
    return stills.select(sequences, source.stills) if source.stills else sequences


def _common_parameters(source: params.Frames) -> SequenceParameters:
    palette = class_lists.load(source.palette).as_attributes() if source.palette else None
    shared: SequenceParameters = {
        "frames_per_second": format_rate(source.frames_per_second),
        "scene_threshold": source.scene_threshold,
        "palette": palette,
    }
    shared |= trimming.parameters(source)
    if source.background is not None:
        shared["background"] = source.background
    if source.packing:
        shared |= {"packing": source.packing.key_fields(), "tracked": source.objects_tracked}
    return shared


def _with_shapes_or_masks(
    sequences: list[SourceSequence], source: params.Frames, files: list[str]
) -> list[SourceSequence]:
    if source.shapes:
        records = shapes.find_locations(source, files)
        return [shapes.with_locations(sequence, records, source) for sequence in sequences]
    if not (source.masks and source.labels and source.palette):
        return sequences
    frame_masks = find_masks(paths.raw(source.path), files, source.frames, source.labels)
    return [_with_masks(sequence, frame_masks, source) for sequence in sequences]


def group_by_sequence(source: params.Frames, files: list[str]) -> tuple[Groups, Groups]:
    """Returns the frames and the label images of each sequence. One of their folders may lie inside the other."""
    if source.footage:
        images, labels = _group_by_patterns(source, files)
    else:
        images, labels = _group_by_folder(source, finding.drop_map_folders(files))
        if not images:  # source.frames names a folder of maps
            images, labels = _group_by_folder(source, files)
    return _divide_by_lists(source, files, images, labels) if source.divide_by_lists else (images, labels)


def _group_by_patterns(source: params.Frames, files: list[str]) -> tuple[Groups, Groups]:
    """Returns the frames and label images of each sequence, as the patterns of `source.footage` say.

    A folder whose images have several names is a sequence for each.
    """
    name_of = patterns.match_footage(files, source.footage, source.maps)
    images = Groups()
    for folder, group in _group_by_folder(source, list(name_of))[0].items():
        by_name = patterns.group_by_name({image: name_of[image] for image in group})
        images |= by_name if len(by_name) > 1 else {folder: group}
    if source.labels is None:
        return images, {}
    maps = patterns.match_maps(files, [pattern for own in source.maps.values() for pattern in own], source.footage)
    return images, _group_by_folder(source, [file for file in files if file not in maps])[1]


def _divide_by_lists(source: params.Frames, files: list[str], images: Groups, labels: Groups) -> tuple[Groups, Groups]:
    """Divides each folder into a sequence for each split that lists such as val.txt give its frames.

    Frames that no list names stay in the sequence of their folder.
    """
    split_of = published_splits.splits_of_files(
        paths.raw(source.path),
        source.without_ignored_splits(files),
        [image for group in images.values() for image in group],
    )
    new_images, new_labels = Groups(), Groups()
    for folder, group in images.items():
        label_of = pairing.partners(group, labels.get(folder, []), suffix=source.label_suffix)
        for image in group:
            name = PurePosixPath(folder, split_of[image]).as_posix()
            new_images.setdefault(name, []).append(image)
            if image in label_of:
                new_labels.setdefault(name, []).append(label_of[image])
    return new_images, new_labels


def _group_by_folder(source: params.Frames, files: list[str]) -> tuple[Groups, Groups]:
    if source.labels is None or source.masks or source.shapes:
        not_masks = [file for file in files if not (source.masks and masks.match_label_studio_name(file))]
        return group_by_folder(not_masks, source.frames), {}
    frame_files = _drop_inner_folder(files, source.labels, source.frames)
    label_files = _drop_inner_folder(files, source.frames, source.labels)
    if source.has_labels_beside_frames:
        label_files = [file for file in files if _has_label_name(file, source.label_suffix)]
        frame_files = [file for file in files if not _has_label_name(file, source.label_suffix)]
    endings = (*IMAGES, GIF) if source.gif_labels else IMAGES
    labels = group_by_folder(label_files, source.labels, endings, stars=source.frames.count("*"))
    return group_by_folder(frame_files, source.frames), labels


def _has_label_name(file: str, suffix: str) -> bool:
    return stem(file).endswith(suffix) if suffix else file.lower().endswith(GIF)


def _drop_inner_folder(files: list[str], inner: str, outer: str) -> list[str]:
    """Leaves out the files in the folder `inner`, if that lies inside `outer`."""
    if inner == outer or subfolder(inner, outer) is None:
        return files
    return [file for file in files if subfolder(file, inner) is None]


def open_sequence(sequence: SourceSequence, root: Path) -> Footage:
    if "shapes" in sequence.parameters:
        footage = shapes.draw_labels(image_files.open_images(replace(sequence, truth={}), root), sequence, root)
    else:
        footage = _open_with_label_images(sequence, root)
    if sequence.is_still:
        return replace(footage, frames=stills.as_bad_footage(footage.frames))
    if frame_range := sequence.parameters.get("frame_range"):
        footage = first_frames(footage, frame_range[1] + 1)
    if shots.is_asked_for(sequence):
        search = shots.ShotSearch.of(sequence, lambda _: footage.pictures(), footage.num_frames)
        trim, found = search.run([range(footage.num_frames)])
        footage = shots.apply_transitions(trimming.apply_trim(footage, sequence, trim), sequence, found)
    return trimming.keep_frame_range(footage, frame_range) if frame_range and frame_range[0] else footage


def _open_with_label_images(sequence: SourceSequence, root: Path) -> Footage:
    readers: dict[str, Callable[[Path], Any]] = {}
    background = sequence.parameters.get("background")
    if masks_by_first := sequence.parameters.get("masks"):
        sequence = replace(sequence, truth={"label": sequence.truth["label"]})
        masks_by_path = {
            root / first: [(root / file, id_) for file, id_ in all_masks] for first, all_masks in masks_by_first.items()
        }
        unmarked = palettes.VOID if background is None else background
        readers["label"] = lambda path: masks.read(masks_by_path[path], unmarked)
    if "packing" in sequence.parameters:
        packing = params.Packing(**sequence.parameters["packing"])
        palette = palettes.Palette(**_palette_attributes(sequence))
        images = LabelImages(image_files.truth_files(sequence, root, "label"), palette, known_coding=packing.classes)
        read = lru_cache(maxsize=1)(PackedLabels(images, packing).read)
        readers = {"label": lambda path: read(path)[0], "instance": lambda path: read(path)[1]}
    footage = image_files.open_images(sequence, root, readers)
    footage = replace(footage, instances_linked=sequence.parameters.get("tracked", False))
    if background is not None:  # tools also write label images for the frames that nobody has labelled
        frames = (
            frame if frame.label is None or (frame.label != background).any() else replace(frame, label=None)
            for frame in footage.frames
        )
        footage = replace(footage, frames=frames)
    return footage


def _palette_attributes(sequence: SourceSequence) -> dict[str, Any]:
    """Returns the palette of a sequence that has labels."""
    return cast("dict[str, Any]", sequence.parameters["palette"])


def find_masks(root: Path, files: list[str], frames: str, labels: str) -> masks.Masks:
    """Returns the masks of each frame. `frames` and `labels` are folders in `root`."""
    without_masks = [file for file in files if not masks.match_label_studio_name(file)]
    return masks.group_by_frame(root, files, images_by_name(without_masks, frames), images_by_name(files, labels))


def _with_masks(sequence: SourceSequence, frame_masks: masks.Masks, source: params.Frames) -> SourceSequence:
    """Adds the masks of its frames to a sequence.

    The first mask of a frame stands for its label image. The ground truth `masks` lists all, so that they count in the
    key.
    """
    ids = {tables.normalize_name(class_["name"]): class_["id"] for class_ in _palette_attributes(sequence)["classes"]}
    own = {t: frame_masks[file] for t, file in enumerate(sequence.files) if file in frame_masks}
    all_masks = [mask for of_frame in own.values() for mask in of_frame]
    problems = [
        f"{file}: its class {name} is not in the palette {source.palette}: add it there"
        for file, name in all_masks
        if name not in ids
    ]
    if source.labels_cover == "all":
        advice = "if this is intended, set source.labels_cover to some"
        problems += [f"{file}: has no mask; {advice}" for file in sequence.files if file not in frame_masks]
    truth = {
        "label": {t: of_frame[0][0] for t, of_frame in own.items()},
        "masks": {n: file for n, (file, _) in enumerate(all_masks)},
    }
    masks_by_first = {of_frame[0][0]: [(file, ids.get(name)) for file, name in of_frame] for of_frame in own.values()}
    problem = sequence.problem or next(iter(problems), "")
    return replace(sequence, truth=truth, parameters=sequence.parameters | {"masks": masks_by_first}, problem=problem)


def _make_sequence(
    source: params.Frames, folder: str, images: list[str], labels: list[str], parameters: SequenceParameters
) -> tuple[SourceSequence, list[str]]:
    """Returns the sequence of one folder, and the files that are left out for lack of a frame or a label image."""
    # Without subfolders, the sequence is named after the folder of images.
    name = sequence_name(folder if folder != "." else PurePosixPath(source.frames).name or Path(source.path).name)
    images = sort_by_number(images)
    label_of = pairing.partners(images, labels, use_numbers=source.use_numbers, suffix=source.label_suffix)
    problem = _pairing_problem(source, folder, images, sort_by_number(labels), label_of)
    unpaired = sorted({*labels} - {*label_of.values()})
    if label_of and source.labels_cover == "all" and not problem:
        unpaired += [image for image in images if image not in label_of]
        images = [image for image in images if image in label_of]

    files, frame_parameters = _select_frames(source, images, has_labels=bool(labels or source.masks or source.shapes))
    label = {t: label_of[file] for t, file in enumerate(files) if file in label_of}
    truth = {"label": label, "instance": label} if params.has_objects(source) else {"label": label}
    parameters = parameters | frame_parameters
    sequence = SourceSequence(name, source.kind, tuple(files), parameters, truth, problem, listed_as=folder)
    return sequence, [] if problem else unpaired


def _select_frames(
    source: params.Frames, images: list[str], *, has_labels: bool
) -> tuple[list[str], SequenceParameters]:
    """Returns the file of each frame that `take_every` keeps, and the parameters `shots` and `pages`, if any."""
    # A label image belongs to a whole file, so only files without labels are split into pages.
    all_files, pages = (images, []) if has_labels else image_files.expand_pages(source.path, images)
    step = source.take_every
    files = all_files[::step]
    after_gaps = [ceil(t / step) for t in frames_after_gaps(all_files)] if source.use_numbers else []
    parameters = image_files.parameters(files, [t for t in after_gaps if t < len(files)])
    if pages:
        parameters["pages"] = pages[::step]
    return files, parameters


def _pairing_problem(
    source: params.Frames, folder: str, images: list[str], labels: list[str], label_of: dict[str, str]
) -> str:
    """Returns why frames and label images do not match, or an empty string. Both are in order."""
    if len({*map(stem, images)}) < len(images) or len({*map(stem, labels)}) < len(labels):
        return f"{folder}: two images differ only in the extension; remove one"
    counts = f"({len(images)} frames, {len(labels)} label images in {folder})"
    if not source.has_stills_in(folder) and (pair := find_interleaved_pair(images)):
        return (
            f"{pair[0]} and {pair[1]}: most frames have several images; "
            "put each camera or kind of image into its own folder"
        )
    alone = sorted({*labels} - {*label_of.values()})
    # A few numbered label images may lack their frames, because cameras drop frames.
    are_dropped = len(alone) < len(label_of) and all(re.search(r"\d", stem(label)) for label in alone)
    if source.use_numbers and are_dropped:
        return pairing.shift_problem(images, labels, label_of)
    if alone:
        return f"{alone[0]}: has no frame with the same name {counts}"
    needs_all = source.labels is not None and source.labels_cover == "all" and not (source.masks or source.shapes)
    for image in images:
        if needs_all and image not in label_of:
            return f"{image}: has no label image {counts}; if this is intended, set source.labels_cover to some"
    return ""


def images_by_name(files: list[str], below: str) -> dict[str, str]:
    """Returns the images in `below` in their order, by their path in it without the extension."""
    groups = sorted(group_by_folder(files, below).items())
    return {
        tables.normalize_name(f"{folder}/{stem(file)}".removeprefix("./")): file
        for folder, group in groups
        for file in sort_by_number(group)
    }
