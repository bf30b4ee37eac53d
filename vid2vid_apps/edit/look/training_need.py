"""Says where in a keyframe the network of the look is needed most. Most crops of the training are taken there."""

import cv2
import numpy as np
from jaxtyping import Float32

from pipeline.io.images.pixels import Picture, resized
from pipeline.vision.masks import Weight
from pipeline.vision.warping import Grey, optical_flow, similarity, small_grey, warped

NEIGHBOURS = (-25, -12, 12, 25)
"""A keyframe is compared with the frames at these distances, to see what optical flow cannot follow."""
CELL_SIDE = 16
"""In pixels: the side of the squares for which the need is given."""
LEAST_LOST = 0.02
"""Where the flow follows all, the network is still needed this much."""
EXPONENT = 0.7
"""Without it, a few squares would get nearly all crops."""


def training_need(source: Picture, edited: Picture, neighbours: list[Picture]) -> Float32[np.ndarray, "rows columns"]:
    """Returns (error * (lost + LEAST_LOST))^EXPONENT for each square.

    `error` is high where the edit is more than a change of all colours, and `lost` where optical flow cannot carry it.
    """
    grey = small_grey(source)
    need = _error_of_colour_curves(source, edited, grey.shape[::-1]) * (LEAST_LOST + _lost_share(grey, neighbours))
    cells = max(1, source.shape[1] // CELL_SIDE), max(1, source.shape[0] // CELL_SIDE)
    of_cells = cv2.resize(need.astype(np.float32), cells, interpolation=cv2.INTER_AREA)
    return of_cells**EXPONENT + np.float32(1e-6)


def _lost_share(grey: Grey, neighbours: list[Picture]) -> Weight | np.ndarray:
    """Returns the share of the neighbours in which the flow does not find each pixel."""
    if not neighbours:
        return np.ones(grey.shape)
    moved_back = [warped(other, optical_flow(grey, other)) for other in map(small_grey, neighbours)]
    return 1 - np.mean([similarity(other, grey, blur=2.5, levels=15) for other in moved_back], axis=0)


def _error_of_colour_curves(source: Picture, edited: Picture, size: tuple[int, ...]) -> np.ndarray:
    """Fits a quadratic function of the colour to the change. Returns the squared error of each pixel at this size."""
    colours = resized(source.astype(np.float32), size).reshape(-1, 3) / 255
    change = resized(edited.astype(np.float32) - source, size).reshape(-1, 3)
    terms = np.concatenate([np.ones_like(colours[:, :1]), colours, colours**2], axis=1)
    fitted = terms @ np.linalg.lstsq(terms, change)[0]
    return np.square(change - fitted).mean(axis=1).reshape(size[::-1])
