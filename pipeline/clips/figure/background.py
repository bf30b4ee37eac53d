"""The background of stabilized frames, without the person."""

from collections.abc import Iterable

import numpy as np
from jaxtyping import Bool, Float32, UInt8

from pipeline.io.images.pixels import Picture
from pipeline.vision.inpainting import tiled_fill

FAR, NEAR = 0.12, 0.02
"""Distances from the person, relative to their height. Far pixels are preferred: near ones may show a shadow, or a hand that was missed."""
ENOUGH = 5, 2
"""How many frames must show a pixel from far, or else from near."""
ROWS = 64
"""The median is taken in strips, to save memory."""


def background(frames: Iterable[tuple[Picture, Float32[np.ndarray, "h w"]]]) -> Picture:
    """Takes frames with the distance of each pixel from the person, which is 0 where a frame shows nothing."""
    pictures, levels = [], []
    for rgb, distance in frames:
        pictures.append(rgb)
        levels.append((distance > NEAR).astype(np.uint8) + (distance > FAR))
    level = np.stack(levels)
    used = level > ((level == 2).sum(axis=0) >= ENOUGH[0])
    strips = (slice(top, top + ROWS) for top in range(0, level.shape[1], ROWS))
    median = np.concatenate([_median(np.stack([rgb[rows] for rgb in pictures], axis=-1), used[:, rows]) for rows in strips])
    return tiled_fill(median, used.sum(axis=0) < min(ENOUGH[1], len(pictures)))


def _median(colours: UInt8[np.ndarray, "h w 3 t"], used: Bool[np.ndarray, "t h w"]) -> Picture:
    ordered = np.sort(np.where(np.moveaxis(used, 0, -1)[:, :, None], colours, 255), axis=-1, kind="stable")
    return np.take_along_axis(ordered, (used.sum(axis=0) // 2)[..., None, None], axis=-1)[..., 0]
