"""Covers an area with small, overlapping squares of the references.

They suit leaves and asphalt, and whatever no piece fits.
"""

from dataclasses import dataclass

import cv2
import numpy as np
from jaxtyping import Float32, Int
from numpy.lib.stride_tricks import sliding_window_view

from pipeline.vision.masks import Area, Colours
from vid2vid_apps.place.detail.guides import Guide, squared_difference
from vid2vid_apps.place.detail.references import PlaceReferences

PATCH = 8
"""The side of a patch, in pixels of a guide."""
STEP = 4
"""The distance between two patches, in pixels of a guide."""
SEARCH_ROWS = 5
"""A patch is searched this many rows above and below its place. There, things have the right size."""
COMPONENTS = 31
"""Patches are compared by this many principal components."""
NEIGHBOUR_DISCOUNT = 0.8
"""A patch that continues its neighbour is preferred, so that larger parts of a reference stay whole (PatchMatch, Barnes
et al. 2009)."""
SIDES = np.array([[1, 0], [0, 1], [-1, 0], [0, -1]])

Corners = Int[np.ndarray, "n 2"]
"""x and y of the top left pixels of patches."""
Sources = Int[np.ndarray, "n 3"]
"""The same in a reference, and its number."""


@dataclass(frozen=True)
class Patches:
    corners: Corners
    references: Int[np.ndarray, " n"]
    shifts: Float32[np.ndarray, "n 2"]
    """From each patch to its source."""

    def blend(self, images: np.ndarray | list[np.ndarray], scale: np.ndarray) -> np.ndarray:
        """Lays the patches of these images of the references on each other.

        `scale`: their pixels for one of a guide.
        """
        height, width, channels = images[0].shape
        side = np.ceil(PATCH * scale).astype(int)
        # the nearest wins: a mean is blurred
        across, down = (np.hanning(pixels + 2)[1:-1].astype(np.float32) ** 4 for pixels in side)
        window = np.outer(down, across) + np.float32(1e-9)
        windows = np.repeat(window[..., None], channels, axis=-1)
        total, weight = np.zeros((height, width, channels), np.float32), np.full((height, width), 1e-12, np.float32)
        last = (width, height) - side
        targets = np.rint(self.corners * scale).astype(int).clip(0, last)
        sources = np.rint(targets + self.shifts * scale).astype(int).clip(0, last)
        for n, (x, y), (from_x, from_y) in zip(
            self.references.tolist(), targets.tolist(), sources.tolist(), strict=True
        ):
            patch = images[n][from_y : from_y + side[1], from_x : from_x + side[0]]
            total[y : y + side[1], x : x + side[0]] += patch * windows
            weight[y : y + side[1], x : x + side[0]] += window
        return total / weight[..., None]

    def small(self, images: np.ndarray) -> np.ndarray:
        return self.blend(images, np.ones(2))

    def large(self, references: PlaceReferences) -> Colours:
        return self.blend(references.pictures, references.scale)


class PatchSearch:
    def __init__(self, references: PlaceReferences) -> None:
        windows = sliding_window_view(references.guides, (PATCH, PATCH), axis=(1, 2))
        samples = windows[:, ::7, ::11].reshape(-1, windows[0, 0, 0].size)
        self._basis = np.linalg.eigh(np.cov(samples, rowvar=False, dtype=np.float32))[1][:, -COMPONENTS:].copy()
        self._codes = np.stack(
            [self._encoded(of_reference) for of_reference in windows], axis=1
        )  # y reference x component
        coarse = self._codes[:, :, ::2]
        self._table = np.concatenate([-2 * coarse, np.square(coarse).sum(axis=-1, keepdims=True)], axis=-1)
        self._last = np.array(references.guide_size) - PATCH
        across, down = (np.append(np.arange(0, last, STEP), last) for last in self._last)
        self._corners = np.stack(np.meshgrid(across, down), axis=-1).reshape(-1, 2)

    def cover(self, wanted: Guide, area: Area) -> Patches:
        corners = self._corners[_touches(area, self._corners)]
        codes = self._encoded(sliding_window_view(wanted, (PATCH, PATCH), axis=(0, 1))[corners[:, 1], corners[:, 0]])
        sources = self._nearest(codes, corners)
        for _ in range(3):
            sources = self._propagate(sources, codes, corners)
        shifts = sources[:, :2] - corners + self._subpixel_shifts(sources, codes)
        return Patches(corners, sources[:, 2], shifts.astype(np.float32))

    def _encoded(self, windows: np.ndarray) -> Float32[np.ndarray, "*_ components"]:
        return windows.reshape(*windows.shape[:-3], len(self._basis)) @ self._basis

    def _nearest(self, codes: np.ndarray, corners: Corners) -> Sources:
        """Searches every second column of the rows around each patch, by one matrix product for a row of patches."""
        sources = np.zeros((len(corners), 3), int)
        for y in np.unique(corners[:, 1]):
            in_row, top = corners[:, 1] == y, max(0, y - SEARCH_ROWS)
            near = self._table[top : y + SEARCH_ROWS + 1]
            costs = np.pad(codes[in_row], ((0, 0), (0, 1)), constant_values=1) @ near.reshape(-1, COMPONENTS + 1).T
            row, reference, column = np.unravel_index(costs.argmin(axis=1), near.shape[:3])
            sources[in_row] = np.column_stack([2 * column, top + row, reference])
        return sources

    def _propagate(self, sources: Sources, codes: np.ndarray, corners: Corners) -> Sources:
        """Tries the source of each neighbour, and a shift by one pixel to each side."""
        number_at = np.full(self._last + 1, -1)
        number_at[*corners.T] = np.arange(len(corners))
        costs = self._costs(sources, codes)
        for side in SIDES:
            step = np.append(side, 0)
            neighbour = number_at[*(corners + STEP * side).clip(0, self._last).T]
            continued = np.where(neighbour[:, None] < 0, sources, sources[neighbour] - STEP * step)
            for tried, discount in ((sources + step, 1.0), (continued, NEIGHBOUR_DISCOUNT)):
                tried[:, :2] = tried[:, :2].clip(0, self._last)
                tried_costs = self._costs(tried, codes) * discount
                sources = np.where((tried_costs < costs)[:, None], tried, sources)
                costs = np.minimum(tried_costs, costs)
        return sources

    def _subpixel_shifts(self, sources: Sources, codes: np.ndarray) -> np.ndarray:
        """Returns the shift by less than a pixel at the lowest point of a parabola through three costs.

        The shift joins the segments of a line.
        """
        middle, fractions = self._costs(sources, codes), []
        for step in np.eye(2, 3, dtype=int):
            before, after = self._costs(sources - step, codes), self._costs(sources + step, codes)
            curvature = np.maximum(before + after - 2 * middle, 0)
            # `middle / 2 + 1` shortens the shift of a patch that fits badly, and avoids a division by 0.
            fractions.append((before - after) / (2 * curvature + middle / 2 + 1))
        return np.column_stack(fractions).clip(-0.5, 0.5)

    def _costs(self, sources: Sources, codes: np.ndarray) -> Float32[np.ndarray, " n"]:
        x, y = sources[:, :2].clip(0, self._last).T
        return squared_difference(self._codes[y, sources[:, 2], x], codes)


def _touches(area: Area, corners: Corners) -> np.ndarray:
    """Returns for each patch whether it has a pixel of the area."""
    reached = cv2.dilate(area.astype(np.uint8), np.ones((PATCH, PATCH), np.uint8), anchor=(0, 0))
    return reached[corners[:, 1], corners[:, 0]] > 0
