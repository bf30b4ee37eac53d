"""Puts the frames of a portrait into one whole frame of its footage."""

from collections.abc import Iterable, Iterator

import cv2
import numpy as np

from pipeline.io.images.pixels import Picture, resized
from pipeline.maps.keypoints import face_shape
from pipeline.preprocessing.clips.fit import with_bars
from pipeline.vision import warping
from vid2vid_apps.portrait.references import PortraitReferences

BAND = 0.16
"""In this share of the side, the crop turns into the whole frame."""
SIDE = 160
"""The size at which both are compared."""
KEPT = 0.7
"""This much of the optical flow comes from the frame before, so that it does not tremble."""
FLOW_BLUR = 3
"""The sigma with which the optical flow is smoothed, in pixels at SIDE."""


def in_whole_frame(frames: Iterable[Picture], references: PortraitReferences) -> Iterator[Picture]:
    """Yields each frame of the portrait inside the whole frame.

    Near its border, each crop is warped until shoulders and hair meet those of the whole frame, and then faded out.
    """
    left, top, side, _ = references.box.tolist()
    box = np.s_[top : top + side, left : left + side]
    background = references.whole[box]
    small_background = _small_grey(background)

    inside = _border_ramp(references)
    # 1 in the outer third of the band, 0 at its inner end
    warp_strength = (1 - _smooth_step(1.5 * inside - 0.5))[..., None]
    matte = resized(_smooth_step(2.5 * inside), (side, side))  # rises from 0 to 1 in the outer 40 % of the band

    flow = None
    for rgb in frames:
        measured = warping.optical_flow(small_background, _small_grey(rgb))
        measured = cv2.GaussianBlur(measured, (0, 0), FLOW_BLUR)
        flow = measured if flow is None else KEPT * flow + (1 - KEPT) * measured
        crop = warping.warped(resized(rgb, (side, side)), flow * warp_strength, cv2.INTER_CUBIC)
        whole = references.whole.copy()
        whole[box] = cv2.blendLinear(crop, background, matte, 1 - matte)
        yield whole if references.bars is None else with_bars(whole, references.bars.tolist())


def _small_grey(rgb: Picture) -> np.ndarray:
    return warping.small_grey(resized(rgb, (SIDE, SIDE)))


def _border_ramp(references: PortraitReferences) -> np.ndarray:
    """Returns a map that rises from 0 at the border of the crop to 1 at the end of the band.

    Where the whole frame ends, too, there is no band.
    """
    left, top, side, _ = references.box.tolist()
    height, width = references.whole.shape[:2]
    x, y = cv2.split(face_shape.pixel_coordinates(SIDE))  # from -1 to 1
    to_borders = (1 + x, 1 - x, 1 + y, 1 - y)
    margins = (left, width - left - side, top, height - top - side)
    ramps = [distance / (2 * BAND) for distance, margin in zip(to_borders, margins, strict=True) if margin > 1]
    return np.min([np.ones_like(x), *ramps], axis=0)


def _smooth_step(x: np.ndarray) -> np.ndarray:
    x = x.clip(0, 1)
    return x * x * (3 - 2 * x)
