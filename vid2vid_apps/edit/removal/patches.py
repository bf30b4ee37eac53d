"""Makes the patch that covers the hole of one frame, at full size, from the sources that were found for it."""

from dataclasses import dataclass
from functools import cached_property

import cv2
import numpy as np
from jaxtyping import Float32

from pipeline.io.images.pixels import Picture, change_strength, resized, round_to_uint8
from pipeline.vision.boxes import Box
from pipeline.vision.inpainting import smooth_fill
from pipeline.vision.masks import Area, Colours, Weight, blend, distance_to
from pipeline.vision.warping import pixel_grid, sample_at
from vid2vid_apps.edit.removal.scratch import Crops
from vid2vid_apps.edit.removal.source_map import DIFFERENT, NOWHERE, SourceMap

GROWTH = 1 / 170
FEATHER = 1 / 280
RING = 1 / 140
"""As shares of the frame's longer side. The mask grows to cover motion blur and its own errors.
Around that, the patch fades out.
A ring around both is used to match the brightness."""
MIN_WIDTH = 2
"""In pixels, for each of the three."""
AGE_POWER = 2.0
"""A source counts 1 / (frames from here) ** AGE_POWER: its position gets less exact with each frame."""
DOUBT = 1e-4
"""How much a doubtful source counts where the other direction disagrees."""
OTHER_LIGHT = 16.0
"""In levels. A much larger difference in the ring is a shadow or an object, and must not tint the patch."""


@dataclass(frozen=True)
class Margins:
    """In pixels from the mask: where the patch starts to fade, where it ends, and where the ring ends."""

    solid: int
    patch: int
    ring: int

    @classmethod
    def for_shape(cls, shape: tuple[int, ...]) -> Margins:
        widths = [max(MIN_WIDTH, round(share * max(shape))) for share in (GROWTH, FEATHER, RING)]
        return cls(*np.cumsum(widths).tolist())


@dataclass(frozen=True)
class Window:
    """The region of a frame around its hole."""

    box: Box
    frame_shape: tuple[int, ...]
    rgb: Picture
    mask: Area
    others: Area
    painted: Area
    """Here, `rgb` has the pixels of a plate."""

    def around_mask(self, margin: int) -> Window:
        box = Box.around_mask(self.mask, margin)
        rgb, mask, others, painted = (
            image[box.slices].copy() for image in (self.rgb, self.mask, self.others, self.painted)
        )
        return Window(box.moved(self.box.left, self.box.top), self.frame_shape, rgb, mask, others, painted)

    @cached_property
    def distance(self) -> Float32[np.ndarray, "_ _"]:
        """In pixels from the mask."""
        return distance_to(self.mask)

    @property
    def margins(self) -> Margins:
        return Margins.for_shape(self.frame_shape)


@dataclass(frozen=True)
class BackgroundEstimate:
    """The background in a window, according to one map of sources."""

    colours: Colours
    found: Area
    age: Float32[np.ndarray, "h w"]
    """In frames."""
    doubtful: Area


def estimate_background(
    t: int, window: Window, *, sources: SourceMap, crops: Crops, wanted: Area, light: Float32[np.ndarray, "3"]
) -> BackgroundEstimate:
    """Samples the wanted pixels of a window from their source frames, in the light of frame t."""
    points = pixel_grid(*window.frame_shape)[window.box.slices]
    scale = np.divide(window.frame_shape[::-1], sources.frame.shape[::-1])
    small_points = cv2.transform(points, np.column_stack([np.diag(1 / scale), 0.5 / scale - 0.5]))
    frame, offset = sources.at(small_points, nearest=small_points)
    frame[~wanted] = NOWHERE
    colours = crops.colours(frame, points + cv2.transform(offset, np.diag(scale)), light)
    doubtful = sample_at(sources.doubtful.astype(np.uint8), small_points, cv2.INTER_NEAREST) > 0
    return BackgroundEstimate(colours, frame != NOWHERE, np.maximum(np.abs(frame - t), 1), doubtful)


def merge_estimates(earlier: BackgroundEstimate, later: BackgroundEstimate, *, wanted: Area, fade: int) -> Colours:
    """Fades from the earlier to the later source over time, and over `fade` pixels where one of them ends."""
    doubt = np.exp(np.float32(np.log(DOUBT)) * _doubt_of_later(earlier, later, fade))
    odds = (earlier.age / later.age) ** AGE_POWER * doubt
    share = cv2.blur(odds / (1 + odds), (fade, fade)).clip(1e-3, 1 - 1e-3)
    earlier_weight = (1 - share) * fading_weight(earlier.found, wanted, fade)
    later_weight = share * fading_weight(later.found, wanted, fade)
    return blend(earlier.colours, later.colours, later_weight / np.maximum(earlier_weight + later_weight, 1e-12))


def _doubt_of_later(earlier: BackgroundEstimate, later: BackgroundEstimate, blur: int) -> Float32[np.ndarray, "h w"]:
    """Returns from 1 where the later source is wrong, to -1 where the earlier one is.

    Where they disagree, the doubtful one is wrong. If both are doubtful, the darker one is taken for a shadow.
    """
    both = (earlier.found & later.found).view(np.uint8)
    difference = cv2.blur(
        cv2.subtract(earlier.colours, later.colours, np.zeros_like(later.colours), both), (blur, blur)
    )
    # 0 up to half of DIFFERENT, and 1 from one and a half times DIFFERENT
    disagreement = np.clip(change_strength(difference) / DIFFERENT - 0.5, 0, 1)
    later_is_darker = np.clip(difference[..., 1] / DIFFERENT, -1, 1)
    only_later = later.doubtful.astype(np.float32) - earlier.doubtful
    return disagreement * np.where(earlier.doubtful & later.doubtful, later_is_darker, only_later)


def with_mover(
    background: Colours, earlier: BackgroundEstimate, later: BackgroundEstimate, *, wanted: Area, fade: int
) -> Colours:
    """Lays the estimates of a mover over the background.

    It covers the background where one of them has found it, and neither is doubtful.
    """
    agreed = (earlier.found | later.found) & ~earlier.doubtful & ~later.doubtful
    without_specks = cv2.blur(agreed.astype(np.float32), (fade, fade)) > 0.5
    opacity = fading_weight(without_specks & (earlier.found | later.found), wanted, fade // 2)
    return blend(background, merge_estimates(earlier, later, wanted=wanted, fade=fade), opacity)


def fading_weight(has_source: Area, wanted: Area, pixels: int) -> Weight:
    """Returns 0 where there is no source, and 1 from this many pixels inside the area that has one."""
    return np.minimum(distance_to(wanted & ~has_source) / pixels, 1) * has_source


def blend_into_window(window: Window, background: Colours) -> Picture:
    """Returns the window with the background in its hole.

    The ring around the hole corrects what is left of the light.
    """
    margins = window.margins
    distance = window.distance
    colours = window.rgb.astype(np.float32)
    ring = (distance > margins.solid) & (distance <= margins.ring) & ~window.others
    difference = colours - background
    weight = ring * np.exp(-np.square(change_strength(difference) / np.float32(OTHER_LIGHT)))
    background = background + _smooth_correction(difference, weight, margins)
    opacity = np.clip((margins.patch - distance) / (margins.patch - margins.solid), 0, 1)
    opacity[window.painted | (window.others & (distance > MIN_WIDTH))] = 0
    return round_to_uint8(blend(colours, background, opacity))


def _smooth_correction(difference: Colours, weight: Weight, margins: Margins) -> Colours:
    """Averages over cells as wide as the ring, so that grain does not streak into the hole."""
    height, width = weight.shape
    cell = margins.ring - margins.patch
    size = max(2, width // cell), max(2, height // cell)
    share = resized(weight, size)
    means = resized(difference * weight[..., None], size) / (share[..., None] + np.float32(0.02))
    return resized(smooth_fill(means, share), (width, height))
