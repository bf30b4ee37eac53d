"""Finds labels and objects that change from one frame to the next without a reason."""

import numpy as np
from jaxtyping import Bool, Float, Integer, UInt8
from skimage.measure import regionprops

from pipeline.io.arrays import CONFIDENT
from pipeline.io.palettes import VOID
from pipeline.vision.warping import warped_ids

BORDER = 0.03
"""Objects that are closer to the border of the frame may enter and leave. Relative to the smaller side of the frame."""

SMALLEST = 0.001
"""Smaller objects are ignored. Relative to the area of the frame."""


def changed_labels(
    before: UInt8[np.ndarray, "h w"],
    label: UInt8[np.ndarray, "h w"],
    optical_flow: Float[np.ndarray, "h w 2"],
    confidence: UInt8[np.ndarray, "h w"],
) -> tuple[Bool[np.ndarray, "h w"], Bool[np.ndarray, "h w"]]:
    """Returns where the label has changed since the frame before, and where that can be known.

    The earlier labels are moved by the optical flow first. A change can be known where both frames have a label and the
    flow is sure. `optical_flow` leads from the later frame (`label`) to the earlier one (`before`).
    """
    before = warped_ids(before, optical_flow)
    known: np.ndarray = (confidence >= CONFIDENT) & (label != VOID) & (before != VOID)
    return known & (label != before), known


def broken_objects(before: Integer[np.ndarray, "h w"], now: Integer[np.ndarray, "h w"]) -> list[str]:
    """Returns a message for each object that ends or begins inside the frame."""
    ended = _inner_objects(before) - set(np.unique(now).tolist())
    begun = _inner_objects(now) - set(np.unique(before).tolist())
    return [*(f"object {id_} ends" for id_ in sorted(ended)), *(f"object {id_} begins" for id_ in sorted(begun))]


def _inner_objects(instance: Integer[np.ndarray, "h w"]) -> set[int]:
    """Returns the ids of objects that are neither near the border nor too small."""
    height, width = instance.shape
    border, smallest = max(1, BORDER * min(height, width)), max(1, SMALLEST * height * width)
    ids = set()
    for region in regionprops(instance):  # type: ignore[no-untyped-call]
        top, left, bottom, right = region.bbox
        if region.area >= smallest and min(top, left, height - bottom, width - right) >= border:
            ids.add(int(region.label))
    return ids
