"""Reads all label images once, and finds out from their values how classes and objects are packed."""

from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import numpy as np

from pipeline import params
from pipeline.errors import BadFootage, InputError
from pipeline.io.annotations.label_files import ADVICE, MODES, MOST_OBJECTS, RULE
from pipeline.io.annotations.packed_labels import CHANNELS, LARGEST, SMALL_IDS, guess_divisor
from pipeline.io.images import is_deep, read_exact
from pipeline.io.images.deep import read_16_bits
from pipeline.io.palettes import VOID
from pipeline.project import machine
from pipeline.runtime.progress import track

MANY_FILES = 200
"""With more, the progress is shown."""
MANY_IDS = 5
"""A channel with at least this many ids, all below SMALL_IDS, has classes."""

Value = tuple[int, ...]
"""A grey value; or red, green, blue and alpha; or these four and the index in a colour table."""


@dataclass
class LabelSurvey:
    """The values that occur in the label images of a dataset."""

    values: set[Value] = field(default_factory=set)
    examples: list[Path] = field(default_factory=list)
    """A few images that together contain every value, so a palette needs to be checked only on these."""
    readable: list[Path] = field(default_factory=list)
    has_areas: bool = False
    """Whether any image has several values."""

    @property
    def greys(self) -> set[int]:
        return {value[0] for value in self.values if len(value) == 1}

    @property
    def colours(self) -> set[Value]:
        return {value[:3] for value in self.values if len(value) > 1}


def survey(files: Sequence[Path], tolerated: int = 0) -> LabelSurvey:
    """Collects the values of these label images. Skips damaged files, which the stage `clips` reports.

    Also skips up to `tolerated` files that are not label images, such as photos.
    """
    result = LabelSurvey()
    errors: list[InputError] = []

    def read(path: Path) -> set[Value]:
        try:
            return _read_values(path)
        except InputError as error:
            errors.append(error)
            if len(errors) > min(tolerated, len(files) - 1):
                raise
            return set()

    title = "reading the labels" if len(files) > MANY_FILES else ""
    with ThreadPoolExecutor(machine.threads()) as threads:
        all_values = track(threads.map(read, files), title, len(files))
        for path, values in zip(files, all_values, strict=True):
            if not values <= result.values:
                result.examples.append(path)
            if values:
                result.readable.append(path)
            result.values |= values
            result.has_areas |= len(values) > 1
    if not result.readable:
        raise InputError(f"{files[0]}: neither this label image nor any other can be read: unpack them again")
    return result


def _read_values(path: Path) -> set[Value]:
    try:
        image = read_exact(path, (*MODES, "RGBA"), RULE)
    except BadFootage:
        return set()
    if image.mode[0] == "I":
        return {(VOID if value == -1 else value,) for value in np.unique(np.asarray(image)).tolist()}
    if is_deep(path) and (deep := read_16_bits(path)) is not None:
        pixels = np.zeros((*deep.shape[:2], 4), np.uint16)
        pixels[..., : deep.shape[2]] = deep
        return {*map(tuple, np.unique(pixels.view(np.uint64)).view(np.uint16).reshape(-1, 4).tolist())}
    colour_counts: Any = image.getcolors(MOST_OBJECTS)
    if colour_counts is None:
        raise InputError(f"{path}: {RULE}; this one has more than {MOST_OBJECTS} colours: {ADVICE}")
    if image.mode == "P":
        table = [*(image.getpalette() or []), *[0] * 768]
        return {(*table[3 * index : 3 * index + 3], 255, index) for _, index in colour_counts}
    return {(value,) if isinstance(value, int) else (*value, 255)[:4] for _, value in colour_counts}


def guess_packing(labels: LabelSurvey) -> params.Packing | None:
    """Returns how classes and objects are packed, or None if each value is a class: an id, or a colour."""
    are_grey = all(len({*colour}) == 1 for colour in labels.colours)
    has_tables = any(len(value) > len(CHANNELS) for value in labels.values)
    if are_grey and not has_tables and labels.has_areas and {value[0] for value in labels.values} == {0, VOID}:
        return params.Packing(classes="mask")
    if large := [value for value in labels.greys if VOID < value != LARGEST]:
        return guess_divisor(large, {value for value in labels.greys if 0 < value < VOID})
    if are_grey or not any(len(value) == len(CHANNELS) for value in labels.values):
        return None
    return _guess_channels(np.array([value[: len(CHANNELS)] for value in labels.values if len(value) > 1]))


def _guess_channels(values: np.ndarray) -> params.Packing | None:
    """Returns the packing with the classes in one channel and the objects in the others, or None.

    Numbers of objects can look like classes. But areas such as road have no number, so they show the channel of the
    classes.
    """
    used = [n for n in range(len(CHANNELS)) if np.ptp(values[:, n]) > 0]
    candidates = []
    for n in used:
        ids = {*values[:, n].tolist()} - {0, VOID, LARGEST}
        others = values[:, [other for other in used if other != n]]
        areas = np.count_nonzero(~others.any(axis=1) & (values[:, n] > 0))
        if not ids or max(ids) > VOID:
            continue
        is_no_colour = others.size == 0 or others.max() > VOID
        are_counted = (others == 1).any() and (areas > 1 or others.max() < SMALL_IDS)
        are_small = max(ids) < SMALL_IDS and (areas > 1 or len(ids) >= MANY_IDS)
        if is_no_colour or are_counted or are_small:
            candidates.append((areas, -len(ids), -n))
    if not candidates:
        return None
    best = -max(candidates)[2]  # the channel with most areas, then that with fewest ids, then the first
    return params.Packing.model_validate(
        {"classes": CHANNELS[best], "objects": [CHANNELS[n] for n in used if n != best]}
    )
