"""For each pixel of a small frame: which other frame last showed its background, and where.

Positions are carried from frame to frame, not colours. So each colour is sampled once, and no blur builds up.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass

import cv2
import numpy as np
from jaxtyping import Float32

from pipeline.io.images.pixels import Picture, change_strength
from pipeline.vision.masks import Area, Colours, distance_to, grown
from pipeline.vision.warping import Flow, pixel_grid, sample_at, stays_inside, warped

NOWHERE = -1
DIFFERENT = 14.0
"""In levels. A pixel that is this far from all known colours around it shows something else."""
SHADOW = 0.8
"""A shadow leaves less than this share of the brightness."""
SHADOW_REACH = 0.4
"""Shadows are looked for within this many times the object's size, which is the root of its area."""
BLURRED = 0.85
"""A frame with less than this share of a source's sharpness does not replace it."""
AGEING = 0.985
"""With each frame, a source loses this factor of its sharpness in that comparison, because its position gets less
exact."""


@dataclass(frozen=True)
class SourceMap:
    frame: Float32[np.ndarray, "h w"]
    """The number of the source frame, or NOWHERE."""
    offset: Flow
    """Leads to the same point in the source frame."""
    doubtful: Area
    """The source may show a shadow or a moving object: nothing has confirmed it."""
    rounding: Flow
    """Frame numbers move by whole pixels. This is the rest, without which they would stay behind in a slow pan."""

    @classmethod
    def empty(cls, height: int, width: int) -> SourceMap:
        zero = np.zeros((height, width, 2), np.float32)
        return cls(np.full((height, width), NOWHERE, np.float32), zero, np.zeros((height, width), bool), zero)

    @property
    def found(self) -> Area:
        return self.frame != NOWHERE

    def carried(self, flow: Flow) -> SourceMap:
        """Returns the map of a neighbouring frame, whose flow leads to this one."""
        if not flow.any():
            return self
        grid = pixel_grid(*self.frame.shape)
        points = grid + flow
        nearest, rounding = self._nearest(points)
        frame, offset = self.at(points, nearest)
        frame[~stays_inside(nearest - grid)] = NOWHERE
        doubtful = sample_at(self.doubtful.view(np.uint8), nearest, cv2.INTER_NEAREST) > 0
        return SourceMap(frame, offset + flow, doubtful, rounding)

    def _nearest(self, points: Flow) -> tuple[Flow, Flow]:
        """Returns the pixel whose unrounded position is nearest to each point, and the way to that position.

        It is one of the four pixels around the point.
        """
        nearest = np.rint(points)
        rounding = nearest - points
        rounded = (self.rounding[..., 0] != 0) | (self.rounding[..., 1] != 0)
        # elsewhere, rint is right
        where = np.flatnonzero(sample_at(grown(rounded, 2).view(np.uint8), nearest, cv2.INTER_NEAREST))
        x, y = points.reshape(-1, 2).take(where, axis=0).T
        columns = np.floor(x) + np.array([[0], [1], [0], [1]], np.float32)
        rows = np.floor(y) + np.array([[0], [0], [1], [1]], np.float32)
        pixels = np.ravel_multi_index((rows.astype(int), columns.astype(int)), self.frame.shape, mode="clip")
        rest = self.rounding.reshape(-1, 2).take(pixels, axis=0)
        dx, dy = columns + rest[..., 0] - x, rows + rest[..., 1] - y
        best = np.argmin(dx**2 + dy**2, axis=0), np.arange(len(where))
        nearest.reshape(-1, 2)[where] = np.column_stack([columns[best], rows[best]])
        rounding.reshape(-1, 2)[where] = np.column_stack([dx[best], dy[best]])
        return nearest, rounding

    def at(self, points: Flow, nearest: Flow) -> tuple[np.ndarray, Flow]:
        """Returns the frame at the `nearest` pixels, and the offset at the points.

        Offsets to different frames are never mixed.
        """
        frame = sample_at(self.frame, nearest, cv2.INTER_NEAREST)
        mixed = np.abs(sample_at(self.frame, points, cv2.INTER_LINEAR) - frame) > 1e-3
        offset = sample_at(self.offset, points, cv2.INTER_LINEAR)
        return frame, _replace_in_area(offset, sample_at(self.offset, nearest, cv2.INTER_NEAREST), mixed)

    def with_source(self, t: int, area: Area, doubtful: Area) -> SourceMap:
        """Returns the map with its own frame t as the source in the area."""
        zero = np.zeros_like(self.offset)
        frame = np.where(area, np.float32(t), self.frame)
        doubtful = np.where(area, doubtful, self.doubtful)
        return SourceMap(
            frame, _replace_in_area(self.offset, zero, area), doubtful, _replace_in_area(self.rounding, zero, area)
        )

    def only(self, area: Area) -> SourceMap:
        """Returns the map of this area alone, without the rounding. It compresses well."""
        zero = np.zeros_like(self.offset)
        return SourceMap(
            np.where(area, self.frame, np.float32(NOWHERE)),
            _replace_in_area(zero, self.offset, area),
            self.doubtful & area,
            zero,
        )


@dataclass(frozen=True)
class SearchFrame:
    """A shrunk frame with its masks, in which sources are looked for."""

    rgb: Picture
    hole: Area
    hidden: Area
    """The hole and other marked objects, except where a plate shows the background."""
    painted: Area
    moving: Area
    light: Float32[np.ndarray, "3"]
    """How many times brighter it is than the first frame."""


def sweep(steps: Iterable[tuple[int, SearchFrame, Flow]]) -> Iterator[tuple[int, SourceMap]]:
    """Yields what the frames before each frame know of its background. Each step's flow leads to the step before."""
    before: SearchFrame | None = None
    known: np.ndarray  # the colours of the sources; they get blurred, so they only serve to judge new frames
    sharpness: np.ndarray
    for t, view, flow in steps:
        colours = view.rgb.astype(np.float32)
        if before is None:
            sources = SourceMap.empty(*view.hole.shape)
            known = colours
            sharpness = np.zeros(view.hole.shape, np.float32)
        else:
            sources = sources.carried(flow)
            known = cv2.transform(warped(known, flow), np.diag(view.light / before.light))
            sharpness = AGEING * warped(sharpness, flow)
        yield t, sources

        usable, doubtful = _usable_and_doubtful(view, known, sources)
        own_sharpness = _sharpness(view)
        usable &= view.painted | ~sources.found | (own_sharpness >= BLURRED * sharpness)
        sharpness[usable] = own_sharpness
        known = _replace_in_area(known, colours, usable | ~sources.found)
        sources = sources.with_source(t, usable, doubtful)
        before = view


def _usable_and_doubtful(view: SearchFrame, known: Colours, sources: SourceMap) -> tuple[Area, Area]:
    """Returns where a frame shows the background, and where that is doubtful.

    `known` is the background as it was last seen.
    """
    colours = view.rgb.astype(np.float32)
    darkest, brightest = cv2.erode(known, np.ones((3, 3))), cv2.dilate(known, np.ones((3, 3)))
    differs = sources.found & (
        change_strength(cv2.blur(colours - cv2.min(cv2.max(colours, darkest), brightest), (3, 3))) > DIFFERENT
    )
    near = _shadow_zone(view.hole)
    shadow = near & sources.found & ~view.hidden & (cv2.blur(colours[..., 1], (3, 3)) < SHADOW * darkest[..., 1] - 2)
    shadow = cv2.morphologyEx(shadow.astype(np.uint8), cv2.MORPH_OPEN, np.ones((3, 3))) > 0
    intruder = grown(shadow, 4) | grown(differs & grown(view.moving, 3), 3)
    usable = view.painted | ~(view.hidden | (intruder & sources.found))
    confirmed = sources.found & ~sources.doubtful & ~differs
    return usable, (near | view.moving) & ~confirmed & ~view.painted


def _shadow_zone(hole: Area) -> Area:
    """Returns where the shadows of the objects may be: on the ground, and so near their lower halves."""
    _, labels, _, centres = cv2.connectedComponentsWithStats(hole.view(np.uint8))
    lower_halves = hole & (np.arange(len(hole))[:, None] >= np.take(centres[:, 1], np.asarray(labels, int)))
    return distance_to(lower_halves) < SHADOW_REACH * np.sqrt(hole.sum())


def _sharpness(view: SearchFrame) -> float:
    """Returns the mean curvature of the brightness, in the light of the first frame.

    It falls when the camera shakes.
    """
    curvature = np.abs(cv2.Laplacian(view.rgb[..., 1], cv2.CV_32F))
    return cv2.mean(curvature, (~view.hidden).view(np.uint8))[0] / float(view.light[1])


def _replace_in_area(image: np.ndarray, other: np.ndarray, area: Area) -> np.ndarray:
    """Returns the image with `other` in the area. np.where is several times slower with channels."""
    return cv2.copyTo(other, area.view(np.uint8), image.copy())
