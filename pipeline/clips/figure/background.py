"""The background of steadied frames, without the person."""

from collections.abc import Iterable

import cv2
import numpy as np
from jaxtyping import Bool, Float32, UInt8

from pipeline.io.images.pixels import Picture

FAR, NEAR = 0.12, 0.02
"""Distances from the person, relative to their height. Far pixels are preferred: near ones may show a shadow, or a hand that was missed."""
ENOUGH = 5, 2
"""How many frames must show a pixel from far, or else from near."""
ROWS = 64
"""The median is taken in strips, to save memory."""
TILE = 24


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
    return filled(median, used.sum(axis=0) < min(ENOUGH[1], len(pictures)))


def _median(colours: UInt8[np.ndarray, "h w 3 t"], used: Bool[np.ndarray, "t h w"]) -> Picture:
    ordered = np.sort(np.where(np.moveaxis(used, 0, -1)[:, :, None], colours, 255), axis=-1, kind="stable")
    return np.take_along_axis(ordered, (used.sum(axis=0) // 2)[..., None, None], axis=-1)[..., 0]


def filled(rgb: Picture, hidden: Bool[np.ndarray, "h w"]) -> Picture:
    """Fills what no frame shows, from its border inwards. Each tile is copied from the place nearby whose surroundings fit best."""
    result = cv2.inpaint(rgb, hidden.astype(np.uint8), 3, cv2.INPAINT_TELEA)  # stays where nothing can be copied
    depth, left_to_fill = cv2.distanceTransform(hidden.astype(np.uint8), cv2.DIST_L2, 3), hidden.copy()

    def around(y: int, x: int, margin: int) -> tuple[slice, slice]:
        return slice(max(0, y - margin), y + TILE + margin), slice(max(0, x - margin), x + TILE + margin)

    corners = np.unique(np.argwhere(hidden) // TILE * TILE, axis=0).tolist()
    for y, x in sorted(corners, key=lambda corner: depth[corner[0] :, corner[1] :][:TILE, :TILE].mean()):
        own, near = around(y, x, TILE // 2), around(y, x, 6 * TILE)
        weights = np.where(left_to_fill[own], 0.2, 1).astype(np.float32)
        errors = cv2.matchTemplate(result[near].astype(np.float32), result[own].astype(np.float32), cv2.TM_SQDIFF, mask=weights)
        errors[cv2.matchTemplate(hidden[near].astype(np.float32), np.ones_like(weights), cv2.TM_CCORR) > 0.5] = np.inf
        if np.isfinite(errors).any():
            top, left = np.unravel_index(errors.argmin(), errors.shape)
            tile = np.zeros(hidden.shape, np.float32)
            tile[around(y, x, 3)] = 1
            share = cv2.blur(tile[own] * hidden[own], (5, 5))
            result[own] = cv2.blendLinear(result[near][top:, left:][: len(share), : share.shape[1]].copy(), result[own], share, 1 - share)
            left_to_fill[around(y, x, 0)] = False
    return result
