"""Tells whole objects from fragments: a cup from a cup behind a hand, and a person from the hand."""

from collections.abc import Iterator
from dataclasses import dataclass

import cv2
import numpy as np
import scipy  # loads ndimage on first use, which is slow
from jaxtyping import Bool

from pipeline.io.palettes import Palette
from pipeline.vision.boxes import Box

LEAST_PIXELS = 40
LONGEST = 3.0
"""Longer objects, such as a row of cars, are mostly several."""
PEOPLE = {"person", "pedestrian", "rider"}
"""The names of the classes that are people."""
WIDEST_PERSON = 0.8
"""Width relative to height. People who are wider are mostly a group."""
MOST_COVERED = 1.02
"""Pixels of an object and of its holes, relative to the object alone."""

LEAST_SHARE = 0.004
"""The least area of a whole object, as a share of the frame."""
LEAST_SIZE = 0.4
"""The least area of a whole object, relative to the usual area of the largest one of its class in a frame."""
LEAST_SEEN = 5
"""A class must be seen this often, or its usual shape is unknown."""
MOST_TOUCHED = 0.05
"""Other objects may touch this share of the outline of a whole object."""
MOST_HIDDEN = 0.002
"""Other objects may touch more of the outline, as the table behind a cup does, if little of them lies within the
object's convex hull: at most this share of the object's area."""
LEAST_TYPICAL = 0.6
"""The least IoU of a whole object with the usual shape of its class."""
LESS_TYPICAL = 0.04
"""How far that IoU may be below the median of the class."""
SHAPE = 24
"""Shapes are compared in squares of this side."""
FAR_AWAY = 0.2
"""An object is not offered if its area is below this share of the largest one of its class."""
SAME_COLOURS = 0.7
"""If the histograms of their colours overlap by more, two objects are taken to be the same."""


@dataclass(frozen=True, eq=False)
class ObjectInFrame:
    """One object in one frame."""

    label: int
    excerpt: int
    frame: dict[str, np.ndarray]
    """The maps of its frame."""
    number: int
    """Its id in the instances."""
    area: int
    is_single: bool
    """Whether it can be one object: not cut off at the sides or below, without holes, and no group of several."""
    touched: float
    """The share of its outline at which another object lies, which could cover a part of it."""
    is_free: bool
    """False if another object or the top of the picture hides a part of it."""
    shape: Bool[np.ndarray, "side side"]

    def alone(self) -> dict[str, np.ndarray]:
        """Returns the maps of its frame, with zeros around it."""
        maps = {name: values.copy() for name, values in self.frame.items()}
        for values in maps.values():
            values[self.frame["instance"] != self.number] = 0
        return maps


def select_whole(objects: list[ObjectInFrame]) -> list[ObjectInFrame]:
    """Returns those of all objects of a class that are large, not hidden, and have the usual shape of the class.

    What a hand covers, or a wrong label adds, differs from frame to frame. Only a whole shape comes again.
    """
    largest = {id(obj.frame): obj.area for obj in sorted(objects, key=lambda obj: obj.area)}
    least_area = max(LEAST_SHARE * objects[0].frame["instance"].size, LEAST_SIZE * np.median([*largest.values()]))
    if len(large := [obj for obj in objects if obj.is_single and obj.area >= least_area]) < LEAST_SEEN:
        return []
    usual = np.mean([obj.shape for obj in large], axis=0) >= 0.5
    typical = [(obj.shape & usual).sum() / max(1, (obj.shape | usual).sum()) for obj in large]
    least = max(LEAST_TYPICAL, np.median(typical) - LESS_TYPICAL)
    return [obj for obj, value in zip(large, typical, strict=True) if value >= least and obj.is_free]


def select_distinct(objects: list[ObjectInFrame], most: int) -> list[ObjectInFrame]:
    """Returns up to `most` objects that differ in their colours, each in its largest view.

    The other views mostly lack something, such as a foot.
    """
    chosen = dict[ObjectInFrame, np.ndarray]()
    for obj in sorted(objects, key=lambda obj: -obj.area):
        if len(chosen) == most or (chosen and obj.area < FAR_AWAY * next(iter(chosen)).area):
            break
        colours = obj.frame["rgb"][obj.frame["instance"] == obj.number] >> 6
        shares = np.bincount(colours @ np.array([16, 4, 1]), minlength=64) / obj.area
        if all(np.minimum(shares, other).sum() <= SAME_COLOURS for other in chosen.values()):
            chosen[obj] = shares
    return [*chosen]


def list_objects(maps: dict[str, np.ndarray], excerpt: int, palette: Palette) -> Iterator[ObjectInFrame]:
    """Yields each object in each of the frames that `maps` has."""
    # Buildings are left out, although the palette of the built-in street counts them as objects.
    names = {c.id: c.name for c in palette.classes if c.thing and c.name != "building"}
    for t, instance in enumerate(maps.get("instance", ())):
        frame = {name: values[t] for name, values in maps.items()}
        boxes = scipy.ndimage.find_objects(instance)
        is_object = np.isin(frame["label"], [*names])  # without the windows of a car
        for number in np.unique(instance[is_object & (instance > 0)]).tolist():
            rows, columns = boxes[number - 1]
            near = tuple(slice(max(0, side.start - 1), side.stop + 1) for side in (rows, columns))
            inside, others = instance[near] == number, is_object[near] & (instance[near] != number)
            label = int(np.bincount(frame["label"][near][inside & is_object[near]]).argmax())
            area = int(inside.sum())
            at_border = columns.start == 0 or columns.stop == instance.shape[1] or rows.stop == instance.shape[0]
            is_person = bool({*names[label].split(" or ")} & PEOPLE)
            is_single = not at_border and _is_single(inside, widest=WIDEST_PERSON if is_person else LONGEST)
            touched = others[scipy.ndimage.binary_dilation(inside) & ~inside].mean() if is_single else 1.0
            # without the steps of slanted outlines
            hidden = (scipy.ndimage.binary_erosion(_hull(inside)) & others).sum() / area
            is_free = bool(rows.start > 0 and (touched <= MOST_TOUCHED or hidden <= MOST_HIDDEN))
            yield ObjectInFrame(
                label, excerpt, frame, number, area, is_single, float(touched), is_free, _normalized_shape(inside)
            )


def _is_single(inside: Bool[np.ndarray, "h w"], widest: float) -> bool:
    """Returns whether a mask can be one object, by its size, holes and shape. `widest`: the largest width / height."""
    _, _, width, height = Box.around_mask(inside)
    has_holes = scipy.ndimage.binary_fill_holes(inside).sum() > MOST_COVERED * inside.sum()
    return bool(inside.sum() >= LEAST_PIXELS and not has_holes and 1 / LONGEST <= width / height <= widest)


def _hull(inside: Bool[np.ndarray, "h w"]) -> Bool[np.ndarray, "h w"]:
    corners = cv2.convexHull(np.argwhere(inside)[:, ::-1].astype(np.int32))
    return cv2.fillConvexPoly(np.zeros(inside.shape, np.uint8), corners, 1) > 0


def _normalized_shape(inside: Bool[np.ndarray, "h w"]) -> Bool[np.ndarray, "side side"]:
    """Scales an object until it fits into the middle of a square."""
    left, top, width, height = Box.around_mask(inside)
    scale = SHAPE / max(width, height)
    shift = [(SHAPE - 1) / 2 - scale * (start + (side - 1) / 2) for start, side in ((left, width), (top, height))]
    return cv2.warpAffine(inside.astype(np.float32), np.column_stack([scale * np.eye(2), shift]), (SHAPE, SHAPE)) > 0.5
