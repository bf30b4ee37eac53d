"""Puts the frames of a portrait into one whole frame of its footage."""

from collections.abc import Iterable, Iterator

import cv2
import numpy as np

from pipeline import warping
from pipeline.clips.fit import with_bars
from pipeline.extraction import face_shape
from pipeline.io.images.pixels import Picture, resized
from pipeline.trained.portrait.references import References

BAND = 0.16
"""In this share of the side, the crop turns into the whole frame."""
SIDE = 160
"""The size at which both are compared."""
KEPT = 0.7
"""This much of the optical flow comes from the frame before, so that it does not tremble."""


def in_whole_frame(frames: Iterable[Picture], references: References) -> Iterator[Picture]:
    """Near its border, each crop is bent until shoulders and hair meet those of the whole frame, and then faded out."""
    left, top, side, _ = references.box.tolist()
    box, size = (slice(top, top + side), slice(left, left + side)), (side, side)
    behind, inside = references.whole[box], _inside(references)
    wanted, flow = warping.small_grey(resized(behind, (SIDE, SIDE))), None
    bent, shown = (1 - _smooth_step(1.5 * inside - 0.5))[..., None], resized(_smooth_step(2.5 * inside), size)
    for rgb in frames:
        found = cv2.GaussianBlur(warping.optical_flow(wanted, warping.small_grey(resized(rgb, (SIDE, SIDE)))), (0, 0), 3)
        flow = found if flow is None else KEPT * flow + (1 - KEPT) * found
        whole = references.whole.copy()
        whole[box] = cv2.blendLinear(warping.warped(resized(rgb, size), flow * bent, cv2.INTER_CUBIC), behind, shown, 1 - shown)
        yield whole if references.bars is None else with_bars(whole, references.bars.tolist())


def _inside(references: References) -> np.ndarray:
    """Rises from 0 at the border of the crop to 1 at the end of the band. Where the whole frame ends, too, there is no band."""
    (left, top, side, _), (height, width) = references.box.tolist(), references.whole.shape[:2]
    x, y = cv2.split(face_shape.places(SIDE))
    borders = ((1 + x, left), (1 - x, width - left - side), (1 + y, top), (1 - y, height - top - side))
    return np.min([np.ones_like(x), *(distance / (2 * BAND) for distance, room in borders if room > 1)], axis=0)


def _smooth_step(x: np.ndarray) -> np.ndarray:
    x = x.clip(0, 1)
    return x * x * (3 - 2 * x)
