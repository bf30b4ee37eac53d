"""Matches class names between palettes and detectors, ignoring case and separators.

class_names.csv lists the synonyms of each class, and its fallbacks: the classes that can replace it, the best first.
"""

import csv
import re
import unicodedata
from functools import cache
from pathlib import Path

from pipeline.io.palettes.palette import Class, Palette

PEOPLE = ("person", "pedestrian", "rider", "bicyclist")
VEHICLES = ("car", "truck", "bus", "caravan", "trailer")
TWO_WHEELERS = ("bicycle", "motorcycle", "motorbicycle", "tricycle", "bicyclist")
CONFUSED_WITH = {
    **{"person": PEOPLE, "rider": PEOPLE},
    **{"car": VEHICLES, "truck": VEHICLES, "bus": (*VEHICLES, "train"), "train": ("train", "bus")},
    **{"bicycle": TWO_WHEELERS, "motorcycle": TWO_WHEELERS},
}
"""Class of a detector -> the labels that its objects often have."""
CONFUSED_LABELS = {label for labels in CONFUSED_WITH.values() for label in labels}


@cache
def canonical(name: str) -> str:
    """Returns the same text for all spellings and synonyms of a class."""
    spelling = _normalize(name.partition(",")[0])  # ADE20K has `car, auto, automobile`
    return next((main for main, synonyms in _column("synonyms").items() if spelling in synonyms), spelling)


def closest_class(name: str, palette: Palette) -> Class | None:
    """Returns the class with this name, or else with another spelling of it, a synonym, or a fallback.

    A name such as Mapillary's `Lane Marking - Dashed Line` also matches the class before the dash.
    """
    matches = [c for key in (str, _normalize, canonical) for c in palette.classes if key(c.name) == key(name)]
    matches += [c for fallback in _fallbacks(name) for c in palette.classes if canonical(c.name) == fallback]
    general, dash, _ = name.partition(" - ")
    return next(iter(matches), closest_class(general, palette) if dash else None)


def allowed_labels(name: str, palette: Palette) -> list[int]:
    """Returns the label ids that a detected object of this class may have."""
    wanted = {*map(canonical, CONFUSED_WITH.get(name, (name,)))}
    return [c.id for c in palette.classes if c.thing and wanted & _detected_as(c.name)]


def _detected_as(name: str) -> set[str]:
    """A class that detectors lack, such as van, is also detected as its first fallback."""
    return {canonical(name), *([] if canonical(name) in CONFUSED_LABELS else _fallbacks(name)[:1])}


def _fallbacks(name: str) -> list[str]:
    return _column("fallbacks").get(canonical(name), [])


def _normalize(name: str) -> str:
    return re.sub(r"[\s_./()-]+", "", unicodedata.normalize("NFC", name).casefold())


@cache
def _column(title: str) -> dict[str, list[str]]:
    rows = csv.DictReader(Path(__file__).with_suffix(".csv").read_text(encoding="utf-8").splitlines())
    return {_normalize(row["name"]): [*filter(None, map(_normalize, row[title].split(";")))] for row in rows}
