"""Tells the built-in palettes of streets apart.

They share their small ids: 0 is sky in CamVid, road among the training ids of Cityscapes, and unlabelled among its
label ids. But only the right palette puts the road at the bottom of the picture, and sky, houses and trees at the top.
"""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np
from jaxtyping import UInt8

from pipeline.errors import InputError
from pipeline.io.palettes import Palette, class_lists
from pipeline.io.plausibility import has_layout

STREETS = ("camvid", "cityscapes_train", "cityscapes", "carla", "carla_ue5", "carla_old")
RENDERED = "sample_street"
"""The palette of the bundled models. It is never guessed, because its first ids are Cityscapes' training ids."""

BELOW = {"road", "road line", "sidewalk", "pavement", "parking", "terrain", "car", "road marking"}
ABOVE = {"sky", "building", "vegetation", "tree", "window", "roof"}
"""Classes that cover most of the lowest third of a street, and of the highest third."""


def street_ids(palette: Palette) -> dict[str, list[int]]:
    """Returns the ids of BELOW, of ABOVE, and of the road."""
    classes = {"below": BELOW, "above": ABOVE, "road": {"road"}}
    ids = {part: [c.id for c in palette.classes if c.name in names] for part, names in classes.items()}
    if palette.name == "carla_old":
        ids["above"].append(0)  # before version 0.9.10, the sky is unlabelled
    return ids


def looks_like_street(labels: Sequence[UInt8[np.ndarray, "_ _"]], palette: Palette) -> bool:
    ids = street_ids(palette)
    return has_layout(labels, ids["below"], ids["above"])


def named_palette(name: str, labels: Sequence[np.ndarray]) -> Palette:
    """Loads what `--palette` names. Of CARLA's, it loads the version that suits these labels."""
    palette = class_lists.load("carla_ue5" if name == "carla" else name)  # it only adds a class
    if name == "carla_old":
        unlabelled, *others = palette.classes
        sky = next(c.id for c in others if c.name == "sky")
        if not any(sky in label for label in labels):
            return replace(palette, classes=(replace(unlabelled, name="sky"), *others))
    return palette


def single_palette(names: Sequence[str], folder: Path) -> str | None:
    """Returns the palette in which the labels look like a street, or None. Raises InputError for several `names`."""
    names = [name for name in names if name != "carla_ue5" or "carla" not in names]
    if len(names) > 1:
        choices = " or ".join(f"--palette {name}" for name in names)
        raise InputError(
            f"{folder}: the ids of the labels make a street in several palettes: choose one with {choices}"
        )
    return next(iter(names), None)
