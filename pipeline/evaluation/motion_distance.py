"""Compares the movements in two videos by their optical flow.

The distance is the difference of both flows, as a share of their lengths together. It is 0 if everything moves as in
the real video, and 1 at most: in a still picture, or if everything moves the other way.

Comparing the changes of features instead would rank a still image above a good video, whose fine details differ.
"""

import cv2
import numpy as np
from jaxtyping import Float32, Float64, UInt8

from pipeline.preprocessing.backends.optical_flow import opencv_dis

SPACING = 3
"""Frames from the first to the second of a pair.
From one frame to the next, a face moves so little that flicker hides it."""


LARGEST = 512
"""Frames with a longer side are scaled down to this many pixels, to save time."""


def movement(pair: UInt8[np.ndarray, "2 h w 3"]) -> Float32[np.ndarray, "height width 2"]:
    """Returns the optical flow between two frames."""
    scale = min(1.0, LARGEST / max(pair.shape[1:3]))
    first, second = (cv2.resize(frame, None, fx=scale, fy=scale, interpolation=cv2.INTER_AREA) for frame in pair)
    flow: np.ndarray = opencv_dis.build("medium")(second[None], first[None])[0]
    return flow


def differences(fake: Float32[np.ndarray, "h w 2"], real: Float32[np.ndarray, "h w 2"]) -> Float64[np.ndarray, "2"]:
    """Returns the length of the difference, and that of both flows together, summed over the pixels.

    For the distance of a whole video, add up the results of its pairs and give the sum to `distance`.
    """
    difference, first, second = (
        np.linalg.norm(flow, axis=-1).sum(dtype=np.float64) for flow in (fake - real, fake, real)
    )
    return np.array([difference, first + second])


def distance(differences: Float64[np.ndarray, "2"]) -> float | None:
    """Returns the distance from the sum of `differences`, or None if nothing moves in either video."""
    difference, both = differences
    return float(difference / both) if both else None
