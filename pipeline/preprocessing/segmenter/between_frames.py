"""Saves time in a video: the network scores only some frames, and optical flow moves its scores to the others."""

from collections.abc import Callable
from itertools import pairwise

import numpy as np
import torch
from jaxtyping import Float, UInt8
from torch import Tensor
from torch.nn import functional as F

from models.warp import warp
from pipeline.preprocessing.backends.optical_flow import opencv_dis
from pipeline.preprocessing.segmenter import patches

SCORE_EVERY = 3
"""The network sees every n-th frame and the last. At 30 frames a second, a ball in the air then keeps 94 % of its
pixels; if the scores did not move with the picture, 65 %."""

Frames = UInt8[np.ndarray, "t h w 3"]


def scores(rgb: Frames, scores_of: Callable[[Frames], Float[Tensor, "_ k _ _"]]) -> Float[Tensor, "t k rows columns"]:
    """Returns the scores of cells (see patches.py). `rgb`: successive frames. `scores_of` asks the network."""
    seen = sorted({*range(0, len(rgb), SCORE_EVERY), len(rgb) - 1})
    height, width = rgb.shape[1:3]
    size = rows, columns = patches.cells(height, width)
    known = F.interpolate(scores_of(rgb[seen]), size, mode="bicubic")
    all_scores = known.new_zeros(len(rgb), *known.shape[1:])
    all_scores[seen] = known
    measure = opencv_dis.build("medium")
    cells_in_pixel = torch.tensor([columns / width, rows / height])[:, None, None]
    for number, (start, end) in enumerate(pairwise(seen)):
        for t in range(start + 1, end):
            for near, time, share in ((number, start, end - t), (number + 1, end, t - start)):
                flow = torch.from_numpy(measure(rgb[[t]], rgb[[time]])).movedim(-1, 1) * cells_in_pixel
                moved = warp(known[[near]], F.interpolate(flow, size, mode="area").to(known.device))
                all_scores[t] += moved[0] * share / (end - start)
    return all_scores
