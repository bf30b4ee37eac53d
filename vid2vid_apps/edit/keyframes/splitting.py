"""Takes one keyframe apart by its pixels alone: into a grade, local changes on top of it, or neither."""

from collections.abc import Sequence
from dataclasses import dataclass

import cv2
import numpy as np
from jaxtyping import Bool, Float32

from pipeline.io.images.pixels import Picture, change_strength, round_to_uint8
from pipeline.vision.masks import Mask
from vid2vid_apps.edit.grade import LUT
from vid2vid_apps.edit.keyframes.keyframe import GLOBAL_EDIT_SHARE, Keyframe, above_noise, with_margin

FITTING_SAMPLES = 4000
"""The number of pixels to which a LUT is fitted."""
REFINING_SAMPLES = 120_000
"""The number of pixels with which the LUT is then refined."""
MAX_REFINEMENTS = 4
"""A LUT is refined at most this often."""
MAX_OUTLIER_SHARE = 0.001
"""Refining stops when the LUT misses less than this share of the pixels."""
CLEARLY_PAINT = 40.0
"""In levels of 255. A pixel that the fitted LUT misses by more is painted, and must not bend it."""
NOISELESS_ERROR = 1.0
"""In levels of brightness. A keyframe has no noise if a LUT misses nearly all pixels by less."""
FINE_PAINT = 10.0
"""In levels of brightness. In a keyframe without noise, a pixel that the LUT misses by more is paint."""
COLOUR_STEP = 16
"""In levels. Colours are compared in cubes of this side."""
CLEAR_ON_GRADE = 2.5
"""Paint on a grade is this many times as strong as the noise of compression somewhere."""
MIN_SCATTERED_REGIONS = 4
"""Changes may be a grade if they have at least this many regions, and cover more than SCATTERED_AREA."""
SCATTERED_AREA = 0.05
"""As a share of the frame: the area that such scattered changes must exceed."""
GAP = 0.025
"""As a share of the longer side. Changes that are nearer to each other are one region, as the letters of a word are."""
MOST_REGIONS = 12
"""A keyframe with more regions is a look."""
LARGEST_AREA = 0.25
"""A keyframe whose regions cover a larger share of the frame is a look."""
LUT_ERROR = 3.0
"""In levels of 255. A LUT misses single pixels of a grade by less, so a larger difference is paint."""
MEAN_LUT_ERROR = 2.0
"""In levels. It misses the brightness by less on average, also in a JPEG file."""
SHARPENED = 0.15
"""A keyframe whose fine detail is stronger or weaker by this share has been sharpened or blurred, which no LUT does."""


@dataclass(frozen=True)
class SplitKeyframe:
    keyframe: Keyframe
    lut: LUT | None
    graded: Picture
    """The frame with the LUT applied."""
    regions: list[Mask]
    """Where the keyframe differs from `graded`."""
    is_explained: bool
    """Whether the LUT and the regions are all that the keyframe changes. Otherwise, it is a look."""


def split(keyframe: Keyframe) -> SplitKeyframe:
    """Returns the grade and the local changes of a keyframe, and whether these explain all of it."""
    if (keyframe.changed > 0).mean() > GLOBAL_EDIT_SHARE:
        return _split_with_grade(keyframe)
    regions = find_regions((keyframe.edited != keyframe.source).any(axis=-1))
    # it may be a grade that changes only some colours
    if len(regions) >= MIN_SCATTERED_REGIONS and _area_share(regions) > SCATTERED_AREA:
        as_grade = _split_with_grade(keyframe)
        if as_grade.is_explained and _area_share(as_grade.regions) < _area_share(regions) / 4:
            return as_grade
    return SplitKeyframe(keyframe, None, keyframe.source, regions, _are_local(regions))


def fit_lut(keyframes: Sequence[tuple[Keyframe, Bool[np.ndarray, "h w"]]]) -> LUT:
    """Fits a LUT to the pixels of keyframes at which their mask is true."""
    before = np.concatenate([keyframe.source[where] for keyframe, where in keyframes])
    after = np.concatenate([keyframe.edited[where] for keyframe, where in keyframes])
    chosen = np.random.default_rng(0).choice(len(before), min(len(before), REFINING_SAMPLES), replace=False)
    before, after = before[chosen].astype(np.float32), after[chosen].astype(np.float32)
    lut = LUT.fit(before[:FITTING_SAMPLES], after[:FITTING_SAMPLES])
    for _ in range(MAX_REFINEMENTS):
        error = np.abs(after - lut(before[:, None])[:, 0]).max(axis=1)
        is_grade = error < CLEARLY_PAINT
        if (error[is_grade] > LUT_ERROR).mean() < MAX_OUTLIER_SHARE:
            break
        lut = lut.refined(before[is_grade], after[is_grade])
    return lut


def _split_with_grade(keyframe: Keyframe) -> SplitKeyframe:
    """Fits a LUT to the keyframe, and takes what it misses for paint."""
    is_unpainted = np.ones(keyframe.changed.shape, bool)
    for _ in range(2):  # the second fit leaves out the paint that the first one has found
        lut = fit_lut([(keyframe, is_unpainted)])
        graded = round_to_uint8(lut(keyframe.source))
        residual = keyframe.edited.astype(np.float32) - graded
        excess = above_noise(residual, graded)
        is_fine = _fine_paint(residual, keyframe.source)
        changed = ((excess > 1) | (with_margin(is_fine) > 0)) & (change_strength(residual) > LUT_ERROR)
        regions = find_regions(changed, is_clear=(excess > CLEAR_ON_GRADE) | is_fine)
        is_unpainted = pixels_outside(regions, keyframe)
        if not regions or not _are_local(regions):
            break
    return SplitKeyframe(
        keyframe, lut, graded, regions, _are_local(regions) and _is_noise(residual, graded, is_unpainted)
    )


def _fine_paint(residual: Float32[np.ndarray, "h w 3"], source: Picture) -> Bool[np.ndarray, "h w"]:
    """Returns the single pixels that are paint.

    In a keyframe without the noise of compression, single pixels count, as those of a thin line or a removed spot.

    But the LUT must be right for most other pixels of their colour. It often misses rare colours.
    """
    error = np.abs(cv2.cvtColor(residual, cv2.COLOR_RGB2GRAY))
    if np.quantile(error[::2, ::2], 0.9) >= NOISELESS_ERROR:
        return np.zeros(error.shape, bool)
    colour = np.ravel_multi_index(tuple(np.moveaxis(source // COLOUR_STEP, -1, 0)), (256 // COLOUR_STEP,) * 3)
    is_right = change_strength(residual) <= LUT_ERROR
    share_right = np.bincount(colour.ravel(), is_right.ravel()) / (np.bincount(colour.ravel()) + 1)
    return (error > FINE_PAINT) & (share_right[colour] > 0.8)


def pixels_outside(regions: list[Mask], keyframe: Keyframe) -> Bool[np.ndarray, "h w"]:
    """Returns the pixels of a keyframe that are not in or near these regions."""
    return with_margin(np.any([np.zeros_like(keyframe.changed), *regions], axis=0)) == 0


def find_regions(changed: Bool[np.ndarray, "h w"], is_clear: Bool[np.ndarray, "h w"] | None = None) -> list[Mask]:
    """Groups the changed pixels. A region needs a pixel that `is_clear`.

    If there are too many regions, the last has all the others.
    """
    gap = max(3, round(GAP * max(changed.shape)))
    _, labels = cv2.connectedComponents(cv2.dilate(changed.astype(np.uint8), np.ones((gap, gap), np.uint8)))
    kept = np.unique(labels[changed if is_clear is None else changed & is_clear])
    groups = [*kept[:MOST_REGIONS, None], kept[MOST_REGIONS:]]
    return [255 * (np.isin(labels, group) & changed).astype(np.uint8) for group in groups if len(group)]


def _area_share(regions: list[Mask]) -> float:
    """Returns the share of the frame that the regions cover."""
    return sum(float(mask.mean()) / 255 for mask in regions)


def _are_local(regions: list[Mask]) -> bool:
    return len(regions) <= MOST_REGIONS and _area_share(regions) <= LARGEST_AREA


def _is_noise(residual: Float32[np.ndarray, "h w 3"], graded: Picture, where: Bool[np.ndarray, "h w"]) -> bool:
    """Returns whether what the LUT misses is small, and has nothing to do with the detail of the picture."""
    brightness = cv2.cvtColor(graded, cv2.COLOR_RGB2GRAY).astype(np.float32)
    detail = (brightness - cv2.GaussianBlur(brightness, (0, 0), 1.5))[where]
    error = cv2.cvtColor(residual, cv2.COLOR_RGB2GRAY)[where]
    sharpening = abs(error @ detail) / (detail @ detail + 1)
    return bool(where.any() and np.abs(error).mean() < MEAN_LUT_ERROR and sharpening < SHARPENED)
