"""The background of stabilized frames, without the person."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property, reduce

import cv2
import numpy as np
from jaxtyping import Bool, Float32, UInt8

from pipeline.io.images.pixels import Picture, resized
from pipeline.vision.inpainting import tiled_fill
from pipeline.vision.masks import Area, grown
from vid2vid_apps.person.figure import ground
from vid2vid_apps.person.figure.skeleton import Skeleton
from vid2vid_apps.shared import shadows

Sample = tuple[Picture, Float32[np.ndarray, "h w"]]

FAR = 0.12
"""Relative to the person's height: pixels further from the person than this are preferred.
Nearer ones may show a shadow, or a hand that was missed."""
NEAR = 0.02
"""Relative to the person's height: pixels nearer to the person than this do not count as background."""
ENOUGH_FAR_FRAMES = 5
"""If a pixel is far from the person in this many frames, only those are used."""
ENOUGH_FRAMES = 2
"""A pixel of the background is known if this many frames show it."""
STRIP_ROWS = 64
"""The median is taken in strips, to save memory."""


@dataclass(frozen=True)
class BoxView:
    """A picture of the box, and what is known of it before the outline."""

    rgb: Picture
    person: Skeleton
    background: Picture
    is_known: Area
    """Where the background has been seen."""

    @cached_property
    def difference(self) -> UInt8[np.ndarray, "_ _"]:
        """From the background, in levels."""
        return cv2.GaussianBlur(reduce(cv2.max, cv2.split(cv2.absdiff(self.rgb, self.background))), (0, 0), 1)

    @cached_property
    def bone_distance(self) -> Float32[np.ndarray, "_ _"]:
        """From the surface of the nearest bone, relative to the person's height; negative inside."""
        return self.person.bone_distance(self.rgb.shape)


def filled_background(frames: Iterable[Sample]) -> Picture:
    """Returns the background, in which what was never seen is filled in.

    Takes frames with the distance of each pixel from the person, which is 0 where a frame shows nothing.
    """
    rgb, is_known = median_background(frames)
    return tiled_fill(rgb, ~is_known)


def median_background(frames: Iterable[Sample]) -> tuple[Picture, Area]:
    """Returns the median of the frames away from the person, and where enough frames show it.

    Unlike `filled_background`, it fills nothing in.
    """
    pictures, levels = [], []
    for rgb, distance in frames:
        pictures.append(rgb)
        levels.append((distance > NEAR).astype(np.uint8) + (distance > FAR))  # 0 hidden, 1 near, 2 far
    level = np.stack(levels)
    has_enough_far = (level == 2).sum(axis=0) >= ENOUGH_FAR_FRAMES
    used = level > has_enough_far  # as a number, the flag asks for level 2 if it is set, and else for at least 1
    strips = (slice(top, top + STRIP_ROWS) for top in range(0, level.shape[1], STRIP_ROWS))
    colours = np.concatenate(
        [_masked_median(np.stack([rgb[rows] for rgb in pictures], axis=-1), used[:, rows]) for rows in strips]
    )
    return colours, used.sum(axis=0) >= min(ENOUGH_FRAMES, len(pictures))


def without_shadows(frames: Sequence[Sample], people: Sequence[Skeleton]) -> Iterator[Sample]:
    """Marks the person's shadow as near to them.

    The median then avoids it wherever enough frames show the lit ground.
    """
    scale = min(1.0, ground.HEIGHT / float(np.median([person.height for person in people])))
    size = frames[0][0].shape[1::-1]
    small = np.stack([resized(rgb, (round(size[0] * scale), round(size[1] * scale))) for rgb, _ in frames])
    is_free = np.stack([resized(distance, small.shape[2:0:-1]) > NEAR for _, distance in frames])
    by_brightness = np.argsort(small.sum(axis=-1, dtype=np.int32) * is_free, axis=0, kind="stable")
    rank = min(ENOUGH_FAR_FRAMES, len(frames))  # counted from each pixel's brightest frame
    bright = np.take_along_axis(small, by_brightness[None, -rank, ..., None], axis=0)[0]
    for (rgb, distance), small_rgb, free, person in zip(frames, small, is_free, people, strict=True):
        dark = (shadows.darkening(small_rgb, bright, blur=1.0) > shadows.FAINTEST) & free
        shadow = resized(grown(ground.at_feet(dark, person.moved(scale, 0)), 2).astype(np.uint8), size) > 0
        is_far = ~shadow & (distance > 2 * NEAR)
        yield rgb, np.where(is_far, np.float32(1), distance.clip(0, FAR))


def _masked_median(colours: UInt8[np.ndarray, "h w 3 t"], used: Bool[np.ndarray, "t h w"]) -> Picture:
    ordered = np.sort(np.where(np.moveaxis(used, 0, -1)[:, :, None], colours, 255), axis=-1, kind="stable")
    return np.take_along_axis(ordered, (used.sum(axis=0) // 2)[..., None, None], axis=-1)[..., 0]
