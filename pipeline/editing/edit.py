"""Decides which layers carry the keys of a shot: each part of a key in the simplest way that holds.

A grade is a table of colours. A local change is paint if it can be followed as a surface. Only the rest needs the look's network.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

import cv2
import numpy as np

from pipeline.editing.blending import Change
from pipeline.editing.grade import ColourTable, Grade
from pipeline.editing.keys import MOSTLY, Key, with_margin
from pipeline.editing.layers import Layer, Shot
from pipeline.editing.look import Look
from pipeline.editing.paint import Paint, Place, is_surface
from pipeline.editing.splitting import Mask, SplitKey, fit_table, outside, split
from pipeline.io.images.pixels import Picture, as_levels

SAME_GRADE = 0.5
"""In levels of 255. Keys share one table if that misses none of them by more, on average, than their own tables do plus this much."""
UNREACHABLE = 6.0
"""In levels. The look lies below the grade. A place whose colours the grade misses by more, such as red on black and white, is paint."""


@dataclass
class Edit:
    """The keys of a shot, taken apart."""

    tables: dict[int, ColourTable] = field(default_factory=dict)
    places: list[Place] = field(default_factory=list)
    rest: dict[int, Key] = field(default_factory=dict)
    """The keys of the look. Its network is trained on them, and on nothing else."""

    @classmethod
    def of(cls, keys: Mapping[int, Key], shot: Shot) -> "Edit":
        """Follows the local changes through the shot, to see which are paint."""
        splits, looks = _split_all(keys)
        edit = cls(_tables(splits), rest=looks)
        candidates = [place for t, one in splits.items() for place in edit._candidates(t, one, shot)]
        tracks = Paint(candidates).follow(shot)
        for place in candidates:
            ungraded = edit._ungraded(place)
            if keys[place.t].carry == "paint" or ungraded is None or is_surface(place, tracks[place.name], shot):
                edit.places.append(place)
            else:
                edit._add_to_rest(place, ungraded)
        edit.rest = dict(sorted(edit.rest.items()))
        return edit

    @property
    def is_only_look(self) -> bool:
        return not self.tables and not self.places

    def layers(self, network: Callable[[Picture], Change]) -> list[Layer]:
        """`network` is only called if there is a rest."""
        layers: list[Layer] = [Look(network, self.rest)] if self.rest else []
        if self.tables:
            layers.append(Grade(self.tables))
        if self.places:
            layers.append(Paint(self.places))
        return layers

    def described(self, t: int) -> str:
        """Says what was found in the key at frame t."""
        count = sum(place.t == t for place in self.places)
        found = ["a grade"] if t in self.tables else []
        if count:
            found.append("paint in 1 place" if count == 1 else f"paint in {count} places")
        if t in self.rest:
            found.append("a look, which needs a training")
        return " and ".join(found) or "nothing to carry"

    def _candidates(self, t: int, one: SplitKey, shot: Shot) -> list[Place]:
        if one.key.carry == "grade":
            return []
        source, edited, below = one.key.source, one.key.edited, one.below
        if self.tables:
            table = Grade(self.tables).table_at(t)
            below = as_levels(table(source))
            if not one.table:  # it was painted on the frame as it was filmed, so that a patch needs the grade, too
                edited = as_levels(table(edited))
        return [Place(_name(mask, shot.numbers[t] if shot.numbers else t), t, source, below, edited, mask) for mask in one.places]

    def _ungraded(self, place: Place) -> Picture | None:
        """Returns the colours that the grade turns into those of the place, or None if there are none."""
        if not self.tables:
            return place.edited
        table, inside = Grade(self.tables).table_at(place.t), place.mask > 0
        left, top, width, height = cv2.boundingRect(place.mask)
        box = slice(top, top + height), slice(left, left + width)
        ungraded = place.source.copy()
        ungraded[box] = table.undone(place.edited[box], start=place.source[box])
        error = np.abs(table(ungraded[box]) - place.edited[box])[inside[box]].mean()
        return ungraded if error < UNREACHABLE else None

    def _add_to_rest(self, place: Place, ungraded: Picture) -> None:
        earlier = self.rest[place.t].edited if place.t in self.rest else place.source
        edited = np.where(place.mask[..., None] > 0, ungraded, earlier)
        self.rest[place.t] = Key(place.source, edited, with_margin((edited != place.source).any(axis=-1)))


def table_for_other_footage(keys: Mapping[int, Key]) -> ColourTable | None:
    """Returns the first grade of these keys. Unlike paint, it needs no frame of theirs."""
    return next(iter(_tables(_split_all(keys)[0]).values()), None)


def _split_all(keys: Mapping[int, Key]) -> tuple[dict[int, SplitKey], dict[int, Key]]:
    """Returns the keys that can be taken apart, and those that are a look as a whole."""
    splits = {t: split(key) for t, key in keys.items() if key.carry != "look"}
    splits = {t: one for t, one in splits.items() if one.is_whole or one.key.carry != "auto"}
    if any((key.changed > 0).mean() > MOSTLY for t, key in keys.items() if t not in splits):
        # That look has its own colours, and a table on top of it would change them twice.
        splits = {t: one for t, one in splits.items() if not one.table or one.key.carry != "auto"}
    return splits, {t: Key(key.source, key.edited, key.changed) for t, key in keys.items() if t not in splits}


def _tables(splits: Mapping[int, SplitKey]) -> dict[int, ColourTable]:
    """Keys with the same grade get one table, which has seen the colours of all of them."""
    graded = {t: one for t, one in splits.items() if one.table or one.key.carry == "grade"}
    unpainted = {t: (one.key, outside(one.places if one.table else [], one.key)) for t, one in graded.items()}
    tables = {t: one.table or fit_table([unpainted[t]]) for t, one in graded.items()}
    if len(tables) < 2:
        return tables
    shared = fit_table([*unpainted.values()])

    def error(table: ColourTable, t: int) -> float:
        key, where = unpainted[t]
        return float(np.abs(table(key.source) - key.edited)[where].mean())

    is_same = all(error(shared, t) < error(own, t) + SAME_GRADE for t, own in tables.items())
    return dict.fromkeys(tables, shared) if is_same else tables


def _name(mask: Mask, number: int) -> str:
    left, top, width, height = cv2.boundingRect(mask)
    return f"paint at ({left + width // 2}, {top + height // 2}) in frame {number}"
