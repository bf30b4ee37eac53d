"""Tells from a few frames of a map what its values mean."""

from collections.abc import Sequence

import cv2
import numpy as np

from pipeline.params.extra_maps import Meaning
from pipeline.preprocessing.clips.given_maps.reading import Values, is_grey
from pipeline.runtime.progress import notice

CLEAR_SLOPE = 0.3
"""See `_slope`. At 0.3, about twice as many pixels speak for one direction as for the other."""
MOST_MASK_VALUES = 16
MASK_NOISE = 0.1
"""Compression moves the two levels of a mask by less than this share of their difference."""
MASK_OUTLINES = 0.03
"""This share of the pixels of a mask may lie between its two levels."""


def guess_for_depth(name: str, frames: Sequence[Values], *, is_picture: bool) -> Meaning:
    """Returns the meaning of a depth map, and warns if it is in doubt. `is_picture`: it has been saved for viewing."""
    if not all(frame.shape[2] != 3 or is_grey(np.nan_to_num(frame)) for frame in frames):
        notice(
            f"warning: the {name} maps have colours, as a colour map gives them, so they are used as an image. "
            "Models expect grey depth: save it in grey, or as .npy or .npz"
        )
        return "picture"
    if name == "disparity":
        return "disparity"
    is_relative = is_picture or _is_normalized(np.concatenate([frame.ravel() for frame in frames]))
    farther: Meaning = "relative_distance" if is_relative else "distance"
    slopes = np.array([_slope(frame[..., 0]) for frame in frames])
    is_clear = abs(slopes.mean()) > CLEAR_SLOPE and (slopes * np.sign(slopes.mean())).min() > -CLEAR_SLOPE
    is_nearer = slopes.mean() > 0 if is_clear else is_relative
    chosen, other = ("disparity", farther) if is_nearer else (farther, "disparity")
    if not is_clear or (is_picture and not is_nearer):  # in most pictures of depth, near things are bright
        notice(
            f"warning: cannot tell which end of the {name} maps is near, and chose {chosen}. "
            f"If larger values are {'farther' if is_nearer else 'nearer'}, set extra_maps.{name}.meaning to {other}"
        )
    return "disparity" if is_nearer else farther


def guess_for_other_map(frames: Sequence[Values]) -> Meaning:
    """Returns `mask` for areas of a few values. Thin lines, such as edges, are a picture."""
    return "mask" if all(_has_few_values(frame) and not _has_thin_lines(frame) for frame in frames) else "picture"


def _slope(depth: np.ndarray) -> float:
    """Returns 1 if all known values grow towards the bottom of the frame, and -1 if all shrink.

    The bottom usually shows the ground, which is nearer.
    """
    step = max(1, len(depth) // 4)
    upper, lower = depth[:-step], depth[step:]
    known = np.isfinite(upper) & np.isfinite(lower) & (upper != 0) & (lower != 0)
    return float(np.sign(lower[known].astype(float) - upper[known]).mean()) if known.any() else 0.0


def _is_normalized(values: np.ndarray) -> bool:
    """Returns whether the values reach 0, as distances from a camera never do."""
    if values.dtype == np.uint16:  # sensors write 0 for unknown, and renderers 65535 for the sky
        return bool(values.max() > 65_000 and ((values > 0) & (values < 65)).any())
    known = values[np.isfinite(values)]
    is_signed = len(np.unique(known[known < 0])) > 1  # a single negative value means unknown
    return is_signed or bool(known.size and known.min() < 0.05 and 0.5 < known.max() <= 1)


def _has_few_values(frame: Values) -> bool:
    if len(np.unique(frame)) <= MOST_MASK_VALUES:
        return True
    between = (frame > MASK_NOISE * frame.max()) & (frame < (1 - MASK_NOISE) * frame.max())
    return is_grey(frame) and bool(between.mean() < MASK_OUTLINES)


def _has_thin_lines(frame: Values) -> bool:
    """Returns whether the bright or the dark parts lose most of their pixels with their outlines."""
    bright = (frame.max(axis=2) > MASK_NOISE * frame.max()).astype(np.uint8)
    return any(cv2.erode(mask, np.ones((3, 3), np.uint8)).sum() < mask.sum() / 2 for mask in (bright, 1 - bright))
