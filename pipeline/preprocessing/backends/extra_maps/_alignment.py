"""Gives the frames of a clip one scale and shift. A model of relative depth chooses them anew for each frame."""

from collections.abc import Iterable, Iterator
from typing import Any

import numpy as np
from jaxtyping import Float, Float32

SAMPLES = 64
"""About this many pixels along the shorter side are compared."""
GUESSES = 200
ROUNDS = 5
NOISE = 0.01
"""In standard deviations of a frame. Smaller differences all get about the same weight."""
PULL = 0.01
"""Each frame moves by this share towards a mean of 0 and a deviation of 1. So errors do not add up in a long clip."""


def align_frames(
    frames: Iterable[Float32[np.ndarray, "h w"]], carried: dict[str, Any] | None = None
) -> Iterator[Float32[np.ndarray, "h w"]]:
    """Fits each frame to the one before, at the same pixels.

    Optical flow would be wrong here: when the camera moves forward, all points come nearer, but the ground keeps its
    depth at each pixel. `carried` keeps the last frame for the next segment of a video.
    """
    carried = {} if carried is None else carried
    for frame in frames:
        before = carried.get("aligned")
        step = max(1, min(frame.shape) // SAMPLES)
        standard = (frame - frame.mean()) / (frame.std() or 1)
        scale, shift = (1.0, 0.0) if before is None else _fit(standard[::step, ::step].ravel(), before)
        result = (1 - PULL) * (scale * standard + shift) + PULL * standard
        if np.ptp(result[::step, ::step]):  # an empty frame has no scale
            carried["aligned"] = result[::step, ::step].ravel()
        yield result


def _fit(values: Float[np.ndarray, " n"], target: Float[np.ndarray, " n"]) -> tuple[float, float]:
    """Returns the scale and shift that match the weighted mean and deviation of `target`.

    Pixels that differ get less weight in the next round, so things that move do not count.
    Least squares would shrink the scale a little in every frame.
    """
    both = np.stack([values, target]).astype(float)
    scale, shift = _best_guess(values, target)
    for _ in range(ROUNDS):
        weights = 1 / (np.square(scale * values + shift - target) + NOISE**2)
        mean = np.average(both, axis=1, weights=weights)
        variance = np.average((both - mean[:, None]) ** 2, axis=1, weights=weights)
        scale = np.sqrt(variance[1] / variance[0]) if np.ptp(values) else 1.0
        shift = mean[1] - scale * mean[0]
    return float(scale), float(shift)


def _best_guess(values: Float[np.ndarray, " n"], target: Float[np.ndarray, " n"]) -> tuple[float, float]:
    """Returns the scale and shift that suit most pixels, of those that random pairs of pixels give (RANSAC)."""
    first, second = np.random.default_rng(0).integers(len(values), size=(2, GUESSES))
    steps, wanted = values[first] - values[second], target[first] - target[second]
    scales = np.divide(wanted, steps, out=np.ones_like(steps), where=steps * wanted > NOISE**2)
    shifts = target[first] - scales * values[first]
    errors = scales[:, None] * values + shifts[:, None] - target
    best = np.log(errors**2 + NOISE**2).sum(axis=1).argmin()
    return float(scales[best]), float(shifts[best])
