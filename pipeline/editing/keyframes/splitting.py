"""Takes one key apart by its pixels alone: into a grade, local changes on top of it, or neither."""

from collections.abc import Sequence
from dataclasses import dataclass

import cv2
import numpy as np
from jaxtyping import Bool, Float32

from pipeline.editing.grade import LUT
from pipeline.editing.keyframes.keyframe import GLOBAL_EDIT_SHARE, Key, above_noise, with_margin
from pipeline.io.images.pixels import Picture, as_levels, strength
from pipeline.vision.masks import Mask

SAMPLES, REFINING_SAMPLES = 4000, 120_000
"""The numbers of pixels to which a table is fitted, and with which it is then refined."""
REFINEMENTS, MAX_OUTLIER_SHARE = 4, 0.001
"""A table is refined up to this often, as long as it misses this share of the pixels."""
CLEARLY_PAINT = 40.0
"""In levels of 255. A pixel that the fitted table misses by more is painted, and must not bend it."""
NO_NOISE, FINE_PAINT = 1.0, 10.0
"""In levels of brightness. If a table misses nearly all pixels by less than the first, those that it misses by the second are paint."""
COLOUR_STEP = 16
"""In levels. Colours are compared in cubes of this side."""
CLEAR_ON_GRADE = 2.5
"""Paint on a grade is this many times as strong as the noise of compression somewhere."""
MIN_SCATTERED_PLACES, SCATTERED_AREA = 4, 0.05
"""Changes in this many places, which cover this share of the frame, may be a grade."""
GAP = 0.025
"""As a share of the longer side. Changes that are nearer to each other are one place, as the letters of a word are."""
MOST_PLACES, LARGEST_AREA = 12, 0.25
"""A key with more places, or whose places cover a larger share of it, is a look."""
TABLE_ERROR = 3.0
"""In levels of 255. A table misses single pixels of a grade by less, so a larger difference is paint."""
MEAN_TABLE_ERROR = 2.0
"""In levels. It misses the brightness by less on average, also in a JPEG file."""
SHARPENED = 0.15
"""A key whose fine detail is stronger or weaker by this share has been sharpened or blurred, which no table does."""


@dataclass(frozen=True)
class SplitKey:
    key: Key
    table: LUT | None
    graded: Picture
    """The frame with the table applied."""
    places: list[Mask]
    """Where the key differs from `graded`."""
    is_explained: bool
    """Whether the table and the places are all that the key changes. Otherwise, it is a look."""


def split(key: Key) -> SplitKey:
    if (key.changed > 0).mean() > GLOBAL_EDIT_SHARE:
        return _on_grade(key)
    places = places_in((key.edited != key.source).any(axis=-1))
    if len(places) >= MIN_SCATTERED_PLACES and _area(places) > SCATTERED_AREA:  # it may be a grade that changes only some colours
        as_grade = _on_grade(key)
        if as_grade.is_explained and _area(as_grade.places) < _area(places) / 4:
            return as_grade
    return SplitKey(key, None, key.source, places, _are_local(places))


def fit_table(keys: Sequence[tuple[Key, Bool[np.ndarray, "h w"]]]) -> LUT:
    """Fits a table to the pixels of keys at which their mask is true."""
    before = np.concatenate([key.source[where] for key, where in keys])
    after = np.concatenate([key.edited[where] for key, where in keys])
    chosen = np.random.default_rng(0).choice(len(before), min(len(before), REFINING_SAMPLES), replace=False)
    before, after = before[chosen].astype(np.float32), after[chosen].astype(np.float32)
    table = LUT.fit(before[:SAMPLES], after[:SAMPLES])
    for _ in range(REFINEMENTS):
        error = np.abs(after - table(before[:, None])[:, 0]).max(axis=1)
        is_grade = error < CLEARLY_PAINT
        if (error[is_grade] > TABLE_ERROR).mean() < MAX_OUTLIER_SHARE:
            break
        table = table.refined(before[is_grade], after[is_grade])
    return table


def _on_grade(key: Key) -> SplitKey:
    is_unpainted = np.ones(key.changed.shape, bool)
    for _ in range(2):  # the second fit leaves out the paint that the first one has found
        table = fit_table([(key, is_unpainted)])
        graded = as_levels(table(key.source))
        residual = key.edited.astype(np.float32) - graded
        excess = above_noise(residual, graded)
        is_fine = _fine_paint(residual, key.source)
        changed = ((excess > 1) | (with_margin(is_fine) > 0)) & (strength(residual) > TABLE_ERROR)
        places = places_in(changed, is_clear=(excess > CLEAR_ON_GRADE) | is_fine)
        is_unpainted = outside(places, key)
        if not places or not _are_local(places):
            break
    return SplitKey(key, table, graded, places, _are_local(places) and _is_noise(residual, graded, is_unpainted))


def _fine_paint(residual: Float32[np.ndarray, "h w 3"], source: Picture) -> Bool[np.ndarray, "h w"]:
    """In a key without the noise of compression, single pixels count, as those of a thin line or a removed spot.

    But the table must be right for most other pixels of their colour. It often misses rare colours.
    """
    error = np.abs(cv2.cvtColor(residual, cv2.COLOR_RGB2GRAY))
    if np.quantile(error[::2, ::2], 0.9) >= NO_NOISE:
        return np.zeros(error.shape, bool)
    colour = np.ravel_multi_index(tuple(np.moveaxis(source // COLOUR_STEP, -1, 0)), (256 // COLOUR_STEP,) * 3)
    is_right = strength(residual) <= TABLE_ERROR
    share_right = np.bincount(colour.ravel(), is_right.ravel()) / (np.bincount(colour.ravel()) + 1)
    return (error > FINE_PAINT) & (share_right[colour] > 0.8)


def outside(places: list[Mask], key: Key) -> Bool[np.ndarray, "h w"]:
    """Returns the pixels of a key that are not in or near these places."""
    return with_margin(np.any([np.zeros_like(key.changed), *places], axis=0)) == 0


def places_in(changed: Bool[np.ndarray, "h w"], is_clear: Bool[np.ndarray, "h w"] | None = None) -> list[Mask]:
    """Groups the changed pixels. A place needs a pixel that `is_clear`. If there are too many places, the last has all the others."""
    gap = max(3, round(GAP * max(changed.shape)))
    _, labels = cv2.connectedComponents(cv2.dilate(changed.astype(np.uint8), np.ones((gap, gap), np.uint8)))
    kept = np.unique(labels[changed if is_clear is None else changed & is_clear])
    groups = [*kept[:MOST_PLACES, None], kept[MOST_PLACES:]]
    return [255 * (np.isin(labels, group) & changed).astype(np.uint8) for group in groups if len(group)]


def _area(places: list[Mask]) -> float:
    """As a share of the frame."""
    return sum(float(mask.mean()) / 255 for mask in places)


def _are_local(places: list[Mask]) -> bool:
    return len(places) <= MOST_PLACES and _area(places) <= LARGEST_AREA


def _is_noise(residual: Float32[np.ndarray, "h w 3"], graded: Picture, where: Bool[np.ndarray, "h w"]) -> bool:
    """Returns whether what the table misses is small, and has nothing to do with the detail of the picture."""
    brightness = cv2.cvtColor(graded, cv2.COLOR_RGB2GRAY).astype(np.float32)
    detail = (brightness - cv2.GaussianBlur(brightness, (0, 0), 1.5))[where]
    error = cv2.cvtColor(residual, cv2.COLOR_RGB2GRAY)[where]
    sharpening = abs(error @ detail) / (detail @ detail + 1)
    return bool(where.any() and np.abs(error).mean() < MEAN_TABLE_ERROR and sharpening < SHARPENED)
