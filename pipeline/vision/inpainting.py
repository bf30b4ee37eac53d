"""Fills the unknown part of one image from its known part: smoothly, or with patches of its texture."""

import cv2
import numpy as np
from jaxtyping import Float32
from numpy.lib.stride_tricks import sliding_window_view

from pipeline.io.images.pixels import Picture, resized
from pipeline.vision.masks import Area, Colours, distance_to

PATCH = 16
"""In pixels of the shrunk image in which patches are compared: the side of a patch."""
MAX_PATCHES = 40
"""The image is shrunk until the unknown part has the area of this many patches. That limits the time."""
MIN_SHRINK = 2
"""Patches are at least this many times as large as PATCH. Smaller ones cut a texture into pieces."""
MAX_CANDIDATES = 12000
"""At most this many known patches are compared."""
CANDIDATES_PER_PIXEL = 10
"""At most this many are compared for each unknown pixel, so that a sliver takes little time."""
MAX_CORRECTION = 10.0
"""In levels: how far a patch is adjusted to what it joins. More would give false colours."""
GUESS_WEIGHT = 0.05
"""How much the smooth guess at an unknown pixel counts when patches are compared. A known pixel counts 1."""
ROUGHNESS_WEIGHT = 3.0
"""How much a difference in roughness counts beside one in colour. Without it, flat patches would always win."""
DISTANCE_COST = 20.0
"""Is added to the error of a patch, in squared levels, for each patch side that it is away."""
ROW_COST = 2
"""A distance in rows counts this many times as much as one in columns: scenes change more from top to bottom."""
TILE = 24
"""In pixels: the side of the tiles that `tiled_fill` copies."""


def smooth_fill(values: Float32[np.ndarray, "h w c"], weight: np.ndarray) -> Float32[np.ndarray, "h w c"]:
    """Keeps the values with weight 1, and continues them smoothly into those with weight 0 (push-pull).

    Needs 2 to 4 channels.
    """
    weight = weight.astype(np.float32)
    if max(weight.shape) <= 2:
        mean = (values * weight[..., None]).sum(axis=(0, 1)) / max(weight.sum(), 1e-12)
        return np.full_like(values, mean)
    share = cv2.pyrDown(weight)
    means = cv2.pyrDown(values * weight[..., None]) / np.maximum(share, 1e-12)[..., None]
    coarse = cv2.pyrUp(smooth_fill(means, np.minimum(2 * share, 1)), dstsize=weight.shape[::-1])
    return coarse + weight[..., None] * (values - coarse)


def textured_fill(colours: Colours, unknown: Area, usable: Area) -> Colours:
    """Covers the unknown part with patches of the usable part, from its edge inwards, as in Criminisi et al. 2004.

    Only `usable` pixels are looked at. If they have no room for a patch, the fill is smooth.
    """
    guess = smooth_fill(colours, usable)
    largest = max(MIN_SHRINK, round(np.sqrt(unknown.sum() / MAX_PATCHES) / PATCH))
    for shrink in range(largest, 0, -1):
        padding = [(0, -side % shrink) for side in unknown.shape]
        canvas = np.pad(guess, [*padding, (0, 0)], mode="edge")
        copies = _plan_copies(canvas, np.pad(unknown, padding), np.pad(usable, padding), shrink=shrink)
        if copies:
            _paste(canvas, np.pad(unknown, padding), copies, side=PATCH * shrink)
            guess = canvas[: unknown.shape[0], : unknown.shape[1]]
            break
    return np.where(unknown[..., None], guess, colours)


def _plan_copies(canvas: Colours, unknown: Area, usable: Area, *, shrink: int) -> list[tuple[np.ndarray, np.ndarray]]:
    """Returns the top left corners (row, column) of each patch and of its new place, in the order of pasting."""
    size = canvas.shape[1] // shrink, canvas.shape[0] // shrink
    if min(size) < PATCH:
        return []
    missing = resized(unknown.astype(np.float32), size) > 0
    trusted = resized((~usable).astype(np.float32), size) == 0
    corners = np.argwhere(_patch_sums(~trusted) == 0)  # of all patches that are wholly known
    if len(corners) < PATCH**2:
        return []
    corners = _sample_near(corners, missing)
    features = smooth_fill(resized(_features(canvas), size), trusted)
    windows = sliding_window_view(features, (PATCH, PATCH, 4))
    candidates = windows[corners[:, 0], corners[:, 1], 0].reshape(len(corners), -1)
    squares = np.square(candidates).reshape(len(corners), -1, 4).sum(axis=-1)
    copies = []
    while missing.any():
        target = _next_target(missing)
        place = _square(target, PATCH)
        weight = np.where(trusted[place], np.float32(1), np.float32(GUESS_WEIGHT))
        weight /= weight.sum()
        # The weighted sum of (candidate - target)^2, without target^2, which is the same for all candidates.
        weighted_target = (weight[..., None] * features[place]).ravel()
        errors = squares @ weight.ravel() - 2 * (candidates @ weighted_target)
        rows, columns = (corners - target).T
        distances = np.hypot(ROW_COST * rows, columns)
        best = np.argmin(errors + DISTANCE_COST / PATCH * distances)
        features[place][missing[place]] = candidates[best].reshape(PATCH, PATCH, 4)[missing[place]]
        trusted[place] |= missing[place]
        missing[place] = False
        copies.append((corners[best] * shrink, target * shrink))
    return copies


def _sample_near(corners: np.ndarray, missing: Area) -> np.ndarray:
    """Returns a random sample of the patches with these corners, which favours those near the missing pixels."""
    rows, columns = (corners + PATCH // 2).T
    distances = distance_to(missing)[rows, columns]
    order = np.argsort(distances * np.random.default_rng(0).random(len(corners)), kind="stable")
    count = min(MAX_CANDIDATES, CANDIDATES_PER_PIXEL * missing.sum() + PATCH**2)
    return corners[order[:count]]


def _features(colours: Colours) -> Float32[np.ndarray, "_ _ 4"]:
    """Returns what patches are compared by: the colours, and the roughness of the green channel."""
    roughness = np.abs(colours - cv2.blur(colours, (5, 5)))[..., 1]
    return np.dstack([colours, ROUGHNESS_WEIGHT * roughness])


def _next_target(missing: Area) -> np.ndarray:
    """Returns the corner of a patch of which about 40 % are missing: enough to advance, and enough known to compare."""
    counts = _patch_sums(missing)
    misfit = np.where(counts > 0, np.abs(counts - 0.4 * PATCH**2), np.inf)
    return np.array(np.unravel_index(np.argmin(misfit), misfit.shape))


def _patch_sums(area: Area) -> np.ndarray:
    """Counts the pixels of the area in each patch, by its top left corner."""
    sums = cv2.integral(area.astype(np.uint8))
    return sums[PATCH:, PATCH:] - sums[:-PATCH, PATCH:] - sums[PATCH:, :-PATCH] + sums[:-PATCH, :-PATCH]


def _square(corner: np.ndarray, side: int) -> tuple[slice, slice]:
    return slice(corner[0], corner[0] + side), slice(corner[1], corner[1] + side)


def _paste(canvas: Colours, unknown: Area, copies: list[tuple[np.ndarray, np.ndarray]], *, side: int) -> None:
    """Copies the patches to their new places.

    Each patch takes on the brightness of what it joins, and fades into earlier patches. Changes `canvas`.
    """
    original = canvas.copy()
    missing = unknown.copy()
    for source, target in copies:
        place = _square(target, side)
        patch = original[_square(source, side)]
        correction = cv2.blur(smooth_fill(canvas[place] - patch, ~missing[place]), (side // 4, side // 4))
        patch = patch + correction.clip(-MAX_CORRECTION, MAX_CORRECTION)
        opacity = np.maximum(1 - distance_to(missing[place]) / (side / 5), 0) * unknown[place]
        canvas[place] += opacity[..., None] * (patch - canvas[place])
        missing[place] = False


def tiled_fill(rgb: Picture, hidden: Area) -> Picture:
    """Fills from the border inwards, with the tiles nearby whose surroundings fit best.

    Version 1 of the stage `clips` fills the background of a person with it. For all else, use `textured_fill`.
    """
    result = cv2.inpaint(rgb, hidden.astype(np.uint8), 3, cv2.INPAINT_TELEA)  # stays where nothing can be copied
    distance_to_border = cv2.distanceTransform(hidden.astype(np.uint8), cv2.DIST_L2, 3)
    left_to_fill = hidden.copy()

    def around(y: int, x: int, margin: int) -> tuple[slice, slice]:
        return slice(max(0, y - margin), y + TILE + margin), slice(max(0, x - margin), x + TILE + margin)

    def mean_distance(corner: list[int]) -> float:
        y, x = corner
        return float(distance_to_border[y : y + TILE, x : x + TILE].mean())

    corners = np.unique(np.argwhere(hidden) // TILE * TILE, axis=0).tolist()
    for y, x in sorted(corners, key=mean_distance):
        own, near = around(y, x, TILE // 2), around(y, x, 6 * TILE)
        weights = np.where(left_to_fill[own], 0.2, 1).astype(np.float32)
        errors = cv2.matchTemplate(
            result[near].astype(np.float32), result[own].astype(np.float32), cv2.TM_SQDIFF, mask=weights
        )
        num_hidden = cv2.matchTemplate(hidden[near].astype(np.float32), np.ones_like(weights), cv2.TM_CCORR)
        errors[num_hidden > 0.5] = np.inf  # only what was seen may be copied
        if np.isfinite(errors).any():
            top, left = np.unravel_index(errors.argmin(), errors.shape)
            tile = np.zeros(hidden.shape, np.float32)
            tile[around(y, x, 3)] = 1
            share = cv2.blur(tile[own] * hidden[own], (5, 5))
            height, width = share.shape
            best_tile = result[near][top : top + height, left : left + width].copy()
            result[own] = cv2.blendLinear(best_tile, result[own], share, 1 - share)
            left_to_fill[around(y, x, 0)] = False
    return result
