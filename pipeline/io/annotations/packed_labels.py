"""Reads label images as `source.packing` says: the class of each pixel, and the number of its object."""

from dataclasses import dataclass, field
from pathlib import Path

import numpy as np
from jaxtyping import Integer, UInt8, UInt16

from pipeline import params
from pipeline.errors import InputError
from pipeline.io.annotations.label_files import MODES, RULE, LabelImages
from pipeline.io.images import is_deep, read_exact
from pipeline.io.images.deep import read_16_bits
from pipeline.io.palettes import VOID

CHANNELS = ("red", "green", "blue", "alpha")
LARGEST = 2**16 - 1
NO_OBJECT = -1
DIVISORS = (10_000, 1000, 256, 100)
"""Datasets store class * divisor + number with these."""
SMALL_IDS = 64
"""Values below this look like ids. Colours have larger values."""

Labels = tuple[UInt8[np.ndarray, "h w"], UInt16[np.ndarray, "h w"] | None]
"""The class ids, and the ids of the objects if the files have any."""


@dataclass
class ObjectIds:
    """Gives the objects of a sequence their ids.

    An object keeps its number. If that is 0, too large, or taken by an object of another class, it gets a free id.
    """

    _ids: dict[tuple[int, int], int] = field(default_factory=dict)
    _taken: set[int] = field(default_factory=set)
    _spare: int = LARGEST

    def id_for(self, class_id: int, number: int) -> int:
        if (class_id, number) not in self._ids:
            while self._spare in self._taken:
                self._spare -= 1
            if not self._spare:
                raise InputError(
                    f"the labels of a sequence have more than {LARGEST} objects: divide it into several folders"
                )
            id_ = number if 0 < number <= LARGEST and number not in self._taken else self._spare
            self._ids[class_id, number] = id_
            self._taken.add(id_)
        return self._ids[class_id, number]


@dataclass(frozen=True)
class PackedLabels:
    """The label images of a sequence. Read them in their order."""

    images: LabelImages
    packing: params.Packing
    ids: ObjectIds = field(default_factory=ObjectIds)

    def read(self, path: Path) -> Labels:
        if self.packing.is_plain:
            return self.images.read(path), None
        classes, numbers = unpack(*read_values(path, self.packing), self.packing)
        if classes.min() < 0 or classes.max() > VOID:
            raise InputError(
                f"{path}: label ids are 0 to {VOID}, but source.packing gives values up to {classes.max()}"
            )
        label = classes.astype(np.uint8)
        if label.min() != VOID:
            label = self.images.palette.store_labels(label, str(path))
        if not self.packing.has_objects:
            return label, None
        is_object = (numbers != NO_OBJECT) & np.isin(label, self.images.palette.things)
        pairs, places = np.unique(numbers[is_object] * 256 + label[is_object], return_inverse=True)
        instance = np.zeros(label.shape, np.uint16)
        ids = np.array([self.ids.id_for(pair % 256, pair // 256) for pair in pairs.tolist()], np.uint16)
        instance[is_object] = ids[places]
        return label, instance


def read_values(path: Path, packing: params.Packing) -> tuple[Integer[np.ndarray, "h w c"], bool]:
    """Returns the values with all their bits, and whether they are indices of a colour table."""
    image = read_exact(path, (*MODES, "RGBA"), RULE)
    if image.mode in ("RGB", "RGBA") and is_deep(path) and (deep := read_16_bits(path)) is not None:
        return deep, False
    if packing.classes in CHANNELS:  # programs that shrink files give them a colour table
        return np.asarray(image.convert("RGBA")), False
    return np.atleast_3d(np.asarray(image.convert("L") if image.mode == "1" else image)), image.mode == "P"


def unpack(
    values: Integer[np.ndarray, "*pixels c"], are_indices: bool, packing: params.Packing
) -> tuple[Integer[np.ndarray, "*pixels"], Integer[np.ndarray, "*pixels"]]:
    """Returns the class of each pixel, and the number of its object or NO_OBJECT."""
    if packing.classes == "mask":
        value = values[..., :3].max(axis=-1).astype(np.int64)
        if are_indices:
            return np.where(value == VOID, VOID, value > 0), np.where(value > 0, value, NO_OBJECT)
        white_as_one = np.where(value == VOID, 1, value)
        return np.minimum(value, 1), np.where(value > 0, white_as_one, NO_OBJECT)
    class_channel = CHANNELS.index(packing.classes) if packing.classes in CHANNELS else 0
    value = values[..., class_channel].astype(np.int64)
    value[value == -1] = LARGEST
    if packing.divisor and packing.divide_all:
        classes = np.where(value == LARGEST, VOID, value // packing.divisor)
        return classes, np.where(value % packing.divisor, value, NO_OBJECT)
    value[value == LARGEST] = VOID
    if packing.divisor:
        is_object = value > VOID
        return np.where(is_object, value // packing.divisor, value), np.where(is_object, value, NO_OBJECT)
    numbers = np.zeros_like(value)
    for channel in packing.objects:
        numbers = (numbers << 8 * values.itemsize) + values[..., CHANNELS.index(channel)]
    return value, np.where(numbers >= packing.first_object, numbers, NO_OBJECT)


def guess_divisor(values: list[int], small: set[int]) -> params.Packing | None:
    """Returns the packing in which the values are class * divisor + number, or None if no divisor fits.

    Objects count from 0 or 1, so the right divisor leaves small remainders. `small`: the values below 255.
    """
    for divisor in DIVISORS:
        classes, numbers = np.divmod(values, divisor)
        starts = [numbers[classes == id_].min() for id_ in np.unique(classes)]
        # With a small divisor, they may be ids above 255. Then the smaller ids reach up to them.
        are_counted = (
            min(starts) < SMALL_IDS if divisor >= 1000 else max(starts) <= 1 and max(small, default=0) < divisor / 2
        )
        if classes.min() > 0 and classes.max() <= VOID and are_counted and numbers.max() < min(divisor / 2, 1000):
            num_areas = len({*classes} - {*classes[numbers > 0]})
            are_of_class_0 = small == {*range(1, len(small) + 1)}
            return params.Packing(classes="grey", divisor=divisor, divide_all=num_areas > 1 and are_of_class_0)
    return None
