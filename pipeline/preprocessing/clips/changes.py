"""Tells cuts from other sudden changes: a flash, or the next picture of an animation that holds each for a while.

After such a change, the frame shows the same things as before, although they have moved or are lit differently.
"""

from collections import deque
from collections.abc import Collection, Iterable, Iterator

import cv2
import numpy as np
from jaxtyping import Float32, UInt8

from pipeline.vision.warping import Grey, optical_flow, warped

LONGEST = 4
"""A picture is held for at most this many frames. A flash has ended after as many."""
SUDDEN = 15.0
"""The least mean difference of hue, saturation and value at a cut, in levels. PySceneDetect has the same limit."""
STANDS_OUT = 2.0
"""A change stands out if it is this many times as large as those around it."""
CALM = 0.3
"""This quantile of the differences around a cut is the movement in the shots. A flash does not raise it."""
FLASH = 8.0
"""A flash changes the mean grey value by at least this many levels."""

SIDE = 64
"""Frames are compared as grey squares of this size."""
WASHED_OUT = 0.5
"""A frame with less than this share of the contrast of a later one cannot say whether that shows the same things."""
EMPTY = 3.0
"""The grey values of an empty frame have a standard deviation below this."""
NOISE = 1.0
"""Detail below this many grey levels does not count."""
UNRELATED = 0.6
"""From this `mismatch` on, two frames show other things.
Different videos have 0.7 or more, successive frames mostly below 0.1."""
WORSE = 1.5
"""Among at least MANY other sudden changes, a cut must have this many times their usual mismatch."""
MANY = 3


class SuddenChanges:
    """Measures how each frame of a video differs from those before, and then says which changes are cuts.

    It keeps three numbers for each frame, and the last few frames.
    """

    def __init__(self) -> None:
        self._differences: list[float] = []
        self._brightness: list[float] = []
        self._mismatches: list[float] = []
        self._recent = deque[Grey](maxlen=LONGEST)

    def watch(self, frames: Iterable[UInt8[np.ndarray, "h w 3"]]) -> Iterator[UInt8[np.ndarray, "h w 3"]]:
        """Measures BGR frames, and passes them on."""
        before = None
        for bgr in frames:
            hsv = cv2.cvtColor(bgr, cv2.COLOR_BGR2HSV)
            grey = cv2.resize(cv2.cvtColor(bgr, cv2.COLOR_BGR2GRAY), (SIDE, SIDE), interpolation=cv2.INTER_AREA)
            difference = 0.0 if before is None else float(cv2.absdiff(hsv, before).mean())
            self._differences.append(difference)
            self._brightness.append(float(grey.mean()))
            self._mismatches.append(self._mismatch_with_recent(grey) if difference >= SUDDEN else 0.0)
            if self._mismatches[-1] >= UNRELATED:
                self._recent.clear()
            self._recent.append(grey)
            before = hsv
            yield bgr

    def cuts(self, suspected: Collection[int], threshold: float) -> set[int]:
        """Returns the real ones among the `suspected` cuts, and those that a flash beside them has hidden."""
        differences = self._differences
        sudden = [t for t, difference in enumerate(differences) if difference >= SUDDEN]
        hidden = {
            t
            for t in sudden
            if differences[t] >= threshold * np.quantile(_neighbour_values(differences, t, LONGEST), CALM)
        }
        isolated = {t for t in suspected if self._is_isolated(t)}
        new_content = {t for t in {*suspected, *hidden} if self._shows_other_things(t)}
        return isolated | new_content

    def _mismatch_with_recent(self, grey: Grey) -> float:
        """Returns the `mismatch` with the last clear frame. A white or black flash is skipped: it could hide a cut."""
        clear = [before for before in self._recent if before.std() >= WASHED_OUT * grey.std()]
        if not clear and sum(before.std() < EMPTY for before in self._recent) == LONGEST:
            return np.inf  # a gap between shots, because it is too long for a flash
        return mismatch((clear or self._recent)[-1], grey)

    def _is_isolated(self, t: int) -> bool:
        """Returns whether the change at frame t stands out from those around it, and is no flash.

        Such a change is a cut even if both frames show the same place. The brightness of a flash may go back in small
        steps.
        """
        step = abs(self._brightness[t] - self._brightness[t - 1])
        all_steps = np.abs(np.diff(self._brightness[max(0, t - LONGEST) : t + LONGEST])).sum()
        goes_back = step >= FLASH and step < STANDS_OUT * (all_steps - step)
        return not goes_back and self._differences[t] >= STANDS_OUT * max(
            _neighbour_values(self._differences, t, LONGEST)
        )

    def _shows_other_things(self, t: int) -> bool:
        """Returns whether frame t is unrelated to the frames before.

        In a very fast animation, no picture matches the one before. There, a cut must match worse than the others.
        """
        others = [value for value in _neighbour_values(self._mismatches, t, 3 * LONGEST) if value]
        usual = np.median(others) if len(others) >= MANY else 0.0
        return bool(self._mismatches[t] >= max(UNRELATED, WORSE * usual))


def mismatch(first: Grey, second: Grey) -> float:
    """Returns the share of the detail that neither movement nor lighting explains.

    It is 0 for the same picture, and about 1 for unrelated ones.
    """
    dull, clear = sorted((first, second), key=np.std)
    lit_alike = np.sort(dull, axis=None)[np.searchsorted(np.sort(clear, axis=None), clear)]  # histogram matching
    moved = warped(lit_alike, optical_flow(dull, lit_alike))
    wanted, matched = _detail(dull), _detail(moved)
    squared_error = np.mean((wanted - matched) ** 2)
    error_if_unrelated = wanted.var() + matched.var() + NOISE**2
    return float(squared_error / error_if_unrelated)


def _detail(grey: Grey) -> Float32[np.ndarray, "h w"]:
    """Returns the picture after a band-pass filter.

    Leaves out noise, and the large areas in which any two pictures can agree.
    """
    values = grey.astype(np.float32)
    return cv2.GaussianBlur(values, (0, 0), 0.7) - cv2.GaussianBlur(values, (0, 0), 3)


def _neighbour_values(values: list[float], t: int, reach: int) -> list[float]:
    return values[max(0, t - reach) : t] + values[t + 1 : t + 1 + reach]
