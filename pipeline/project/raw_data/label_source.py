"""Finds out how the label images in a folder of footage are to be read, and which classes they have."""

import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path, PurePosixPath

from pipeline import params, paths
from pipeline.engine.cache import foreign_files
from pipeline.errors import InputError
from pipeline.io import palettes
from pipeline.io.annotations.label_files import sample_files
from pipeline.io.images.files import subfolder
from pipeline.io.palettes import VOID, Palette, class_lists, class_tables
from pipeline.preprocessing.clips.sources import find_sequences, masks, open_sequence, pairing, shapes
from pipeline.preprocessing.clips.sources.frames import find_masks, group_by_sequence
from pipeline.project.raw_data import known_datasets, label_classes, label_values
from pipeline.project.raw_data.folder_layout import have_same_names
from pipeline.project.raw_data.known_datasets import KnownDataset
from pipeline.project.raw_data.label_classes import LabelReading
from pipeline.project.raw_data.label_values import LabelSurvey
from pipeline.runtime.progress import notice, track
from pipeline.runtime.text import read_text

DROPPED = 40
"""If at most one of this many frames lacks its label image, these frames are left out.
Otherwise, a model labels them."""


@dataclass(frozen=True)
class LabelledSequence:
    """A sequence of images, with its label files."""

    frames: list[str]
    labels: list[str]
    """The label files of those frames that have one."""
    is_complete: bool

    @property
    def cover(self) -> int:
        """0 = no frame has labels, 1 = some have, 2 = all have."""
        return int(bool(self.labels)) + int(self.is_complete)


def labelled_sequences(source: params.Frames, files: list[str], *, needs_labels: bool) -> dict[str, LabelledSequence]:
    """Returns each sequence with its label files. With `needs_labels`, raises InputError if none has any."""
    frames, labels = group_by_sequence(source, [file for file in files if not masks.match_label_studio_name(file)])
    root = Path(source.path)
    file_of: dict[str, str] = {}
    if source.shapes:
        file_of = {
            frame: location.file
            for frame, location in shapes.find_locations(source, files).items()
            if location.has_shapes(root)
        }
    elif source.masks:
        file_of = {
            frame: own[0][0] for frame, own in find_masks(root, files, source.frames, str(source.labels)).items()
        }
    by_name = {name: LabelledSequence([], [], is_complete=False) for name in labels}
    for name, own in frames.items():
        paired = [file_of[frame] for frame in own if frame in file_of]
        if not paired:
            paired = list(pairing.partners(own, labels.get(name, []), suffix=source.label_suffix).values())
        if source.shapes:
            is_complete = 2 * len(paired) > len(own)
        else:
            is_complete = _is_complete(own, labels.get(name, paired), len(paired))
        by_name[name] = LabelledSequence(own, paired, is_complete)
    if needs_labels and source.labels and not any(sequence.labels for sequence in by_name.values()):
        raise InputError(
            f"{Path(source.path, source.labels)}: "
            f"0 of {sum(map(len, labels.values()))} label images have the name or number of a frame: "
            "name each like its frame, or if each shows one class, CLASS/FRAME.png"
        )
    return dict(sorted(by_name.items()))


def with_masks(name: str, source: params.Frames, files: list[str], used: list[LabelledSequence]) -> params.Frames:
    """Saves the palette of the masks, and returns the source with it."""
    palette = palette_of_masks(source, files)
    assert palette
    return _with_background(
        _save_palette(name, source, palette), files, expected=sum(len(sequence.frames) for sequence in used)
    )


def with_label_images(
    name: str,
    source: params.Frames,
    files: list[str],
    *,
    used: list[LabelledSequence],
    unused: list[LabelledSequence],
    known: KnownDataset | None,
) -> params.Frames:
    """Sets the palette and packing, unless `source` has them.

    Reads all `used` label images, and one per `unused` sequence.
    """
    root = Path(source.path)
    labels = [file for sequence in used for file in sequence.labels]
    samples = [sequence.labels[len(sequence.labels) // 2] for sequence in unused if sequence.labels]
    tolerated = 1 + len(labels) // DROPPED if source.stills else 0
    survey = label_values.survey([root / file for file in (*labels, *samples)], tolerated)
    named = source.palette or _file_of_classes(
        root, files, [sequence.labels[0] for sequence in used if sequence.labels], survey
    )
    reading, known = _choose_reading(survey, named, source.packing, known)
    for id_ in reading.unknown:
        meaning = "means no label" if id_ in reading.palette.void else f"is called class {id_}"
        notice(
            f"warning: nothing names the label id {id_}, so it {meaning}: you can change that in {paths.palette(name)}"
        )
    are_blank = [label.min() == VOID for label, _ in reading.read(sample_files(survey.readable))]
    is_complete = all(sequence.is_complete for sequence in used) and 2 * sum(are_blank) < len(are_blank)
    tracked = reading.packing.classes == "mask" or bool(known and known.tracked)
    settings = {
        "packing": reading.packing,
        "objects_tracked": tracked,
        "labels_cover": "all" if is_complete else "some",
    }
    source = source.model_copy(update=settings)
    if named.lower().endswith((".yaml", ".yml")) or (palettes.is_built_in(reading.palette) and named != "voc"):
        return source.model_copy(update={"palette": named or reading.palette.name})
    source = _save_palette(name, source, label_classes.mark_things(reading, survey))
    if known or reading.packing.has_objects:
        return source
    return _with_background(source, files, expected=len(labels) if is_complete else -1)


def _choose_reading(
    survey: LabelSurvey, named: str, packing: params.Packing | None, known: KnownDataset | None
) -> tuple[LabelReading, KnownDataset | None]:
    """Returns how to read the labels, and the published dataset that they fit, if any.

    `named`: a built-in palette, or a file with the classes.
    """
    is_mask = label_values.guess_packing(survey) == params.Packing(classes="mask")
    if known and known.palette == "object" and named and not is_mask:  # its folders are also used for classes
        known = None
    if known and (reading := _reading_of_known_dataset(survey, named, packing, known)):
        return reading, known
    if not named and (recognized := _recognize_by_values(survey, packing)):
        return recognized
    if not named and (packing.classes == "mask" if packing else is_mask):
        named = "object"
    street = None if named else label_classes.find_street_reading(survey, packing)
    reading = street or _reading_of_named_palette(survey, named, packing)
    return (reading, None) if packing else _with_published_packing(reading)


def _reading_of_known_dataset(
    survey: LabelSurvey, named: str, packing: params.Packing | None, known: KnownDataset
) -> LabelReading | None:
    """Reads the labels as those of the dataset that the folders look like. Returns None if they do not fit."""
    if not known.packing:
        return None
    # Some of VSPW's grey masks have a colour table.
    has_tables = known.packing == params.Packing(classes="grey") and survey.greys and survey.colours
    published = None if has_tables else known.packing
    try:
        return _reading_of_named_palette(survey, named or known.palette, packing or published, known.void)
    except InputError as problem:
        notice(f"The folders are those of {known.name}, but the labels are not: {problem}")
        return None


def _recognize_by_values(
    survey: LabelSurvey, packing: params.Packing | None
) -> tuple[LabelReading, KnownDataset] | None:
    """Finds a published dataset by a grey value that is typical of its labels."""
    for row in known_datasets.table():
        if row.telling_value in survey.greys:
            with suppress(InputError):
                palette = palettes.load(row.palette)
                reading = label_classes.reading_with_palette(palette, survey, packing or row.packing)
                notice(f"The labels have the values of {row.name}, so the classes get its names.")
                return reading, row
    return None


def _with_published_packing(reading: LabelReading) -> tuple[LabelReading, KnownDataset | None]:
    """Replaces a guessed packing of objects by that of a dataset with the same palette and class channel."""
    for row in known_datasets.table():
        has_palette = not row.layouts and row.palette == reading.palette.name
        if has_palette and reading.packing.objects and row.packing and row.packing.classes == reading.packing.classes:
            return replace(reading, packing=row.packing), row
    return reading, None


def _reading_of_named_palette(
    survey: LabelSurvey, named: str, packing: params.Packing | None, void: Sequence[int] = ()
) -> LabelReading:
    """Returns the reading for a built-in palette or a file of classes. Without either, ids name the classes."""
    if not named:
        return label_classes.reading_with_unnamed_classes(survey, packing, void)
    palette = class_lists.load(named, void)
    if named.lower().endswith((".yaml", ".yml")):  # its owner can add an id
        return label_classes.reading_with_palette(palette, survey, packing)
    reading = label_classes.reading_with_extended_palette(palette, survey, packing)
    if Path(named).name.lower() == class_lists.CLASS_NAMES and (count := len(palette.classes)) in reading.unknown:
        raise InputError(
            f"{named} names {count} classes, but the labels also have the id {count}, so all names may be shifted: "
            "add the missing name, as the first line if the id 0 means no label"
        )
    return reading


def _save_palette(name: str, source: params.Frames, palette: Palette) -> params.Frames:
    """Writes the palette to the project, and returns the source with its path."""
    palettes.save(palette, foreign_files.writable(paths.palette, name))
    return source.model_copy(update={"palette": paths.palette(name).as_posix()})


def _with_background(source: params.Frames, files: list[str], *, expected: int) -> params.Frames:
    """Sets `background`, and finds `labels_cover` without the label images that show nothing else.

    Labelling tools fill the frames that nobody has labelled with the background. `expected`: the number of labelled
    frames if all have labels.
    """
    background = class_lists.background_id(palettes.load(str(source.palette)))
    if background is None and "segmentationclass" not in str(source.labels).lower():
        return source
    if source.stills:  # counting thousands would take minutes, and `prefer_given` decides for each clip
        return source.model_copy(update={"background": background or 0, "labels_cover": "some"})
    source = source.model_copy(update={"background": background or 0, "labels_cover": "some"})
    return source.model_copy(update={"labels_cover": "all" if _count_labelled(source, files) == expected else "some"})


def _is_complete(frames: list[str], labels: list[str], paired: int) -> bool:
    """Returns whether all frames were meant to have labels.

    Each camera of a simulator may drop some, and about equally many.
    """
    frames_without_label = len(frames) - paired
    labels_without_frame = len(labels) - paired
    return paired > 0 and frames_without_label <= len(frames) // DROPPED + 2 * labels_without_frame


def _file_of_classes(root: Path, files: list[str], labels: list[str], survey: LabelSurvey) -> str:
    """Returns the nearest file that names the classes, or an empty string.

    `labels`: one of each sequence, which must all agree.
    """
    of_mapillary = [f"config_{version}.json" for version in re.findall(r"\b(v\d\.\d)/labels/", labels[0])]
    by_folder: dict[str, dict[str, str]] = {name: {} for name in ("palette.yaml", *class_lists.LISTS, *of_mapillary)}
    for file in files:
        folder, _, name = file.rpartition("/")
        is_classification = name.lower() == "_classes.csv" and not class_tables.read_numbered(root / file)
        if name.lower() in by_folder and not is_classification:
            by_folder[name.lower()][folder or "."] = file
    for name, file_in in by_folder.items():
        nearest = {
            next((file_in[folder] for folder in map(str, PurePosixPath(label).parents) if folder in file_in), "")
            for label in labels
        } - {""}
        if not nearest and name in class_lists.COLOUR_LISTS:  # it may come in an archive of its own
            nearest = {file for file in file_in.values() if label_classes.uses_listed_colours(root / file, survey)}
        different = [*{_read_class_lines(root / file): file for file in sorted(nearest)}.values()]
        if len(different) > 1:
            raise InputError(
                f"{root}: {different[0]} and {different[1]} have different classes: "
                "export all with one list, or use --palette"
            )
        if different and (
            name not in class_lists.COLOUR_LISTS or label_classes.uses_listed_colours(root / different[0], survey)
        ):
            return str(root / different[0])
    return ""


def _read_class_lines(path: Path) -> tuple[str, ...]:
    """Returns the lines of a list. Their order only matters if it gives the ids."""
    lines = read_text(path).strip().splitlines()
    return tuple(lines if path.name.lower() == class_lists.CLASS_NAMES else sorted(lines))


def palette_of_masks(source: params.Frames, files: list[str]) -> Palette | None:
    """Returns the classes if no label image has the name of a frame, but each shows one class."""
    if source.label_suffix or source.gif_labels:
        return None
    root, folder = Path(source.path), str(source.labels)
    are_tasks = any(masks.match_label_studio_name(file) and subfolder(file, folder) for file in files)
    if "*" in folder or (not are_tasks and have_same_names(files, source.frames, folder)):
        return None
    try:
        names = {
            name for frame_masks in find_masks(root, files, source.frames, folder).values() for _, name in frame_masks
        }
    except InputError:
        if are_tasks:
            raise
        return None
    # `mask` in FRAME_mask is no class
    return class_lists.palette_from_names(sorted(names), str(root / folder)) if len(names) > 1 or are_tasks else None


def _count_labelled(source: params.Frames, files: list[str]) -> int:
    """Reads all label images. Raises InputError if none has a class."""
    count = 0
    for sequence in find_sequences(source.model_copy(update={"scene_threshold": None}), files):
        frames = track(open_sequence(sequence, Path(source.path)).frames, "reading the labels", len(sequence.files))
        count += sum(frame.label is not None and bool(frame.label.min() != VOID) for frame in frames)
    if not count:
        raise InputError(
            f"{source.path}: the label images show only the background: label at least one frame, and export again"
        )
    return count
