"""Finds the shadows that objects cast, in small frames.

1. Earlier and later frames are aligned with each frame. The bright ones among them show the ground in the light.
2. What is darker than that, but has its hue and no detail of its own, is a shadow that moves.
   Those of houses and trees are in all frames, and do not show.
3. It is the object's if it lies low, near the object, and keeps its place beside it.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from functools import lru_cache
from pathlib import Path

import cv2
import numpy as np
from jaxtyping import Float32

from pipeline.io.images.pixels import Picture, fitting_size, resized, round_to_uint8
from pipeline.vision.boxes import Box
from pipeline.vision.masks import Area, Weight, dilated, distance_to, eroded, grown
from pipeline.vision.warping import Flow, inverse, pixel_grid, sample_at, stays_inside
from vid2vid_apps.edit.removal.background_motion import background_motion
from vid2vid_apps.edit.removal.scratch import PerFrame
from vid2vid_apps.shared.shadows import darkening, touching

SIDE = 320
"""In pixels: the longer side of the small frames."""
STEPS = 2, 4, 6, 9, 12, 16, 21, 27, 34
"""The frames that are compared, before and after. A shadow must leave its place within the last of them."""
LIT_QUANTILE = 0.8
"""The quantile of the brightness that counts as lit. The brightest frame may show something that passes."""
FAINT_DARKENING = 0.08
"""A shadow goes on as far as it takes away this share of the light."""
CORE_DARKENING = 0.15
"""A shadow has a core that takes away this share of the light."""
DETAIL = 5.0
"""In levels: a shadow has less detail of its own."""
MEDIAN_SIDE = 51
"""In steps of two pixels: the side of an area of which a shadow fills less than half."""
LARGEST_AREA_RATIO = 2.5
"""The shadows of an object have at most this many times its area."""
SHADOW_HEIGHT = 0.35
"""A shadow reaches up to this share of the object's height."""
ON_GROUND = 0.7
"""A dark area counts only if this share of its pixels lies below SHADOW_HEIGHT."""
ALONG = -30, -24, -18, -12, -6, 6, 12, 18, 24, 30
PLACE_TOLERANCE = 4
"""A pixel keeps its place beside the object if half of the frames ALONG are dark there, or within PLACE_TOLERANCE
pixels."""
MARGIN = 2
"""In pixels, for the soft edge."""


@dataclass(frozen=True)
class ShadowFrame:
    """A small frame in which shadows are looked for."""

    rgb: Picture
    casting: list[Area]
    hidden: Area
    """All marked objects."""
    light: Float32[np.ndarray, "3"]
    flows: dict[int, Flow]
    """To the frame before (-1), and from it to this one (1)."""


class CastShadows:
    def __init__(self, frames: range, folder: Path) -> None:
        self._frames = frames
        self._small, self._dark = PerFrame[ShadowFrame](folder / "small"), PerFrame[Area](folder / "dark")
        self._own = PerFrame[list[Area]](folder / "shadows")
        self._at: Callable[[int], ShadowFrame] = lru_cache(2 * STEPS[-1] + 2)(self._small.__getitem__)

    def find(
        self, frames: Iterable[tuple[Picture, list[Area], Area]], with_progress: Callable[[Iterable], Iterator]
    ) -> None:
        """Finds the shadows. Each frame comes with the objects that cast one, and with all that are marked."""
        waiting = deque[tuple[int, ShadowFrame]](maxlen=STEPS[-1] + 1)
        with_object = list[int]()
        for t, frame in zip(self._frames, frames, strict=True):
            waiting.append((t, small := _shrunk(*frame)))
            if np.any(small.casting):
                with_object.append(t)
            while waiting and with_object and t - with_object[-1] <= STEPS[-1]:  # only these frames are compared
                other, small = waiting.popleft()
                self._small[other] = _with_motion(small, self._at(other - 1)) if other - 1 in self._small else small
        for t in with_progress(self._frames):
            if t in self._small and np.any(self._at(t).casting):
                self._dark[t] = _darkened_area(self._at(t), self._lit_ground(t))
        for t in with_progress(self._frames):
            if t in self._dark:
                self._own[t] = [self._shadow_of_object(t, n) for n in range(len(self._at(t).casting))]

    def area(self, t: int) -> Area:
        """Returns the shadows in the small frame. One that is missed in a frame is taken from the frames around it."""
        if t not in self._own:
            return np.zeros((1, 1), bool)
        steady = np.any(self._own[t], axis=0)
        near = [other for other in self._frames_at(t, (-2, -1, 1, 2)) if other in self._own]
        for n in range(len(self._own[t])):
            steady |= np.sum([self._moved_with_object(self._own[other][n], other, t, n) for other in near], axis=0) >= 2
        return grown(eroded(dilated(steady.astype(np.uint8), 3), 3) > 0, MARGIN)

    def _lit_ground(self, t: int) -> Picture:
        """Returns frame t with each pixel from a frame in which it is bright, and so in no passing shadow."""
        now = self._at(t)
        colours, is_seen = map(
            np.stack,
            zip((now.rgb, ~now.hidden), *self._aligned_frames(t, -1), *self._aligned_frames(t, 1), strict=True),
        )
        # Each value also holds the index of its frame, as the remainder. So a plain sort replaces an argsort.
        frame_index = np.arange(len(colours), dtype=np.int16)[:, None, None]
        brightness = (colours[..., 1].astype(np.int16) + 1) * is_seen * len(colours) + frame_index
        rank = len(colours) - 1 - ((1 - LIT_QUANTILE) * is_seen.sum(axis=0)).astype(int)
        chosen = np.take_along_axis(np.sort(brightness, axis=0), rank[None], axis=0) % len(colours)
        return np.take_along_axis(colours, chosen[..., None], axis=0)[0]

    def _aligned_frames(self, t: int, direction: int) -> Iterator[tuple[Picture, Area]]:
        """Yields other frames in the place and the light of frame t, and where they show the background."""
        now = self._at(t)
        points = grid = pixel_grid(*now.hidden.shape)
        for step in range(1, STEPS[-1] + 1):
            if (other := t + direction * step) not in self._frames:
                return
            points = points + sample_at(self._at(other + (direction < 0)).flows[direction], points)
            if step in STEPS or other in (self._frames[0], self._frames[-1]):
                small = self._at(other)
                is_seen = stays_inside(points - grid) & (
                    sample_at(small.hidden.view(np.uint8), points, cv2.INTER_NEAREST) == 0
                )
                yield cv2.transform(sample_at(small.rgb, points), np.diag(now.light / small.light)), is_seen

    def _shadow_of_object(self, t: int, n: int) -> Area:
        dark, body = self._dark[t], self._at(t).casting[n]
        if not body.any():
            return np.zeros_like(body)
        others = self._frames_at(t, ALONG)
        around = [
            self._moved_with_object(grown(self._dark[other], PLACE_TOLERANCE), other, t, n)
            for other in others
            if other in self._dark
        ]
        keeps_place = dark & (np.sum(around, axis=0) >= len(others) / 2)
        count, labels = cv2.connectedComponents(dark.astype(np.uint8))
        box = Box.around_mask(body)
        is_low = np.arange(len(body))[:, None] >= box.top + (1 - SHADOW_HEIGHT) * box.height
        areas, kept, low = (np.bincount(labels[where], minlength=count) for where in (dark, keeps_place, dark & is_low))
        is_whole = (kept > areas / 2) & (areas <= LARGEST_AREA_RATIO * body.sum())
        is_merged = (kept > areas / 4)[labels] & grown(keeps_place, PLACE_TOLERANCE)  # it has run into another shadow
        is_near = is_low & (distance_to(body & is_low) < np.sqrt(body.sum()))
        own = touching(dark & is_low & (low >= ON_GROUND * areas)[labels] & (is_whole[labels] | is_merged), is_near)
        return own & (own.sum() <= LARGEST_AREA_RATIO * body.sum())

    def _frames_at(self, t: int, steps: Iterable[int]) -> list[int]:
        return [t + step for step in steps if t + step in self._frames]

    def _moved_with_object(self, area: Area, start: int, end: int, n: int) -> Area:
        """Moves an area from one frame to another with object n.

        It also stays at its height, as the shadow of a jump does.
        """
        before, after = (Box.around_mask(self._at(t).casting[n]) for t in (start, end))
        if not (before.width and after.width):
            return np.zeros_like(area)
        scale = float(np.clip(np.sqrt(after.size.prod() / before.size.prod()), 0.5, 2))
        x = after.centre[0] - scale * before.centre[0]
        y = after.top + after.height - scale * (before.top + before.height)
        ways = np.array([[[scale, 0, x], [0, scale, y]], [[1, 0, after.centre[0] - before.centre[0]], [0, 1, 0]]])
        return np.any(
            [cv2.warpAffine(area.astype(np.uint8), way, area.shape[::-1], flags=cv2.INTER_NEAREST) for way in ways],
            axis=0,
        )


def _shrunk(rgb: Picture, casting: list[Area], marked: Area) -> ShadowFrame:
    size = fitting_size(rgb.shape[1::-1], SIDE)
    *bodies, hidden = (resized(area * np.uint8(255), size) > 0 for area in (*casting, marked))
    return ShadowFrame(resized(rgb, size), bodies, grown(hidden, 1), np.ones(3, np.float32), {})


def _with_motion(now: ShadowFrame, before: ShadowFrame) -> ShadowFrame:
    motion = background_motion(now.rgb, before.rgb, hidden=now.hidden, other_hidden=before.hidden)
    return replace(now, light=before.light * motion.gain, flows={-1: motion.flow, 1: inverse(motion.flow)})


def _darkened_area(now: ShadowFrame, lit: Picture) -> Area:
    filmed = np.where(now.hidden[..., None], lit, now.rgb)
    dark = darkening(filmed, lit, blur=1.0)
    certain = darkening(filmed, eroded(lit, 1), blur=1.0)  # edges are not aligned exactly
    usual = _wide_median(dark)
    inner = eroded(certain - usual, 1) > CORE_DARKENING
    core = inner & (_own_detail(filmed, lit, inner & ~grown(now.hidden, 1)) < DETAIL)
    is_darkened = (dark - usual > FAINT_DARKENING) & grown(certain - usual > FAINT_DARKENING, 2)
    has_own_detail = grown(inner & ~core, 2)
    return touching(is_darkened & ~now.hidden & ~has_own_detail, core)


def _own_detail(filmed: Picture, lit: Picture, where: Area) -> Weight:
    """Returns the mean of the detail that the lit ground does not have, in levels.

    A dark object brings its own, and a shadow none.
    """
    now, ground = (
        np.abs(cv2.Laplacian(cv2.cvtColor(picture, cv2.COLOR_RGB2GRAY), cv2.CV_32F)) for picture in (filmed, lit)
    )
    inside = eroded(where.astype(np.uint8), 2).astype(np.float32)
    return cv2.blur((now - dilated(ground, 1)).clip(0) * inside, (15, 15)) / (
        cv2.blur(inside, (15, 15)) + np.float32(0.02)
    )


def _wide_median(dark: Weight) -> Weight:
    """Returns the median of the darkening over a wide area.

    It is no shadow, but the dark corners of a lens, or a background that cannot be aligned.
    """
    size = dark.shape[::-1]
    levels = round_to_uint8(255 * dark)[::2, ::2]
    return resized(cv2.medianBlur(np.ascontiguousarray(levels), MEDIAN_SIDE), size) / np.float32(255)
