"""Scores of single frames and of pairs of frames. Colours are scaled to [0, 1] before they are compared."""

from collections.abc import Mapping

import cv2
import numpy as np
from jaxtyping import Float16, UInt8

from pipeline.io.arrays import CONFIDENT
from pipeline.io.images.pixels import fitting_size, resized
from pipeline.vision import warping


def squared_error(real: UInt8[np.ndarray, "h w 3"], fake: UInt8[np.ndarray, "h w 3"]) -> float:
    return float(np.square(real / 255 - fake / 255).mean())


def psnr(mean_squared_error: float) -> float | None:
    """Returns the peak signal-to-noise ratio in decibels. None if the error is 0, for which the PSNR is infinite."""
    return float(-10 * np.log10(mean_squared_error)) if mean_squared_error > 0 else None


def gradient_energy(rgb: UInt8[np.ndarray, "h w 3"]) -> float:
    """Returns the mean squared gradient of luma (Rec. 601). It is lower in blurred pictures."""
    luma = rgb @ np.array([0.299, 0.587, 0.114]) / 255
    dx, dy = np.diff(luma, axis=1)[:-1], np.diff(luma, axis=0)[:, :-1]
    return float(np.mean(dx**2 + dy**2))


def warping_error(
    frame: UInt8[np.ndarray, "h w 3"],
    earlier: UInt8[np.ndarray, "h w 3"],
    *,
    optical_flow: Float16[np.ndarray, "h w 2"],
    confidence: UInt8[np.ndarray, "h w"],
) -> float | None:
    """Returns the mean squared difference between a frame and an earlier one that was warped by optical flow (Lai et al. 2018).

    `optical_flow` is from `frame` to `earlier`. Returns None if no pixel has confident optical flow.
    """
    import torch  # slow, and the scores of an edit do without it

    from models.warp import warp

    confident = torch.from_numpy(confidence >= CONFIDENT)
    if not confident.any():
        return None
    image, earlier_image = (torch.tensor(rgb).movedim(-1, 0)[None].float() / 255 for rgb in (frame, earlier))  # 1 3 h w
    warped = warp(earlier_image, torch.from_numpy(optical_flow.astype(np.float32)).movedim(-1, 0)[None])
    squared = (image - warped)[0].double().square().mean(dim=0)  # h w
    return float(squared[confident].mean())


def own_flicker(frame: UInt8[np.ndarray, "h w 3"], earlier: UInt8[np.ndarray, "h w 3"]) -> float:
    """Like `warping_error`, but along the optical flow between these very frames, and in all pixels. Large frames are shrunk."""
    size = fitting_size(frame.shape[1::-1], warping.SIDE)
    frame, earlier = resized(frame, size), resized(earlier, size)
    flow = warping.optical_flow(warping.small_grey(frame), warping.small_grey(earlier))
    moved = warping.warped(earlier.astype(np.float32), flow, cv2.INTER_CUBIC)
    return float(np.square((frame - moved) / 255).mean())


def rounded(values: Mapping[str, float | None]) -> dict[str, float | None]:
    """Rounds to six significant digits, so that rounding errors do not show. NaN becomes None."""
    return {name: None if value is None or np.isnan(value) else float(f"{value:.6g}") for name, value in values.items()}
