"""Tracks faces or people through a video.

The next position is predicted from the speed. The similarity of a track and a detection is exp(-(d / r)^2 / 2),
averaged over the points that both have. d is the distance of a point from its predicted position. r is a quarter of the
square root of the bounding box's area, times the number of frames since the last detection.

The Hungarian algorithm assigns detections to tracks: first to those that were seen last, then to older ones.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol, runtime_checkable

import numpy as np
import scipy  # loads optimize on first use, which is slow
from jaxtyping import Float

REACH = 0.25
"""r for a box with area 1, one frame after the last detection."""
MIN_SIMILARITY = 0.3
"""Below this, a detection does not belong to the track."""
MAX_EXTRAPOLATION = 5
"""Number of missing frames after which a face or person is expected to stand still."""


@runtime_checkable
class DetectedPoints(Protocol):
    """A face or a person in one frame."""

    @property
    def points(self) -> Float[np.ndarray, "n 2"]:
        """(x, y) in pixels; NaN = not found.

        The first two are the upper left and the lower right corner of the bounding box. Any other points follow.
        """
        ...


def track[D: DetectedPoints](frames: Mapping[int, Sequence[D]]) -> list[dict[int, D]]:
    """Returns the tracks, the one with the largest total area first.

    `frames` has the detections in each frame, by its number.
    """
    tracks: list[_DetectionTrack[D]] = []
    for t, detections in frames.items():
        remaining = list(detections)
        # with time, a lost track would fit any detection
        for last in sorted({known.last for known in tracks}, reverse=True):
            candidates = [known for known in tracks if known.last == last]
            similarity = np.zeros((len(candidates), len(remaining)))
            for row, column in np.ndindex(similarity.shape):
                similarity[row, column] = candidates[row].similarity(t, remaining[column])
            similarity[similarity < MIN_SIMILARITY] = 0
            assigned = set()
            for row, column in zip(*scipy.optimize.linear_sum_assignment(similarity, maximize=True), strict=True):
                if similarity[row, column]:
                    candidates[row].add(t, remaining[column])
                    assigned.add(column)
            remaining = [detection for column, detection in enumerate(remaining) if column not in assigned]
        tracks += [_DetectionTrack({t: detection}) for detection in remaining]
    return sorted((known.detections for known in tracks), key=lambda by_frame: -sum(map(_area, by_frame.values())))


@dataclass
class _DetectionTrack[D: DetectedPoints]:
    detections: dict[int, D]
    """By frame number."""
    speed: Float[np.ndarray, " 2"] = field(default_factory=lambda: np.zeros(2))
    """(dx, dy) in pixels per frame."""

    @property
    def last(self) -> int:
        """The last frame with a detection."""
        return next(reversed(self.detections))

    def similarity(self, t: int, detection: D) -> float:
        last, gap = self.detections[self.last], t - self.last
        distance = np.linalg.norm(detection.points - last.points - self.speed * min(gap, MAX_EXTRAPOLATION), axis=1)
        reach = REACH * max(_area(last), _area(detection), 1.0) ** 0.5 * gap
        return float(np.nanmean(np.exp(-((distance / reach) ** 2) / 2)))

    def add(self, t: int, detection: D) -> None:
        speed = np.nanmedian(detection.points - self.detections[self.last].points, axis=0) / (t - self.last)
        self.speed = speed if len(self.detections) == 1 else (self.speed + speed) / 2
        self.detections[t] = detection


def _area(detection: DetectedPoints) -> float:
    return float(np.prod(detection.points[1] - detection.points[0]))
