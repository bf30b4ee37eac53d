"""Scores of single frames and of pairs of frames. Colours are scaled to [0, 1] before they are compared."""

from collections.abc import Mapping, Sequence
from functools import partial

import cv2
import numpy as np
from jaxtyping import Float16, UInt8

from pipeline.io import stored_flow
from pipeline.io.arrays import CONFIDENT
from pipeline.io.images.pixels import Picture, fitting_size, resized
from pipeline.vision import warping

LUMA = np.array([[299, 587, 114]], np.float32)
"""Rec. 601, in thousandths. With whole numbers, float32 is exact."""


def squared_error(real: UInt8[np.ndarray, "h w 3"], fake: UInt8[np.ndarray, "h w 3"]) -> float:
    return cv2.norm(real, fake, cv2.NORM_L2SQR) / real.size / 255**2


def psnr(mean_squared_error: float) -> float | None:
    """Returns the peak signal-to-noise ratio in decibels. None if the error is 0, for which the PSNR is infinite."""
    return float(-10 * np.log10(mean_squared_error)) if mean_squared_error > 0 else None


def gradient_energy(rgb: UInt8[np.ndarray, "h w 3"]) -> float:
    """Returns the mean squared gradient of luma (Rec. 601). It is lower in blurred pictures."""
    total = 0.0
    height, width = rgb.shape[:2]
    for rows in warping.bands(height - 1, width):
        luma = cv2.transform(rgb[rows.start : rows.stop + 1].astype(np.float32), LUMA)
        total += sum(
            cv2.norm(luma[:-1, :-1], neighbour, cv2.NORM_L2SQR) for neighbour in (luma[:-1, 1:], luma[1:, :-1])
        )
    return total / ((height - 1) * (width - 1)) / 255_000**2


def warping_error(
    frame: UInt8[np.ndarray, "h w 3"],
    earlier: UInt8[np.ndarray, "h w 3"],
    *,
    optical_flow: Float16[np.ndarray, "h w 2"],
    confidence: UInt8[np.ndarray, "h w"],
) -> float | None:
    """Returns the mean squared difference between a frame and an earlier one, warped onto it (Lai et al. 2018).

    `optical_flow` is from `frame` to `earlier`. Returns None if no pixel has confident optical flow.
    """
    return next(iter(warping_errors([(frame, earlier)], optical_flow, confidence)), None)


def warping_errors(
    pairs: Sequence[tuple[Picture, Picture]],
    optical_flow: Float16[np.ndarray, "h w 2"],
    confidence: UInt8[np.ndarray, "h w"],
) -> list[float]:
    """Returns the `warping_error` of several pairs of a frame and an earlier one.

    Empty if no pixel has confident optical flow.
    """
    confident = (confidence >= CONFIDENT).view(np.uint8)
    num_values = 3 * cv2.countNonZero(confident)
    if not num_values:
        return []
    points = stored_flow.as_float32(optical_flow) + warping.pixel_grid(*optical_flow.shape[:2])
    warp = partial(warping.sample_at, points=points)
    sums = (
        cv2.norm(frame.astype(np.float32), warp(earlier.astype(np.float32)), cv2.NORM_L2SQR, confident)
        for frame, earlier in pairs
    )
    return [total / num_values / 255**2 for total in sums]


def shrink_frame(frame: Picture) -> Picture:
    return resized(frame, fitting_size(frame.shape[1::-1], warping.SIDE))


def own_flicker(frame: UInt8[np.ndarray, "h w 3"], earlier: UInt8[np.ndarray, "h w 3"]) -> float:
    """Returns the warping error along the optical flow between these very frames, and in all pixels.

    Large frames are shrunk.
    """
    frame, earlier = shrink_frame(frame), shrink_frame(earlier)
    if frame is earlier:  # a still picture
        return 0.0
    flow = warping.optical_flow(warping.small_grey(frame), warping.small_grey(earlier))
    moved = warping.warped(earlier.astype(np.float32), flow, cv2.INTER_CUBIC)
    return float(np.square((frame - moved) / 255).mean())


def round_scores(values: Mapping[str, float | None]) -> dict[str, float | None]:
    """Rounds to six significant digits, so that rounding errors do not show. NaN becomes None."""
    return {name: None if value is None or np.isnan(value) else float(f"{value:.6g}") for name, value in values.items()}
