"""Tests whether two videos show the same view at the same time, also if one is thermal and the other in colour."""

import cv2
import numpy as np
from jaxtyping import Float32, Num

Gradients = Float32[np.ndarray, "t side side"]

SIDE = 64
"""Frames are compared at SIDE x SIDE pixels, which averages out most noise."""
CLEAR_CORRELATION = 0.3
"""Unrelated frames stay below this correlation."""
CLEARLY_BETTER = 1.5
"""Another offset, shift or zoom must raise the correlation by this factor."""
TOLERATED_SHIFT = 1
"""In pixels of SIDE. Two cameras have some parallax."""
ZOOM_MARGINS = range(2, 17, 2)
"""Cropping so many pixels from each side leaves 94 to 50 % of the field of view."""


def gradient_magnitude(frame: Num[np.ndarray, "h w c"]) -> Float32[np.ndarray, "side side"]:
    """Returns the gradient magnitude minus its local mean, so that only the positions of edges count."""
    small = cv2.resize(np.nan_to_num(frame[..., :3].astype(np.float32)), (SIDE, SIDE), interpolation=cv2.INTER_AREA)
    gradients = np.gradient(np.atleast_3d(small), axis=(0, 1))
    magnitude = np.square(gradients).sum(axis=(0, 3)) ** 0.25  # the extra root keeps strong edges from dominating
    return cv2.GaussianBlur(magnitude, (0, 0), 0.7) - cv2.GaussianBlur(magnitude, (0, 0), 4)


def time_offset(inputs: Gradients, targets: Gradients) -> int:
    """Returns k if input frame t clearly shows target frame t + k, and otherwise 0.

    Changes between frames are compared, because a static background matches at any offset. The offset must also
    fit better than any zoom, which resembles a later frame if the camera moves forward.
    """
    reach = len(inputs) // 2 - 1
    if reach < 1:
        return 0
    input_changes, target_changes = np.diff(inputs, axis=0), np.diff(targets, axis=0)
    changes = _unit_rows(input_changes) @ _unit_rows(target_changes).T
    correlation = {k: changes.diagonal(k).mean() for k in range(-reach, reach + 1)}
    best = max(correlation, key=correlation.__getitem__)
    if correlation[best] <= max(CLEAR_CORRELATION, CLEARLY_BETTER * correlation[0]):
        return 0
    return best if correlation[best] > _best_zoom_correlation(input_changes, target_changes) else 0


def views_differ(inputs: Gradients, targets: Gradients) -> bool:
    """Returns whether both have stable edges, which match clearly better with some shift or zoom than in place.

    For unrelated content, the best shift is arbitrary. For aligned frames it is 0, however weakly they correlate.
    """
    if len(inputs) < 2 or min(_correlation(side[1:], side[:-1]) for side in (inputs, targets)) < CLEAR_CORRELATION:
        return False
    by_shift = _correlation_by_shift(inputs, targets)
    near = np.arange(-TOLERATED_SHIFT, TOLERATED_SHIFT + 1)
    threshold = CLEARLY_BETTER * by_shift[np.ix_(near, near)].max()
    if by_shift.max() > threshold or _best_zoom_correlation(inputs, targets) > max(threshold, CLEAR_CORRELATION):
        return True
    changes = np.diff(inputs, axis=0), np.diff(targets, axis=0)  # the lines of a road look the same at any zoom
    in_place = _correlation_by_shift(*changes)[np.ix_(near, near)].max()
    return bool(_best_zoom_correlation(*changes) > max(CLEARLY_BETTER * in_place, CLEAR_CORRELATION))


def _best_zoom_correlation(inputs: Gradients, targets: Gradients) -> float:
    return max(
        float(_correlation_by_shift(_zoom(wide, margin), narrow).max())
        for wide, narrow in ((inputs, targets), (targets, inputs))
        for margin in ZOOM_MARGINS
    )


def _correlation_by_shift(first: Gradients, second: Gradients) -> Float32[np.ndarray, "side side"]:
    spectrum = (np.fft.rfft2(first) * np.fft.rfft2(second).conj()).sum(axis=0)
    return np.fft.irfft2(spectrum) / max(float(np.linalg.norm(first) * np.linalg.norm(second)), 1e-6)


def _zoom(frames: Gradients, margin: int) -> Gradients:
    return np.array([cv2.resize(frame[margin:-margin, margin:-margin], (SIDE, SIDE)) for frame in frames])


def _correlation(first: Gradients, second: Gradients) -> float:
    return float((_unit_rows(first) * _unit_rows(second)).sum(axis=1).mean())


def _unit_rows(frames: Gradients) -> Float32[np.ndarray, "t pixels"]:
    rows = frames.reshape(len(frames), -1)
    return rows / np.linalg.norm(rows, axis=1, keepdims=True).clip(1e-6)
