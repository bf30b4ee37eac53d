"""Finds clips that are frozen: a still picture, a recording that has stalled, or frames that are repeated."""

from collections.abc import Iterable, Iterator
from typing import NamedTuple

import cv2
import numpy as np
from jaxtyping import Bool, UInt8

from pipeline.preprocessing.clips.sources import SourceFrame

FOR_TRAINERS = 0.6
"""A value of `clips.max_repeated` that allows each picture to be shown twice."""
FOR_ANIMATION = 0.8
"""This one allows four times, as in drawn animation."""

FROZEN_FRAMES = 6
"""An image that is shown for this many frames exceeds FOR_ANIMATION. `clips.spread` avoids such parts."""

Grey = UInt8[np.ndarray, "h w"]


class Difference(NamedTuple):
    """Between two frames, in grey levels."""

    mean: float
    local: float
    """The largest mean of 4x4 pixels. It shows a small movement before a camera that stands still."""


REPEAT = Difference(mean=0.4, local=8)
"""An encoder changes a repeated frame by less than this. The noise of a sensor has a higher mean."""
DRIFT = Difference(mean=2, local=24)
"""If many such small changes add up to more than this, something moves slowly."""


class Repeats:
    """Counts how long each picture of a clip is shown."""

    def __init__(self) -> None:
        self._lengths: list[int] = []
        self._first: np.ndarray = np.zeros(0)
        self._last: np.ndarray = np.zeros(0)

    def counting(self, frames: Iterable[SourceFrame]) -> Iterator[SourceFrame]:
        """Passes the frames on, and adds each to the count."""
        for frame in frames:
            self.add(frame.planes.luma if frame.planes else frame.rgb)
            yield frame

    def add(self, frame: UInt8[np.ndarray, "h w 3"] | Grey) -> None:
        grey = cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY) if frame.ndim == 3 else frame
        if not self._lengths or not _are_alike(grey, self._last, REPEAT):
            self._lengths.append(1)
            self._first = grey
        elif _are_alike(grey, self._first, DRIFT):
            self._lengths[-1] += 1
        else:  # slow motion: none of these frames was a repeat
            self._lengths += [1] * (self._lengths.pop() + 1)
        self._last = grey

    def frozen(self) -> Bool[np.ndarray, " t"]:
        return np.repeat(np.array(self._lengths) >= FROZEN_FRAMES, self._lengths)

    def problem(self, max_share: float) -> str:
        """Says why the clip is frozen. Empty if it is not. `max_share`: see `clips.max_repeated`."""
        frames = sum(self._lengths)
        repeated = frames - len(self._lengths)
        is_mostly_one = max(self._lengths) - 1 > (frames - 1) / 2
        if is_mostly_one or repeated > max_share * (frames - 1):
            return f"{repeated} of its {frames} frames repeat the one before"
        return ""


def _are_alike(first: Grey, second: Grey, limit: Difference) -> bool:
    if cv2.norm(first, second, cv2.NORM_L1) > limit.mean * first.size:
        return False
    return bool(cv2.blur(cv2.absdiff(first, second), (4, 4)).max() <= limit.local)
