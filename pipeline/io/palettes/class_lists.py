"""Makes a palette of the classes that a labelling tool or a dataset lists.

labelmap.txt       CVAT: a line `NAME:RED,GREEN,BLUE:PARTS:ACTIONS` for each class
class_names.txt    labelme: a name on each line, which begin with id 0. Its label images have the colours of Pascal VOC.
colors.txt         Virtual KITTI 2: a line `NAME RED GREEN BLUE` for each class. The name may also come last.
*.csv, *.txt       a table, with or without colours: see class_tables.py
*.json             VSPW: the id of each name. Hugging Face: the name of each id. Mapillary Vistas: a list `labels`.

`vid2vid new` saves the palette in the project, so that users can mark the countable classes, and an update cannot
change the cache keys that depend on the palette.
"""

import json
import re
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from pipeline import paths
from pipeline.errors import InputError, as_input_error, short_repr
from pipeline.io import palettes
from pipeline.io.palettes import VOID, Class, Palette, class_tables, colours
from pipeline.io.palettes.class_names import canonical
from pipeline.io.palettes.colours import Colour
from pipeline.runtime.progress import notice
from pipeline.runtime.text import read_text

LABELMAP, CLASS_NAMES = "labelmap.txt", "class_names.txt"
COLOUR_LISTS = ("colors.txt", "label_colors.txt", "class_dict.csv")
LISTS = (LABELMAP, CLASS_NAMES, *COLOUR_LISTS, "label_num_dic_final.json", "_classes.csv", "objectinfo150.txt")
"""The names of the files that are looked for."""
LINE = re.compile(r"(.+?)\s*:\s*(?:(\d+)\s*,\s*(\d+)\s*,\s*(\d+))?\s*(?::.*)?")

BACKGROUND = "background"
BLACK = (0, 0, 0)
THINGS = {"animal", "ball", "cup", "van"}
"""Classes with these names, and with those of the things in the built-in palettes, can be counted."""


def load(name: str, void: Sequence[int] = ()) -> Palette:
    """Loads what `--palette` names: a list of classes, a built-in palette or a palette file."""
    return read(paths.raw(name), void) if name.lower().endswith((".txt", ".csv", ".json")) else palettes.load(name)


def read(path: Path, void: Sequence[int] = ()) -> Palette:
    """Reads a list of classes in any of the formats above. `void`: the ids in a JSON file that mean no label."""
    if path.suffix.lower() == ".json":
        return _read_json(path, void)
    lines = [line for line in map(str.strip, read_text(path).split("\n")) if line and not line.startswith("#")]
    if path.name.lower() == LABELMAP:
        return _parse_labelmap(lines, path)
    try:
        rows = class_tables.read(path)
    except InputError:  # other columns of numbers can look like colours
        if not class_tables.read_numbered(path):
            raise
        rows = []
    if rows := rows or _with_colours(class_tables.read_numbered(path), path):
        return _palette_from_table(rows, path)
    if path.suffix.lower() == ".csv":
        raise InputError(f"{path}: a table of classes needs the columns name, red, green and blue, or id and name")
    return _parse_class_names(lines, path)


def _with_colours(classes: list[tuple[int, str]], path: Path) -> list[class_tables.ClassRow]:
    """Gives each class the colour that its id has in Pascal VOC. Leaves out negative ids, which mean no label."""
    if large := [id_ for id_, _ in classes if id_ > VOID]:
        raise InputError(f"{path}: has the id {large[0]}, but ids end at {VOID}: renumber the classes and the labels")
    if canonical(last := dict(classes).get(VOID, "void")) != canonical("void"):
        raise InputError(f"{path}: {last} has the id {VOID}, which means no label: renumber it, or name it void")
    rows = [class_tables.ClassRow(name, colours.voc_colour(id_), id_) for id_, name in classes if 0 <= id_ < VOID]
    (visible,) = colours.distinct_colours(1, [row.colour for row in rows])  # black would look like no label
    return [row._replace(colour=visible) if row.id == 0 and row.name.lower() != BACKGROUND else row for row in rows]


def _read_json(path: Path, void: Sequence[int]) -> Palette:
    with as_input_error(f"{path}: is not valid JSON"):
        listed = json.loads(read_text(path))
    try:
        if isinstance(listed, list):
            listed = {class_["name"]: class_["id"] for class_ in listed}
        if isinstance(listed.get("labels"), list):
            return Palette("own", tuple(_mapillary_class(*label) for label in enumerate(listed["labels"])), (VOID,))
        listed = listed.get("id2label", listed)
        has_id_values = all(str(value).strip().isdecimal() or isinstance(value, float) for value in listed.values())
        pairs = [(id_, name) for name, id_ in listed.items()] if has_id_values else listed.items()
        return _palette_from_named_ids({int(id_): name for id_, name in pairs}, void)
    except AttributeError, KeyError, TypeError, ValueError:
        raise InputError(
            f"{path}: does not have an id up to {VOID} for each name: "
            """use {"car": 3}, {"3": "car"}, or a config file of Mapillary Vistas"""
        ) from None


def _mapillary_class(id_: int, label: dict[str, Any]) -> Class:
    return Class(id_, label["readable"], label["color"], thing=label["instances"], learned=label.get("evaluate", True))


def _palette_from_named_ids(name_of: dict[int, str], void: Sequence[int]) -> Palette:
    numbered, things = palette_from_ids(sorted(name_of), void), _names_of_things()
    classes = tuple(replace(c, name=name_of[c.id], thing=canonical(name_of[c.id]) in things) for c in numbered.classes)
    return replace(numbered, classes=classes)


def _parse_labelmap(lines: list[str], path: Path) -> Palette:
    classes = [_parse_labelmap_line(line, n, path) for n, line in enumerate(lines)]
    if not any(name.lower() == BACKGROUND or colour == BLACK for name, colour in classes):
        classes.insert(0, (BACKGROUND, BLACK))
    return _make_palette(classes, str(path))


def _palette_from_table(rows: list[class_tables.ClassRow], path: Path) -> Palette:
    ids = [number if row.id is None else row.id for number, row in enumerate(rows)]
    if twice := [id_ for id_ in ids if ids.count(id_) > 1 and (id_ != VOID or min(ids) == VOID)]:
        raise InputError(f"{path}: several classes have the id {twice[0]}: give each its own")
    palette = _make_palette([(row.name, row.colour) for row in rows], str(path))
    names = [row.name for row in rows]
    if repeated := [name for name in names if names.count(name) > 1]:
        notice(f"warning: {path}: several classes are named {repeated[0]}: put distinct names in a column `name`")
    classes = (replace(c, id=id_) for c, id_ in zip(palette.classes, ids, strict=True) if id_ != VOID)
    return replace(palette, classes=tuple(classes))


def _parse_class_names(lines: list[str], path: Path) -> Palette:
    names = [BACKGROUND if name == "_background_" else name for name in lines if name != "__ignore__"]
    table = [colours.voc_colour(id_) for id_ in range(len(names))]
    if names and names[0].lower() != BACKGROUND:  # black would look like no label
        table[0] = colours.distinct_colours(1, table)[0]
    return _make_palette(list(zip(names, table, strict=True)), str(path))


def palette_from_names(names: Sequence[str], where: str) -> Palette:
    """Makes a palette for classes without ids and colours. Adds the background."""
    background = next((name for name in names if name.lower() == BACKGROUND), BACKGROUND)
    others = sorted({*names} - {background})
    return _make_palette([(background, BLACK), *zip(others, colours.distinct_colours(len(others)), strict=True)], where)


def palette_from_ids(ids: Sequence[int], void: Sequence[int] = ()) -> Palette:
    """Makes a palette for classes without names and colours."""
    classes = (Class(id_, f"class {id_}", colours.voc_colour(id_)) for id_ in ids if id_ not in (*void, VOID))
    return Palette("own", tuple(classes), (*void, VOID))


def palette_from_objects(id_of: dict[str, int], where: str) -> Palette:
    """Makes a palette for the classes of outlines.

    They keep their ids if these fit, and the background gets the first free one.
    """
    if len(id_of) >= VOID:
        raise InputError(
            f"{where}: has {len(id_of)} classes, but a palette has at most {VOID} with the background: join some"
        )
    if len({*id_of.values()} & {*range(VOID)}) < len(id_of):
        notice(
            f"{where}: the ids of the classes repeat or exceed {VOID - 1}, so they are counted anew. Their names stay."
        )
        id_of = {name: id_ for id_, name in enumerate(id_of, start=1)}
    coloured = zip(id_of.items(), colours.distinct_colours(len(id_of)), strict=True)
    classes = [Class(id_, name, colour, thing=name.lower() != BACKGROUND) for (name, id_), colour in coloured]
    if all(c.thing for c in classes):
        classes.append(Class(min({*range(VOID)} - {*id_of.values()}), BACKGROUND, BLACK))
    return Palette("own", tuple(sorted(classes, key=lambda c: c.id)), (VOID,))


def background_id(palette: Palette) -> int | None:
    return next((c.id for c in palette.classes if c.name.lower() == BACKGROUND), None)


def _parse_labelmap_line(line: str, number: int, path: Path) -> tuple[str, Colour]:
    match = LINE.fullmatch(line)
    if not match or any(int(value or 0) > 255 for value in match.groups()[1:]):
        raise InputError(
            f"{path}: the line {short_repr(line)} names no class: write NAME:RED,GREEN,BLUE:: with values up to 255"
        )
    name, red, green, blue = match.groups()
    colour = (int(red), int(green), int(blue)) if red else colours.voc_colour(number)
    return name, colour


def _make_palette(classes: list[tuple[str, Colour]], where: str) -> Palette:
    if not 2 <= len(classes) <= VOID:
        raise InputError(f"{where}: has {len(classes)} classes, but a palette needs 2 to {VOID}")
    name_of: dict[Colour, str] = {}
    for name, colour in classes:
        if name_of.setdefault(colour, name) != name:
            raise InputError(
                f"{where}: {name_of[colour]} and {name} both have the colour {colour}: change one, and export again"
            )
    things = _names_of_things()
    made = (
        Class(id_, name, colour, thing=canonical(name) in things, learned=name != "ignored")
        for id_, (name, colour) in enumerate(classes)
    )
    return Palette("own", tuple(made), (VOID,))


def _names_of_things() -> set[str]:
    built_in = [palettes.load(name) for name in ("camvid", "cityscapes", "voc")]
    return {*map(canonical, THINGS | {c.name for palette in built_in for c in palette.classes if c.thing})}
