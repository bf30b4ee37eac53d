"""Draws cars, people and other objects in each frame, each from one real view.

They are never warped with the background.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from itertools import pairwise

import cv2
import numpy as np
from jaxtyping import Float, Float32

from pipeline.vision.boxes import Box
from pipeline.vision.masks import Area, Colours, Weight, blend, dilated, eroded, grown
from pipeline.vision.warping import sample_at
from vid2vid_apps.place.detail.guides import GuideLayout, blurred, ramp
from vid2vid_apps.place.detail.pieces import Piece
from vid2vid_apps.place.detail.references import PlaceReferences

SMALLEST = 12
"""In pixels. Smaller objects are made of patches."""
THUMBNAIL = 16
"""Outlines and colours are compared in a square of this side."""
CHANGE_COST = 0.25
"""The cost of changing to another view, in units of overlap. It keeps an object the same from frame to frame."""
COLOUR_LEVELS = 150.0
"""A mean difference of colours that costs as much as no overlap."""
MOST_ZOOM = 3.0
"""A view that is upscaled more has less detail than the generated frame."""
JITTER = 2.0
"""In pixels. Smaller movements of a box are smoothed, because found labels tremble."""
RIGID_GAIN = 0.3
"""The box of a car follows this share of a change of its size in one frame."""


@dataclass(frozen=True)
class FitLimits:
    """How well a view must fit an outline."""

    overlap: float
    """Intersection over union, at least."""
    stretch: float
    """How much wider or taller it may become."""
    limbs: float = 1.0
    """The largest share of whole cells of the thumbnail that only one outline has, such as a raised leg."""


NEW_FIT = {"upright": FitLimits(0.72, 1.3, limbs=0.06), "rigid": FitLimits(0.65, 1.3)}
KEPT_FIT = {"upright": FitLimits(0.6, 1.5, limbs=0.1), "rigid": FitLimits(0.45, 2.2)}
"""Looser limits for keeping the view of the frame before.
They are loosest for cars, whose outlines mostly change by label errors."""
SLIVER = {"upright": 1, "rigid": 3}
"""In pixels: the radius of the largest part that a view may lack. Thicker ones get patches."""


@dataclass(frozen=True)
class Outline:
    """An object in a frame."""

    label: int
    area: Area
    corners: Float[np.ndarray, "2 2"]
    """x and y of the top left and the bottom right corner of its box."""
    shape: Float32[np.ndarray, "side side"]
    colours: Float32[np.ndarray, "side side 3"]

    @classmethod
    def from_area(cls, label: int, area: Area, rgb: Colours) -> Outline:
        box = Box.around_mask(area)
        shape, colours = (
            cv2.resize(image[box.slices], (THUMBNAIL,) * 2, interpolation=cv2.INTER_AREA)
            for image in (area.astype(np.float32), rgb)
        )
        return cls(label, area, box.centre + np.outer([-0.5, 0.5], box.size), shape, colours)

    @property
    def size(self) -> Float[np.ndarray, "2"]:
        return self.corners[1] - self.corners[0]

    @property
    def kind(self) -> str:
        return "upright" if self.size[1] > 1.3 * self.size[0] else "rigid"

    def split_column(self) -> int:
        """Returns the column near the centre with the fewest pixels of the object.

        Two cars that touch are split there.
        """
        left, right = self.corners[:, 0].astype(int)
        columns = np.arange(left + 1, right)
        from_middle = 2 * (columns - left) / (right - left) - 1
        filled_share = self.area.sum(axis=0)[columns] / self.size[1]
        return int(columns[np.argmin(filled_share + 2 * from_middle**2)])

    def split_at_columns(self, cuts: list[float], rgb: Colours) -> list[Outline]:
        """Returns the segments between these columns. Cars that touch have one outline."""
        number = np.searchsorted(cuts, np.arange(self.area.shape[1]) + 0.5)
        return [
            Outline.from_area(self.label, segment, rgb)
            for n in range(len(cuts) + 1)
            if (segment := self.area & (number == n)).sum() >= SMALLEST
        ]


@dataclass(frozen=True)
class ObjectView:
    """An object in a reference, with its real colours."""

    reference: int
    outline: Outline


@dataclass(frozen=True)
class PlacedObject:
    """An object of the frame, and the view that is drawn for it."""

    outline: Outline
    view: ObjectView


def find_outlines(layout: GuideLayout, rgb: Colours) -> Iterator[Outline]:
    ids = np.where(layout.objects, layout.label.astype(np.int64) << 32 | layout.instance, -1)
    for object_id in np.unique(ids[layout.objects]).tolist():
        area = ids == object_id
        count, components = cv2.connectedComponents(grown(area, 1).astype(np.uint8))
        yield from (
            Outline.from_area(object_id >> 32, component, rgb)
            for n in range(1, count)
            if (component := area & (components == n)).sum() >= SMALLEST
        )


class ObjectPainter:
    """The objects of one film. It remembers their views from frame to frame."""

    def __init__(self, references: PlaceReferences) -> None:
        self._references = references
        self._views: dict[int, list[ObjectView]] = {}
        for n, (layout, colours) in enumerate(zip(references.layouts, references.colours, strict=True)):
            for outline in find_outlines(layout, colours):
                self._views.setdefault(outline.label, []).append(ObjectView(n, outline))
        self._placed = list[PlacedObject]()

    def place(self, layout: GuideLayout) -> Area:
        """Chooses the views for the next frame.

        Returns the objects that no view fits, and the parts that their views lack.
        """
        placed = [
            placed_object
            for outline in find_outlines(layout, layout.rgb)
            for placed_object in self._with_views(outline, layout.rgb)
        ]
        # nearer ones stand lower, and are drawn later
        self._placed = sorted(placed, key=lambda placed_object: placed_object.outline.corners[1, 1])
        without_view = layout.objects.copy()
        for placed_object in placed:
            lacking = placed_object.outline.area & (self._matte(placed_object.outline, placed_object.view) < 0.5)
            radius = SLIVER[placed_object.outline.kind]
            is_thick = dilated(eroded(lacking.astype(np.uint8), radius), radius + 1) > 0
            without_view &= ~placed_object.outline.area | (lacking & is_thick)
        return without_view

    def draw(self, picture: Colours) -> None:
        for placed in self._placed:
            box = Box.around_points(
                placed.outline.corners * self._references.scale,
                picture.shape,
                margin=4 * float(self._references.scale.max()),
            )
            picture[box.slices] = self._drawn(picture, box, placed.outline, placed.view)

    def _with_views(self, outline: Outline, rgb: Colours) -> list[PlacedObject]:
        """Returns the objects in an outline, each with its view.

        An outline is divided between the objects that were there in the frame before, or else if it is too wide for any
        view.
        """
        before = [earlier.outline for earlier in self._placed if earlier.outline.label == outline.label]
        inside = [
            earlier.corners[:, 0] for earlier in before if outline.area[*earlier.corners.mean(axis=0).astype(int)[::-1]]
        ]
        cuts = [(left[1] + right[0]) / 2 for left, right in pairwise(sorted(inside, key=sum))]
        placed = list[PlacedObject]()
        for segment in outline.split_at_columns(sorted(cuts), rgb):
            matches = [self._with_view(segment)]
            if not matches[0] and segment.size[0] > 1.5 * segment.size[1]:
                matches = [self._with_view(half) for half in segment.split_at_columns([segment.split_column()], rgb)]
            placed += filter(None, matches)
        return placed

    def _with_view(self, outline: Outline) -> PlacedObject | None:
        before = self._in_frame_before(outline)
        views = self._views.get(outline.label, [])
        costs = [_view_cost(view, outline, before.view if before else None) for view in views]
        if not np.isfinite(costs).any():
            return None
        view = views[np.argmin(costs)]
        if not before:
            return PlacedObject(outline, view)
        moved = outline.corners - before.outline.corners
        shift = moved.mean(axis=0)
        growth = (moved - shift) * (RIGID_GAIN if outline.kind == "rigid" else 1)
        outline = replace(
            outline, corners=before.outline.corners + growth + shift * np.clip(np.abs(shift) / JITTER, 0.3, 1)
        )
        return PlacedObject(outline, view)

    def _in_frame_before(self, outline: Outline) -> PlacedObject | None:
        """Returns the same object in the frame before: the nearest of its class, if it is within its own size."""
        same = [earlier for earlier in self._placed if earlier.outline.label == outline.label]
        distances = [np.abs(earlier.outline.corners - outline.corners).max() for earlier in same]
        return same[np.argmin(distances)] if same and min(distances) < outline.size.max() else None

    def _drawn(self, picture: Colours, box: Box, outline: Outline, view: ObjectView) -> Colours:
        opacity = np.minimum(self._matte(outline, view), _soft_matte(grown(outline.area, 2)))
        large = cv2.resize(opacity, self._references.size)[box.slices]
        return blend(picture[box.slices], _piece(outline, view).large(self._references, box).astype(np.float32), large)

    @staticmethod
    def _matte(outline: Outline, view: ObjectView) -> Weight:
        """Returns where the view is, once it is laid on the outline."""
        return sample_at(_soft_matte(view.outline.area), _piece(outline, view).points(*outline.area.shape))


def _piece(outline: Outline, view: ObjectView) -> Piece:
    """Lays the box of a view on that of the outline."""
    zoom = view.outline.size / outline.size
    return Piece(
        view.reference,
        np.column_stack([np.diag(zoom), view.outline.corners[0] - 0.5 - zoom * (outline.corners[0] - 0.5)]),
    )


def _soft_matte(area: Area) -> Weight:
    """Returns a matte that is a little larger than the area."""
    return ramp(blurred(area.astype(np.float32), 0.8), 0.15, 0.5)


def _view_cost(view: ObjectView, outline: Outline, current: ObjectView | None) -> float:
    """Returns how badly a view suits an outline. That is infinite if it does not fit."""
    real, is_kept = view.outline, view is current
    needed = (KEPT_FIT if is_kept else NEW_FIT)[outline.kind]
    zoom = np.log(outline.size / real.size)
    stretch = abs(zoom[0] - zoom[1])  # a logarithm, as the zoom is
    if stretch > np.log(needed.stretch) or zoom.mean() > np.log(MOST_ZOOM):
        return np.inf
    shared = np.minimum(real.shape, outline.shape)
    overlap = shared.sum() / np.maximum(real.shape, outline.shape).sum()
    limbs = (np.abs(real.shape - outline.shape) > 0.9).sum() / outline.shape.sum()
    if overlap < needed.overlap or limbs > needed.limbs:
        return np.inf
    others = [outline.colours, *([current.outline.colours] if current else [])]  # a red car stays red
    differences = [np.abs(real.colours - other).mean(axis=-1) for other in others]
    colours = sum(np.average(difference, weights=shared) for difference in differences) / COLOUR_LEVELS
    # In another column of the frame, an object is seen from another side.
    elsewhere = abs(real.corners[:, 0].mean() - outline.corners[:, 0].mean()) / outline.area.shape[1]
    blur = max(zoom.mean(), 0)
    change = 0 if is_kept else CHANGE_COST
    return float(1 - overlap + colours + 0.4 * (stretch + blur + elsewhere) + change)
