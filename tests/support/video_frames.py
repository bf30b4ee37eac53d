"""Frames of a panning camera, and a decoder that ignores colour metadata."""

import av
import cv2
import numpy as np

SOFT_EDGES = {"edges": {"options": {"low": 10, "high": 30}}}
"""The default thresholds find no edges in soft footage, such as that of `pan`."""


def pan(num_frames, seed=0, width=96, height=48):
    """A camera that moves over soft patches of colour, with finer grey detail."""
    random, size = np.random.default_rng(seed), (width + num_frames, height)
    colours = cv2.resize(random.uniform(50, 200, (3, 5, 3)), size)
    detail = cv2.resize(random.uniform(-40, 40, (12, 24)), size)
    wide = (colours + detail[..., None]).astype(np.uint8)
    return np.stack([wide[:, t : t + width] for t in range(num_frames)])


def as_older_readers(path):
    """Decodes with OpenCV's BT.601, whatever the file says."""
    with av.open(str(path)) as file:
        return np.stack([cv2.cvtColor(one.to_ndarray(), cv2.COLOR_YUV2RGB_I420) for one in file.decode(video=0)])
