"""Reads label images, which have the id or the colour of a class at each pixel.

In an image with a colour table, the indices may be ids. But some programs number the colours of each file anew, and
then only the colours show the classes. So a few images of the sequence are compared first. GIF encoders renumber the
table alike in all files, so their indices are never used. Simulators and panoptic datasets have the id in one colour
channel, and may have the number of the object in the others.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from math import ceil
from pathlib import Path
from typing import Any

import numpy as np
from jaxtyping import UInt8
from PIL import Image

from pipeline.errors import InputError
from pipeline.io.images import is_deep, read_exact, read_mode
from pipeline.io.images.deep import read_16_bits
from pipeline.io.images.files import GIF
from pipeline.io.palettes import VOID, Palette
from pipeline.io.palettes.colours import voc_colour

RULE = "a label image has the id or the colour of a class at each pixel"

ADVICE = "save class ids in one channel, without smoothing, or use a palette with these colours"

SAMPLE_SIZE = 20
"""The number of images of a sequence that are compared."""

Colour = tuple[int, ...]
"""RGB"""

BLACK = (0, 0, 0)
"""Pixels without a label, unless a class is black. `Palette.paint` draws them like this, too."""

NO_TABLE = -1
"""Stands for an index in images without a colour table."""

MODES = ("1", "L", "I;16", "I;16B", "I", "P", "RGB")
CHANNELS = ("red", "green", "blue")

MOST_COLOURS = 256
"""An image with a colour for each class has at most this many colours."""
MOST_OBJECTS = 4096
"""An image with a colour for each object has at most this many colours."""

PANOPTIC_IDS = {*range(64), VOID}
"""If several channels are used, that of the classes must have such small values. Colours have larger ones."""


@dataclass(frozen=True)
class LabelImages:
    """The label images of a sequence."""

    files: Sequence[Path]
    palette: Palette
    new_ids: dict[int, int] | None = None
    """Id in the files -> id in the palette. None: they are the same."""
    known_coding: str = ""
    """See `coding`. Empty: some of the files are compared."""
    compare_all: bool = False
    _table: dict[int, Colour] = field(default_factory=dict)
    """The colour of each index that was read as an id."""

    def read(self, path: Path) -> UInt8[np.ndarray, "h w"]:
        """Returns ids of the palette.

        If all pixels are 255, the frame has no labels, whatever 255 means in the palette.
        """
        has_channel = read_mode(path) in ("RGB", "RGBA") and self.coding in CHANNELS
        image = _open(path, "RGBA").getchannel(CHANNELS.index(self.coding)) if has_channel else _open(path)
        has_no_indices = image.mode == "RGB" or _is_gif(path)
        if image.mode in ("P", "RGB") and (self.coding == "colour" or (self.coding == "index" and has_no_indices)):
            return self._labels_of_colours(image, path)
        ids = self._ids(image, path)
        return ids if ids.min() == VOID else self.palette.store_labels(ids, str(path), self.new_ids)

    def decode(self, path: Path) -> np.ndarray:
        """Returns the values of the pixels. Of a colour table, it returns what shows the classes."""
        image = _open(path, "RGBA")
        if image.mode in ("RGB", "RGBA"):
            deep = read_16_bits(path) if is_deep(path) else None
            return np.asarray(image) if deep is None else deep
        if image.mode == "P" and _is_gif(path):
            return self.read(path)
        if image.mode == "P" and self.coding == "colour":
            return np.asarray(image.convert("RGB"))
        return self._ids(image, path) if image.mode in ("1", "P") else np.asarray(image)

    @cached_property
    def coding(self) -> str:
        """What shows the class in coloured images.

        That is the `index` in the colour table, a `grey` value that is an id, the `colour`, or the id in one of the
        CHANNELS.
        """
        if self.known_coding:
            return self.known_coding
        entries = {(index, colour) for index, colour in self._entries if index not in self.palette.void}
        colours = {colour for _, colour in entries}
        have_tables = all(index != NO_TABLE for index, _ in entries)
        same_table = have_tables and len(dict(entries)) == len(entries)
        if have_tables and self._are_ids(entries):
            return "index"
        # some classes have the same colour, so only the index tells them apart
        if same_table and len(colours) < len(entries):
            return "index"
        if colours - {BLACK} and not self.unknown_colours:
            return "colour"
        if greys := _grey_values(colours):
            return "grey" if have_tables or greys - {0, VOID} else "colour"
        if not have_tables and (channel := self._channel_of_ids(colours)):
            return channel
        mismatched = {colour for index, colour in entries if colour != self._colours_by_id.get(index)}
        of_other_classes = mismatched - self.unknown_colours
        return "index" if same_table and len(of_other_classes) <= len(colours) / 2 else "colour"

    def _channel_of_ids(self, colours: set[Colour]) -> str | None:
        """Returns the channel whose values are ids of the palette, or None.

        Numbers of objects can look like ids, too.
        But areas such as road have no number, so they show the channel of the classes.
        """
        ids = {*self.palette.names(), *self.palette.void, VOID}
        values = [{colour[n] for colour in colours} for n in range(len(CHANNELS))]
        used = [n for n, of_channel in enumerate(values) if of_channel != {0}]
        if len(used) == 1:
            only = used[0]
            has_class = bool(values[only] - {0, VOID})
            return CHANNELS[only] if has_class and values[only] <= ids else None
        fitting = [n for n in used if values[n] <= ids & PANOPTIC_IDS and len(values[n] - {VOID}) > 1]
        # for each channel, the number of colours that are 0 in all other channels
        areas = {n: sum(sum(colour) == colour[n] for colour in colours) for n in fitting}
        best = [n for n in fitting if areas[n] == max(areas.values())]
        return CHANNELS[best[0]] if len(best) == 1 else None

    def _are_ids(self, entries: set[tuple[int, Colour]]) -> bool:
        """Returns whether the indices of a colour table are ids.

        They are if all have the colours of their classes, those of Pascal VOC, or evenly spaced greys.
        """
        step = max([0, *_grey_values(colour for _, colour in entries)]) / max([1, *(index for index, _ in entries)])
        return all(
            colour in (self._colours_by_id.get(index), voc_colour(index))
            or max(abs(value - index * step) for value in colour) <= 1
            for index, colour in entries
        )

    @cached_property
    def _colours_by_id(self) -> dict[int, Colour]:
        """Id in the files -> colour in the palette."""
        colours: dict[int, Colour] = {c.id: c.colour for c in self.palette.classes}
        return {old: colours[new] for old, new in self.new_ids.items()} if self.new_ids else colours

    @cached_property
    def unknown_colours(self) -> set[Colour]:
        """Colours in some of the images that the palette does not have."""
        return {colour for _, colour in self._entries} - {c.colour for c in self.palette.classes} - {BLACK}

    @cached_property
    def _entries(self) -> set[tuple[int, Colour]]:
        """The indices that some images use, with their colours.

        Images without a colour table have the index NO_TABLE.
        """
        coloured = [path for path in self.files if read_mode(path) in ("P", "RGB", "RGBA")]
        compared = coloured if self.compare_all else sample_files(coloured)
        return {entry for path in compared for entry in _used_colours(_open(path, "RGBA"), path, MOST_OBJECTS)}

    def _ids(self, image: Image.Image, path: Path) -> UInt8[np.ndarray, "h w"]:
        if image.mode == "1":
            return np.where(np.asarray(image), 1 if self._all_have_one_bit else VOID, 0).astype(np.uint8)
        if image.mode in ("P", "RGB"):
            self._require_same_coding(image, path)
            return np.asarray(image.convert("L") if self.coding == "grey" else image)
        ids = np.asarray(image)
        if ids.itemsize > 1:
            ids = np.where((ids == 2**16 - 1) | (ids.astype(np.int64) == -1), VOID, ids)
        if ids.min() < 0 or ids.max() > VOID:
            raise InputError(
                f"{path}: label ids are 0 to {VOID}, but this image has values from {ids.min()} to {ids.max()}"
            )
        return ids.astype(np.uint8)

    def _require_same_coding(self, image: Image.Image, path: Path) -> None:
        """Raises InputError if a coloured image shows its classes in another way than the other images."""
        for index, colour in _used_colours(image, path):
            if self.coding == "grey" and not _grey_values([colour]):
                raise InputError(
                    f"{path}: {RULE}; other images have grey values that are ids, but this one has the colour {colour}"
                )
            if self.coding == "index" and self._table.setdefault(index, colour) != colour:
                raise InputError(
                    f"{path}: {RULE}; index {index} is {colour} here, but {self._table[index]} in other files: {ADVICE}"
                )

    def _labels_of_colours(self, image: Image.Image, path: Path) -> UInt8[np.ndarray, "h w"]:
        label_of: dict[Colour, int] = {BLACK: VOID}
        label_of.update((c.colour, c.id) for c in reversed(self.palette.classes))
        if _is_gif(path) and self._have_voc_colours:
            label_of = self._labels_of_voc_colours
        colours = {colour for _, colour in _used_colours(image, path)}
        if unknown := colours - label_of.keys():
            number = "" if len(unknown) == 1 else f", like {len(unknown) - 1} others,"
            raise InputError(
                f"{path}: {RULE}; the colour {min(unknown)}{number} is not in palette {self.palette.name}: {ADVICE}"
            )
        order = sorted(colours)
        as_one_number = np.array([1 << 16, 1 << 8, 1])
        place = np.searchsorted(order @ as_one_number, np.asarray(image.convert("RGB")) @ as_one_number)
        return np.array([label_of[colour] for colour in order], np.uint8)[place]

    @cached_property
    def _have_voc_colours(self) -> bool:
        """Most programs give ids the colours of Pascal VOC. In a GIF file, only these colours tell the ids."""
        if self.unknown_colours:
            return self.unknown_colours <= self._labels_of_voc_colours.keys()
        return all(c.colour == voc_colour(c.id) for c in self.palette.classes if c.id)  # 0 is not drawn black

    @cached_property
    def _labels_of_voc_colours(self) -> dict[Colour, int]:
        ids = self.new_ids or {c.id: c.id for c in self.palette.classes}
        return {voc_colour(old): new for old, new in (dict.fromkeys([*self.palette.void, VOID], VOID) | ids).items()}

    @cached_property
    def _all_have_one_bit(self) -> bool:
        """Whether all images have one bit.

        If only some have, a program has made them smaller, and white is still 255.
        """
        return all(read_mode(path) == "1" for path in self.files)


def sample_files(files: Sequence[Path], most: int = SAMPLE_SIZE) -> Sequence[Path]:
    """Returns some of the files, evenly spread."""
    return files[:: ceil(len(files) / most) or 1]


def _open(path: Path, *more_modes: str) -> Image.Image:
    return read_exact(path, (*MODES, *more_modes), RULE)


def _is_gif(path: Path) -> bool:
    return path.suffix.lower() == GIF


def _grey_values(colours: Iterable[Colour]) -> set[int]:
    """Returns the values of the colours, or nothing if one of them is not grey."""
    values = [{*colour} for colour in colours]
    return set().union(*values) if all(len(channels) == 1 for channels in values) else set()


def _used_colours(image: Image.Image, path: Path, most: int = MOST_COLOURS) -> set[tuple[int, Colour]]:
    """Returns the colours in an image, with their index in the colour table."""
    used: list[tuple[int, Any]] | None = image.getcolors(most)
    if used is None:
        raise InputError(f"{path}: {RULE}; this one has more than {MOST_COLOURS} colours: {ADVICE}")
    if image.mode != "P":
        return {(NO_TABLE, colour[:3]) for _, colour in used}
    table = np.reshape(image.getpalette() or [], (-1, 3)).tolist()
    return {(index, tuple(table[index]) if index < len(table) else BLACK) for _, index in used}
