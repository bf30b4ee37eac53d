"""Makes a palette of the classes that a labelling tool lists.

labelmap.txt       CVAT: a line `NAME:RED,GREEN,BLUE:PARTS:ACTIONS` for each class
class_names.txt    labelme: a name on each line, which begin with id 0. Its label images have the colours of Pascal VOC.
"""

import re
from collections.abc import Sequence
from pathlib import Path

from pipeline.errors import InputError, shown
from pipeline.io import palettes, tables
from pipeline.io.palettes import VOID, Class, Palette, colours
from pipeline.io.palettes.colours import Colour

LABELMAP, CLASS_NAMES = "labelmap.txt", "class_names.txt"
LINE = re.compile(r"(.+?)\s*:\s*(?:(\d+)\s*,\s*(\d+)\s*,\s*(\d+))?\s*(?::.*)?")

BACKGROUND, BLACK = "background", (0, 0, 0)
THINGS = {"animal", "ball", "bike", "cup", "cyclist", "human", "van", "vehicle"}
"""Classes with these names, and with those of the things in the built-in palettes, can be counted."""


def read(path: Path) -> Palette:
    lines = [line for line in map(str.strip, tables.read_text(path).split("\n")) if line and not line.startswith("#")]
    if path.name.lower() == LABELMAP:
        classes = [_class_of(line, n, path) for n, line in enumerate(lines)]
        if not any(name.lower() == BACKGROUND or colour == BLACK for name, colour in classes):
            classes.insert(0, (BACKGROUND, BLACK))
        return _palette(classes, str(path))
    names = [BACKGROUND if name == "_background_" else name for name in lines if name != "__ignore__"]
    table = [colours.of_voc(id_) for id_ in range(len(names))]
    if names and names[0].lower() != BACKGROUND:  # black would look like no label
        table[0] = colours.distinct(1, table)[0]
    return _palette(list(zip(names, table, strict=True)), str(path))


def of_names(names: Sequence[str], where: str) -> Palette:
    """For classes without ids and colours. Adds the background."""
    background = next((name for name in names if name.lower() == BACKGROUND), BACKGROUND)
    others = sorted({*names} - {background})
    return _palette([(background, BLACK), *zip(others, colours.distinct(len(others)), strict=True)], where)


def of_ids(ids: Sequence[int]) -> Palette:
    """For classes without names and colours."""
    return Palette("own", tuple(Class(id_, f"class {id_}", colours.of_voc(id_)) for id_ in ids), (VOID,))


def background_of(palette: Palette) -> int | None:
    return next((one.id for one in palette.classes if one.name.lower() == BACKGROUND), None)


def _class_of(line: str, number: int, path: Path) -> tuple[str, Colour]:
    match = LINE.fullmatch(line)
    if not match or any(int(value or 0) > 255 for value in match.groups()[1:]):
        raise InputError(f"{path}: the line {shown(line)} names no class: write NAME:RED,GREEN,BLUE:: with values up to 255")
    return match[1], (int(match[2]), int(match[3]), int(match[4])) if match[2] else colours.of_voc(number)


def _palette(classes: list[tuple[str, Colour]], where: str) -> Palette:
    if not 2 <= len(classes) <= VOID:
        raise InputError(f"{where}: has {len(classes)} classes, but a palette needs 2 to {VOID}")
    name_of: dict[Colour, str] = {}
    for name, colour in classes:
        if name_of.setdefault(colour, name) != name:
            raise InputError(f"{where}: {name_of[colour]} and {name} both have the colour {colour}: change one, and export again")
    things = THINGS | {one.name for known in ("camvid", "cityscapes", "voc") for one in palettes.load(known).classes if one.thing}
    made = (Class(id_, name, colour, thing=name.lower() in things, learned=name != "ignored") for id_, (name, colour) in enumerate(classes))
    return Palette("own", tuple(made), (VOID,))
