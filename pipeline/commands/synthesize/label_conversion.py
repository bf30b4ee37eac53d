"""Recognises the palette of the label images in `--maps`, and converts them to the classes of the model."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np
import scipy  # loads ndimage on first use, which is slow

from pipeline.errors import InputError
from pipeline.io.annotations import street_palettes
from pipeline.io.annotations.street_palettes import RENDERED, STREETS, alternative_to_rendered, better_palette
from pipeline.io.palettes import VOID, Palette, class_lists
from pipeline.io.palettes.class_names import canonical, closest_class
from pipeline.preprocessing.clips.sources import SourceFrame
from pipeline.runtime.progress import notice


def choose_palette(labels: Sequence[Path], own: Palette, chosen: str) -> Palette:
    """Returns the palette of the label images: the `chosen` one, one that fits better, or the model's `own`."""
    if chosen == own.name:
        return own
    if chosen:
        return street_palettes.load_for_conversion(labels, chosen) if chosen in STREETS else class_lists.load(chosen)
    if better := better_palette(labels, own.name):
        notice(
            f"The labels have the ids of {better}, and are converted to those of the model; "
            f"--palette {own.name} keeps them"
        )
        return street_palettes.load_for_conversion(labels, better)
    if own.name == RENDERED and (other := alternative_to_rendered(labels)):
        raise InputError(
            f"{labels[0].parent}: the labels fit both {own.name} and {other}, which give their ids other meanings: "
            f"add --palette {other} or --palette {own.name}"
        )
    if street_palettes.lacks_street(labels, own.name):
        raise InputError(
            f"{labels[0].parent}: the labels show no street in {own.name} or in another built-in palette: "
            f"name their palette or their list of classes with --palette, or confirm with --palette {own.name}"
        )
    return own


class LabelConverter:
    """Gives each class the model's closest class. The pixels of other classes take the nearest known label."""

    def __init__(self, given: Palette, wanted: Palette) -> None:
        if wanted.name == RENDERED and given != wanted:  # rendered streets show too little terrain to learn it
            wanted = replace(wanted, classes=tuple(c for c in wanted.classes if c.name != "terrain"))
        self._new_ids = np.full(VOID + 1, VOID, np.uint8)
        self._is_filled = np.zeros(VOID + 1, bool)
        self._unreported: dict[int, str] = {}
        for id_, name in (given.names() | {VOID: "void"}).items():
            if id_ != VOID and (match := closest_class(name, wanted)):
                self._new_ids[id_] = id_ if given == wanted else match.id  # a palette may repeat a name
                if canonical(match.name) != canonical(name):
                    self._unreported[id_] = f"{name} -> {match.name}"
            elif wanted.name == RENDERED or canonical(name) != canonical("void"):  # the renderer labels every pixel
                self._is_filled[id_] = True
                self._unreported[id_] = f"{name} -> nearest label"

    def convert(self, frame: SourceFrame, file: str) -> SourceFrame:
        assert frame.label is not None
        if occurring := [id_ for id_ in self._unreported if id_ in frame.label]:
            notice(f"Classes that the model lacks are replaced: {', '.join(map(self._unreported.pop, occurring))}")
        label, holes = self._new_ids[frame.label], self._is_filled[frame.label]
        if not holes.any():
            return replace(frame, label=label)
        if label.min() == VOID:
            raise InputError(f"{file}: has no class that the model knows: correct --palette, or remove this map")
        rows, columns = scipy.ndimage.distance_transform_edt(label == VOID, return_distances=False, return_indices=True)
        instance = None if frame.instance is None else np.where(holes, frame.instance[rows, columns], frame.instance)
        return replace(frame, label=np.where(holes, label[rows, columns], label), instance=instance)
