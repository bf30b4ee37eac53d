"""Reads instance images, which have the id of an object at each pixel."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

import numpy as np
from jaxtyping import UInt8, UInt16

from pipeline.errors import InputError
from pipeline.io.annotations.label_files import sample_files
from pipeline.io.images import read_exact, read_mode

RULE = "an instance image has one channel of 8 or 16 bits with the ids of objects, and no colours"

NO_OBJECT = 255
"""The value in images of 8 bits for pixels without an object."""

FIRST_OBJECT = 1000
"""In Cityscapes, single objects have the ids 1000 * class + n.
Smaller ids are classes, of areas such as road and of groups."""

NO_CLASS = range(256, FIRST_OBJECT)
"""Cityscapes never has these ids."""


@dataclass(frozen=True)
class InstanceImages:
    """The instance images of a sequence."""

    files: Sequence[Path]
    zero_is_object: bool = False
    """Whether an object can have the id 0 in images of 8 bits. Then 1 is added to all ids."""
    exact: bool = False
    """Whether all ids but 0 in images of 16 bits are objects, even if they look like those of Cityscapes."""

    def read(self, path: Path) -> UInt16[np.ndarray, "h w"]:
        """Returns the ids of objects, and 0 elsewhere, also for the areas and groups of Cityscapes."""
        ids = _read_ids(path)
        if ids.dtype == np.uint8:
            return np.where(ids == NO_OBJECT, 0, ids.astype(np.uint16) + self.zero_is_object).astype(np.uint16)
        if not self.exact and self._has_cityscapes_ids:
            return np.where(ids < FIRST_OBJECT, np.uint16(0), ids)
        return ids

    def decode(self, path: Path) -> np.ndarray:
        """Does what `read` does, but returns the channels of a coloured image, such as one of an instance camera."""
        if read_mode(path) in ("RGB", "RGBA"):
            return np.asarray(read_exact(path, ("RGB", "RGBA"), RULE))
        return self.read(path)

    @cached_property
    def _has_cityscapes_ids(self) -> bool:
        ids = {id_ for path in sample_files(self.files) for id_ in np.unique(_read_ids(path)).tolist()}
        return max(ids) >= FIRST_OBJECT and ids.isdisjoint(NO_CLASS)


def find_background_id(files: Sequence[Path], default: int = NO_OBJECT) -> int:
    """Returns which of 0 and 255 stands for "no object" in images of 8 bits: the more frequent one.

    Reads only a few of them.
    """
    counts = np.zeros(NO_OBJECT + 1, np.int64)
    with suppress(InputError):  # reading the frames reports it
        for ids in map(_read_ids, sample_files(files)[::4]):
            if ids.dtype == np.uint8:
                counts += np.bincount(ids.ravel(), minlength=len(counts))
    return max((default, 0, NO_OBJECT), key=lambda value: counts[value])


def _read_ids(path: Path) -> UInt8[np.ndarray, "h w"] | UInt16[np.ndarray, "h w"]:
    ids = np.asarray(read_exact(path, ("1", "L", "P", "I;16", "I;16B", "I"), RULE))
    if ids.min() < 0 or ids.max() >= 2**16:
        raise InputError(f"{path}: {RULE}; this one has ids from {ids.min()} to {ids.max()}")
    return ids.astype(np.uint8 if ids.dtype.itemsize == 1 else np.uint16)


def read_instance_ids(path: Path, *, single: range) -> UInt16[np.ndarray, "h w"]:
    """Reads 16 bits. Only the ids in the range `single` are objects, and others become 0."""
    ids = np.asarray(read_exact(path, ("I;16", "I;16B", "I"), "an instance image has one channel of 16 bits"))
    return np.where((ids >= single.start) & (ids < single.stop), ids, 0).astype(np.uint16)
