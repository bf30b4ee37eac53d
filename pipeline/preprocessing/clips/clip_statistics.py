"""Measures the motion, sharpness and brightness of a clip, on a few of its frames. `params.Filters` has the units."""

from collections.abc import Iterable, Iterator
from fractions import Fraction

import cv2
import numpy as np
from jaxtyping import Float32, UInt8

from pipeline.io.images.pixels import resized, round_to_uint8
from pipeline.preprocessing.clips.sources import SourceFrame

Grey = UInt8[np.ndarray, "h w"]

GAP_SECONDS = 0.2
"""The time between the two frames of a pair. Over a single frame, slow motion is smaller than the noise."""
FRAMES_PER_PAIR = 20
MOST_PAIRS = 8

SIDE = 96
"""Motion is measured at this longer side, so that it hardly depends on the resolution."""
WINDOW = 9
"""The side of the tracked patches, in pixels. They tile the frame."""
EXPLAINED = 0.6
"""A patch has moved if tracking reduces its difference to less than this share. Noise and changing digits do not."""
LARGE_CHANGE = 8
"""In grey levels. If most patches change by more than this and cannot be tracked, the motion is too fast."""
CONTRAST = 50
"""The standard deviation of grey levels in daylight. The tracker and LARGE_CHANGE assume about this much."""
MAX_GAIN = 8
"""Contrast is raised by at most this factor, so that the noise of a black frame is not taken for motion."""
BLUR_SIGMA = 0.7
"""In pixels. With less blur, amplified noise hides slow motion. With more, the noise itself is tracked."""


class ClipMeter:
    """Measures a clip while its frames pass through."""

    def __init__(self, num_frames: int, frames_per_second: str) -> None:
        """Chooses the frames to measure."""
        rate = float(Fraction(frames_per_second))
        self._gap = min(num_frames - 1, max(1, round(GAP_SECONDS * rate)))
        self._seconds = max(1, self._gap) / rate
        count = min(MOST_PAIRS, max(2, num_frames // FRAMES_PER_PAIR))
        self._starts = {(2 * n + 1) * (num_frames - self._gap) // (2 * count) for n in range(count)}
        self._thumbnails: dict[int, Grey] = {}
        self._unrounded: dict[int, Float32[np.ndarray, "h w"]] = {}
        self._sharpness: list[float] = []

    def measuring(self, frames: Iterable[SourceFrame]) -> Iterator[SourceFrame]:
        for t, frame in enumerate(frames):
            if t in self._starts or t - self._gap in self._starts:
                grey = _grey(frame)
                scale = SIDE / max(grey.shape)
                height, width = (max(WINDOW, round(side * scale)) for side in grey.shape)
                self._thumbnails[t] = resized(grey, (width, height))
                # Slow motion changes a dark thumbnail by less than one grey level.
                self._unrounded[t] = resized(grey.astype(np.float32), (width, height))
                if t in self._starts:
                    self._sharpness.append(cv2.meanStdDev(cv2.Laplacian(grey, cv2.CV_16S))[1].item())
            yield frame

    def statistics(self) -> dict[str, float]:
        """Returns the values, after all frames have passed."""
        pairs = [self._pair(t) for t in sorted(self._starts)]
        values = {
            "motion": np.mean([_displacement(*pair) for pair in pairs]) * 100 / SIDE / self._seconds,
            "sharpness": np.mean(self._sharpness),
            "brightness": np.mean([*self._thumbnails.values()]) / 255,
        }
        return {name: round(float(value), 3) for name, value in values.items()}

    def _pair(self, start: int) -> list[Grey]:
        """Returns the two thumbnails to track, denoised and amplified with the same gain and offset."""
        times = start, start + self._gap
        pair = np.stack([cv2.GaussianBlur(self._unrounded[t], (0, 0), BLUR_SIGMA) for t in times])
        gain = CONTRAST / np.clip(pair.std(), CONTRAST / MAX_GAIN, CONTRAST)
        return [round_to_uint8(grey) for grey in (pair - pair.mean()) * gain + 128]


def _grey(frame: SourceFrame) -> Grey:
    if frame.planes:  # their levels are 16 to 235
        return cv2.convertScaleAbs(frame.planes.luma, alpha=255 / 219, beta=-16 * 255 / 219)
    return cv2.cvtColor(frame.rgb, cv2.COLOR_RGB2GRAY)


def _displacement(first: Grey, second: Grey) -> float:
    """Returns the mean distance in pixels that patches move (Lucas-Kanade), weighted by their contrast."""
    window = WINDOW, WINDOW
    y, x = (axis.ravel() for axis in np.mgrid[tuple(slice(WINDOW // 2, side, WINDOW) for side in first.shape)])
    points = np.stack([x, y], axis=-1).astype(np.float32)
    criteria = cv2.TERM_CRITERIA_COUNT | cv2.TERM_CRITERIA_EPS, 5, 0.03
    moved, is_found, residual = cv2.calcOpticalFlowPyrLK(
        first, second, points, None, winSize=window, maxLevel=2, criteria=criteria
    )
    levels = first.astype(np.float32)
    difference = cv2.blur(np.abs(levels - second), window)[y, x]
    variance = cv2.blur(levels**2, window)[y, x] - cv2.blur(levels, window)[y, x] ** 2
    contrast = np.sqrt(variance.clip(1e-6))
    is_tracked = (is_found.ravel() == 1) & (residual.ravel() < EXPLAINED * difference)
    distances = np.where(is_tracked, np.linalg.norm(moved - points, axis=-1), 0)
    is_lost = ~is_tracked & (difference > LARGE_CHANGE)
    if np.average(is_lost, weights=contrast) > 0.5:
        distances[is_lost] = WINDOW
    return float(np.average(distances, weights=contrast))
