"""Chooses the packing and the palette with which all label images of a dataset can be read."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

import cv2
import numpy as np

from pipeline import params
from pipeline.errors import InputError
from pipeline.io import palettes
from pipeline.io.annotations.label_files import ADVICE, BLACK, CHANNELS, LabelImages, sample_files
from pipeline.io.annotations.packed_labels import Labels, PackedLabels
from pipeline.io.annotations.street_palettes import STREETS, looks_like_street, single_palette
from pipeline.io.palettes import VOID, Class, Palette, class_lists
from pipeline.project.raw_data import label_values
from pipeline.project.raw_data.label_values import LabelSurvey
from pipeline.runtime.progress import notice

TELLING_COLOURS = 3
"""It takes this many colours to identify a palette. Fewer can match by chance."""
MOST_UNKNOWN = 2
"""Labels with more ids that a palette lacks are not of that palette."""
NEXT_IDS = 8
"""An unknown id this near to those of a palette is a class of a later version. A larger one means no label."""
TO_NAME = (
    f"put {class_lists.CLASS_NAMES} beside the folder of the labels, "
    "with a name on each line from id 0, or use --palette"
)


@dataclass(frozen=True)
class LabelReading:
    """A way to read the label images of a dataset."""

    palette: Palette
    packing: params.Packing
    unknown: tuple[int, ...] = ()
    """The ids that were added to the palette."""

    def read(self, files: Sequence[Path]) -> Iterator[Labels]:
        images = LabelImages(files, self.palette, known_coding=self.packing.classes)
        return (PackedLabels(images, self.packing).read(file) for file in files)


def reading_with_palette(palette: Palette, survey: LabelSurvey, packing: params.Packing | None) -> LabelReading:
    """Returns how to read the labels with this palette. Without `packing`, their values decide.

    Raises InputError if a label image does not fit the palette.
    """
    if not packing and not _has_colours(palette, survey):
        packing = label_values.guess_packing(survey)
    if not packing:
        compared = [*survey.examples, *sample_files(survey.readable)]
        coding = LabelImages(compared, palette, compare_all=True).coding if survey.colours else "grey"
        packing = params.Packing.model_validate({"classes": "colour" if coding in CHANNELS else coding})
    reading = LabelReading(palette, packing)
    for _ in reading.read(survey.examples):  # raises InputError for a value that does not fit
        pass
    return reading


def reading_with_extended_palette(
    palette: Palette, survey: LabelSurvey, packing: params.Packing | None
) -> LabelReading:
    """Does what `reading_with_palette` does, but adds a few ids that the palette lacks, if most others are known."""
    errors: list[palettes.UnknownId] = []
    while len(errors) <= MOST_UNKNOWN and 2 * len(errors) < len(survey.values):
        try:
            return replace(reading_with_palette(palette, survey, packing), unknown=tuple(error.id for error in errors))
        except palettes.UnknownId as error:
            errors.append(error)
            if error.id < min(palette.num_labels + NEXT_IDS, VOID):
                palette = replace(
                    palette, classes=(*palette.classes, *class_lists.palette_from_ids([error.id]).classes)
                )
            else:
                palette = replace(palette, void=(*palette.void, error.id))
    raise errors[0]


def _has_colours(palette: Palette, survey: LabelSurvey) -> bool:
    """Returns whether the labels have colours besides black, and all of them are in the palette."""
    colours = survey.colours - {BLACK}
    return bool(colours) and colours <= {class_.colour for class_ in palette.classes}


def uses_listed_colours(path: Path, survey: LabelSurvey) -> bool:
    """Returns whether the label images use any colour of this list. Grey ids cannot be named by it."""
    try:
        return not (survey.colours - {BLACK}).isdisjoint(class_.colour for class_ in class_lists.read(path).classes)
    except InputError as error:
        notice(f"warning: a class table is not used: {error}")
        return False


def find_street_reading(survey: LabelSurvey, packing: params.Packing | None) -> LabelReading | None:
    """Returns the built-in palette whose colours the labels have, or in which they show a street."""
    streets = {}
    # VOC's colours tell nothing: tools use them for any classes, and CamVid has some of them.
    has_voc_colours = _has_colours(palettes.load("voc"), survey)
    are_telling = len(survey.colours - {BLACK}) >= TELLING_COLOURS and not has_voc_colours
    for name in STREETS:
        with suppress(InputError):
            reading = reading_with_extended_palette(palettes.load(name), survey, packing)
            is_street = looks_like_street(
                [label for label, _ in reading.read(sample_files(survey.readable))], reading.palette
            )
            if _has_colours(reading.palette, survey) and (is_street or are_telling):
                return reading
            if is_street:
                streets[name] = reading
    is_unambiguous = len(streets) == 1 or streets.keys() == {"carla", "carla_ue5"}
    fitting = [name for name in streets if not streets[name].unknown] or ([*streets][:1] if is_unambiguous else [])
    if chosen := single_palette(fitting, survey.examples[0].parent):
        notice(
            f"The labels show a street in the palette {chosen}, so the classes get its names. "
            f"For other names, {TO_NAME}."
        )
        return streets[chosen]
    return None


def reading_with_unnamed_classes(
    survey: LabelSurvey, packing: params.Packing | None, void: Sequence[int] = ()
) -> LabelReading:
    """Returns a reading whose classes are named by their ids, or by their colours."""
    folder = survey.examples[0].parent
    try:
        reading = reading_with_palette(class_lists.palette_from_ids(range(VOID), void), survey, packing)
    except InputError as error:
        if packing or survey.greys or len(survey.colours) >= VOID:
            raise InputError(f"{error}; --packing says how classes and objects are stored") from None
        colours = enumerate(sorted(survey.colours))
        classes = tuple(
            Class(id_, f"colour {red} {green} {blue}", (red, green, blue)) for id_, (red, green, blue) in colours
        )
        reading = reading_with_palette(Palette("own", classes, (VOID,)), survey, params.Packing(classes="colour"))
    ids, in_areas = set[int](), set[int]()
    square = np.ones((3, 3), np.uint8)
    for label, _ in reading.read([*survey.examples, *sample_files(survey.readable)]):
        ids.update(np.unique(label).tolist())
        in_areas.update(np.unique(label[cv2.erode(label, square) == cv2.dilate(label, square)]).tolist())
    if 2 * len(in_areas) <= len(ids):
        raise InputError(f"{folder}: most values of the label images occur only along outlines: {ADVICE}")
    classes = tuple(class_ for class_ in reading.palette.classes if class_.id in ids)
    if len(classes) < 2:
        problem = f"the label images have {len(classes)} (255 means no label)"
        raise InputError(f"{folder}: too few classes to choose a palette: {problem}; name one with --palette")
    notice(
        f"Nothing names the classes, so they are named by their values; 255 means no label. To name them, {TO_NAME}."
    )
    return replace(reading, palette=replace(reading.palette, classes=classes))


def mark_things(reading: LabelReading, survey: LabelSurvey) -> Palette:
    """Returns the palette, with the classes whose objects have numbers marked as things."""
    all_things = replace(
        reading.palette, classes=tuple(replace(class_, thing=True) for class_ in reading.palette.classes)
    )
    numbered = set(reading.palette.things)
    for label, instance in replace(reading, palette=all_things).read(survey.examples):
        if instance is not None:
            numbered.update(np.unique(label[instance > 0]).tolist())
    return replace(
        reading.palette,
        classes=tuple(replace(class_, thing=class_.id in numbered) for class_ in reading.palette.classes),
    )
