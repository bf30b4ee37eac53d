"""Decides which layers carry the keys of a shot: each part of a key gets the simplest layer that reproduces it.

A grade is a table of colours. A local change is paint if it can be followed as a surface. Only the rest needs the look's network.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

import cv2
import numpy as np

from pipeline.editing.grade import LUT, Grade
from pipeline.editing.keyframes.keyframe import GLOBAL_EDIT_SHARE, Key, Limit, with_margin
from pipeline.editing.keyframes.splitting import SplitKey, fit_table, outside, places_in, split
from pipeline.editing.keyframes.strokes import with_strokes
from pipeline.editing.layers import Drawn, Layer, render
from pipeline.editing.look.layer import Look, Network
from pipeline.editing.paint.decal import Place
from pipeline.editing.paint.layer import Paint
from pipeline.editing.paint.tracks import follow_places, is_surface
from pipeline.editing.things.effects import Blur, Colour, CutOut, Mattes, Remove
from pipeline.editing.things.in_keys import Things
from pipeline.editing.things.thing import FollowedThing
from pipeline.io.images.pixels import Picture, as_levels
from pipeline.vision.boxes import Box
from pipeline.vision.masks import Mask
from pipeline.vision.removal.background import Background, Fill
from pipeline.vision.shots import Shot, Track

SAME_GRADE = 0.5
"""In levels of 255. Keys share one table if its mean error on each key is at most this much above that of the key's own table."""
MAX_INVERSE_ERROR = 6.0
"""In levels. The grade is applied after the look, so the look cannot produce every colour, such as red on black and white.

A place whose colours it would miss by more is paint.
"""
SAME_PAINT = 12.0
"""In levels. A key of the look shows the paint of another key if it differs from it by less, on average."""
OVERLAP = 0.2
"""If more than this share of a place lies on a thing, the paint moves with that thing."""
ON_REMOVED = "paint on a removed thing moves with it: paint in a frame in which the thing is elsewhere"
LIMIT_REACH = 2
"""In pixels. The point of a limit may miss the paint by this much, as in a scaled copy of the footage."""


@dataclass
class Edit:
    """The keys of a shot, taken apart, and its things."""

    shot: Shot
    tables: dict[int, LUT] = field(default_factory=dict)
    places: list[Place] = field(default_factory=list)
    look_keys: dict[int, Key] = field(default_factory=dict)
    """The rest. The network is trained on these keys, and on nothing else."""
    has_look: bool = False
    """Also true if the keys of the look are in frames that have been cut off."""
    incomplete: set[int] = field(default_factory=set)
    """The keys of which a setting drops a part."""
    things: Things = field(default_factory=Things)

    @classmethod
    def of(cls, keys: Mapping[int, Key], shot: Shot, cut_off: Sequence[Key] = (), things: Sequence[FollowedThing] = ()) -> "Edit":
        """Follows the local changes through the shot, to see which are paint.

        `cut_off`: keys of this shot whose frames are missing in a trimmed copy. Their grade and their look still apply.
        """
        edited = {t: key for t, key in keys.items() if key.strokes is None or key.changed.any()}
        return cls._without_strokes(edited, shot, cut_off, Things(things)).with_strokes(keys)

    @classmethod
    def _without_strokes(cls, keys: Mapping[int, Key], shot: Shot, cut_off: Sequence[Key], things: Things) -> "Edit":
        keys = things.taken_from(keys)
        splits, looks = _split_all({**{-1 - n: key for n, key in enumerate(cut_off) if key.changed.any()}, **keys})
        own = {t: one for t, one in splits.items() if t in keys}
        edit = cls(shot, _tables(own) or _tables(splits), look_keys={t: key for t, key in looks.items() if t in keys}, things=things)
        edit.incomplete = {t for t, one in own.items() if not one.is_explained or (one.places and one.key.carry == "grade")}
        candidates = [place for t, one in own.items() for place in edit._candidates(t, one)]
        tracks = follow_places(candidates, shot)
        for place in candidates:
            ungraded = edit._ungraded(place)
            if keys[place.t].carry == "paint" or ungraded is None or is_surface(place, tracks[place.name], shot):
                edit.places.append(place)
            else:
                edit._add_to_look(place, ungraded)
        edit.look_keys = {t: edit._without_paint(t, key, tracks) for t, key in sorted(edit.look_keys.items())}
        edit.has_look = bool(looks or edit.look_keys)
        return edit

    def with_strokes(self, keys: Mapping[int, Key]) -> "Edit":
        """Adds the strokes of the keys as places, and applies their limits. It follows nothing."""
        places = [*self.places]
        for t, key in keys.items():
            if key.strokes is not None:
                below = key.edited if key.changed.any() else key.source
                if self.tables and t not in self.tables:
                    below = as_levels(Grade(self.tables).table_at(t)(below))
                edited = with_strokes(below, key.strokes)
                for mask in places_in(key.strokes[..., 3] > 0):
                    name = _name(mask, t, self.shot, places)
                    places.append(Place(name, t, key.source, below, edited, mask, is_stroke=True, alpha=key.strokes[..., 3]))
        return replace(self, places=[_limited(place, keys[place.t].limits) if place.t in keys else place for place in places])

    @property
    def is_only_look(self) -> bool:
        return not self.tables and not self.places and not self.things.followed

    def render(self, network: Network, frames: range) -> Iterator[Drawn]:
        """Does the slow steps, or finds their results in the store, and yields these frames. `network` is only called for a look."""
        layers = self.layers(
            fill=Background(self.things.hole(), self.shot).fill if self.things.removed else None,
            look=Look(network, self.look_keys, self.shot) if self.has_look else None,
            tracks=follow_places(self.places, self.shot),
        )
        return render(layers, self.shot, frames)

    def layers(self, *, fill: Fill | None, look: Layer | None, tracks: Mapping[str, Track]) -> list[Layer]:
        """Returns the layers from the bottom to the top. The arguments come from slow steps; the page passes what it has so far.

        `fill` puts in the background behind removed things. `tracks` are those of the paint. Paint without one is left out.
        """
        layers: list[Layer | None] = [
            Mattes(self.things.followed),
            Remove(self.things.removed, fill) if fill else None,
            look,
            Grade(self.tables) if self.tables else None,
            Colour(self.things.tables),
            Paint([place for place in self.places if place.name in tracks], tracks, self.shot),
            Blur(self.things.doing("blur")),
            CutOut(self.things.doing("cut_out")),
        ]
        return [layer for layer in layers if layer]

    def described(self, t: int) -> str:
        """Says what was found in the key at frame t."""
        count = sum(place.t == t for place in self.places)
        found = [*self.things.found.get(t, []), *(["a grade"] if t in self.tables else [])]
        if count:
            found.append("paint in 1 place" if count == 1 else f"paint in {count} places")
        if t in self.look_keys:
            found.append("a look, which needs a training")
        sentence = " and ".join(found) or "nothing to carry"
        if any(place.t == t and self.is_on_removed(place) for place in self.places):
            return f"{sentence}; {ON_REMOVED}"
        if t in self.incomplete:
            return f"{sentence}; your setting drops its other changes"
        is_painted_without_look = count and t not in self.look_keys and any(map(_is_global, self.look_keys.values()))
        return f"{sentence}, which keeps its own colours and does not get the look" if is_painted_without_look else sentence

    def is_on_removed(self, place: Place) -> bool:
        overlaps = (cv2.countNonZero(thing.mask(place.t) & place.mask) for thing in self.things.removed)
        return max(overlaps, default=0) > OVERLAP * cv2.countNonZero(place.mask)

    def _candidates(self, t: int, one: SplitKey) -> list[Place]:
        if one.key.carry == "grade":
            return []
        source, edited, below = one.key.source, one.key.edited, one.graded
        if self.tables:
            table = Grade(self.tables).table_at(t)
            below = as_levels(table(source))
            if not one.table:  # this key has no grade, so its paint gets that of the shot
                edited = as_levels(table(edited))
        places = list[Place]()
        for mask in one.places:
            places.append(Place(_name(mask, t, self.shot, places), t, source, below, edited, mask))
        return places

    def _without_paint(self, t: int, key: Key, tracks: Mapping[str, Track]) -> Key:
        """A corrected draft shows the paint of other keys. The look must not learn it, so the look around it is continued there."""
        others = [place for place in self.places if place.t != t]
        if not others or not _is_global(key):
            return key
        paint = Paint(others, tracks, self.shot)
        drawn = paint.draw(t, Drawn(key.source, rgb=key.edited))
        alone = paint.draw(t, Drawn(key.source, rgb=key.source))
        is_paint = (alone.rgb != key.source).any(axis=-1)
        if not is_paint.any() or cv2.absdiff(drawn.rgb, key.edited)[is_paint].mean() > SAME_PAINT:
            return key
        return replace(key, edited=cv2.inpaint(key.edited, with_margin(is_paint), 3, cv2.INPAINT_TELEA))

    def _ungraded(self, place: Place) -> Picture | None:
        """Returns the colours that the grade turns into those of the place, or None if there are none."""
        if not self.tables:
            return place.edited
        table, inside = Grade(self.tables).table_at(place.t), place.mask > 0
        box = Box.of(place.mask).slices
        ungraded = place.source.copy()
        ungraded[box] = table.inverse(place.edited[box], start=place.source[box])
        error = np.abs(table(ungraded[box]) - place.edited[box])[inside[box]].mean()
        return ungraded if error < MAX_INVERSE_ERROR else None

    def _add_to_look(self, place: Place, ungraded: Picture) -> None:
        earlier = self.look_keys[place.t].edited if place.t in self.look_keys else place.source
        edited = np.where(place.mask[..., None] > 0, ungraded, earlier)
        self.look_keys[place.t] = Key(place.source, edited, with_margin((edited != place.source).any(axis=-1)))


def table_for_other_footage(keys: Mapping[int, Key]) -> LUT | None:
    """Returns the first grade of these keys. Unlike paint, it needs no frame of theirs."""
    return next(iter(_tables(_split_all({t: key for t, key in keys.items() if key.changed.any()})[0]).values()), None)


def _split_all(keys: Mapping[int, Key]) -> tuple[dict[int, SplitKey], dict[int, Key]]:
    """Returns the keys that can be taken apart, and those that are a look as a whole."""
    splits = {t: split(key) for t, key in keys.items() if key.carry != "look"}
    splits = {t: one for t, one in splits.items() if one.is_explained or one.key.carry != "auto"}
    if any(_is_global(key) for t, key in keys.items() if t not in splits):
        # That look has its own colours, and a table on top of it would change them twice.
        splits = {t: one for t, one in splits.items() if not one.table or one.key.carry != "auto"}
    return splits, {t: Key(key.source, key.edited, key.changed) for t, key in keys.items() if t not in splits}


def _is_global(key: Key) -> bool:
    return bool((key.changed > 0).mean() > GLOBAL_EDIT_SHARE)


def _tables(splits: Mapping[int, SplitKey]) -> dict[int, LUT]:
    """Keys with the same grade get one table, which has seen the colours of all of them."""
    graded = {t: one for t, one in splits.items() if one.table or one.key.carry == "grade"}
    unpainted = {t: (one.key, outside(one.places if one.table and one.is_explained else [], one.key)) for t, one in graded.items()}
    tables = {t: one.table or fit_table([unpainted[t]]) for t, one in graded.items()}
    if len(tables) < 2:
        return tables
    shared = fit_table([*unpainted.values()])

    def error(table: LUT, t: int) -> float:
        key, where = unpainted[t]
        return float(np.abs(table(key.source) - key.edited)[where].mean())

    is_same = all(error(shared, t) < error(own, t) + SAME_GRADE for t, own in tables.items())
    return dict.fromkeys(tables, shared) if is_same else tables


def _name(mask: Mask, t: int, shot: Shot, others: Sequence[Place]) -> str:
    left, top, width, height = cv2.boundingRect(mask)
    name = f"paint at ({left + width // 2}, {top + height // 2}) in frame {shot.numbers[t] if shot.numbers else t}"
    return f"{name}, number {len(others) + 1}" if any(place.name == name for place in others) else name


def has_paint_at(place: Place, x: int, y: int) -> bool:
    return bool(place.mask[max(y - LIMIT_REACH, 0) : y + LIMIT_REACH + 1, max(x - LIMIT_REACH, 0) : x + LIMIT_REACH + 1].any())


def _limited(place: Place, limits: Sequence[Limit]) -> Place:
    """A limit belongs to the place that has paint at its point."""
    height, width = place.mask.shape
    for limit in limits:
        if limit.is_stroke == place.is_stroke and has_paint_at(place, int(limit.x * width), int(limit.y * height)):
            return replace(place, frames=range(place.t + limit.start, place.t + limit.stop))
    return place
