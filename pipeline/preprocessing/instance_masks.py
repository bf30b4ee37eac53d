"""Combines the masks of a detector with the labels into the objects of a frame.

Labels, not masks, decide which pixels belong to objects; otherwise, an object would have two outlines.
The masks separate objects that touch:

1. Masks take pixels in the order of their scores. No pixel is taken twice.
2. A mask only takes labels that its class may have. A car may be labelled truck, but not road.
3. A mask is dropped if others have taken more than half of these pixels (a duplicate), or if fewer than `min_pixels`
are left.
4. Masks are coarse, so each grows by up to `margin` pixels, where its class may have the label.
5. With `rest: components`, each connected region of a label that no mask has taken becomes an object, too.

The class of an object is its most frequent label.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Literal

import cv2
import numpy as np
from jaxtyping import Bool, UInt8, UInt16

from pipeline.io.palettes import VOID, Palette
from pipeline.io.palettes.class_names import allowed_labels
from pipeline.maps.regions import DetectedObject, Objects, components


@dataclass(frozen=True)
class Mask:
    """An object that a detector has found."""

    pixels: Bool[np.ndarray, "h w"]
    name: str
    """The class that the detector reports."""
    score: float
    """0..1"""


def combine(
    masks: Iterable[Mask],
    label: UInt8[np.ndarray, "h w"],
    *,
    palette: Palette,
    min_pixels: int,
    margin: int,
    rest: Literal["none", "components"],
) -> Objects:
    """Returns the objects of a frame, from a detector's masks and the labels, by the steps at the top of this file."""
    instance = np.zeros(label.shape, np.uint16)
    kept: dict[int, Mask] = {}
    for mask in sorted(masks, key=lambda mask: -mask.score):
        pixels = mask.pixels & np.isin(label, allowed_labels(mask.name, palette))
        free = pixels & (instance == 0)
        if np.count_nonzero(free) >= max(min_pixels, np.count_nonzero(pixels) / 2):
            kept[len(kept) + 1] = mask
            instance[free] = len(kept)
    if kept and margin:
        _grow(instance, label, {number: allowed_labels(mask.name, palette) for number, mask in kept.items()}, margin)
    things = {
        n: DetectedObject(int(np.bincount(label[instance == n]).argmax()), mask.score) for n, mask in kept.items()
    }
    if rest == "components":
        others = components(np.where(instance == 0, label, np.uint8(VOID)), palette.things, min_pixels)
        instance = np.where(others.instance > 0, others.instance + np.uint16(len(kept)), instance)
        # score 0: not detected
        things |= {n + len(kept): DetectedObject(thing.label, 0.0) for n, thing in others.things.items()}
    return Objects(instance, things)


def _grow(
    instance: UInt16[np.ndarray, "h w"], label: UInt8[np.ndarray, "h w"], allowed: dict[int, list[int]], margin: int
) -> None:
    """Adds free pixels near an object to it, in place, if it may take their label."""
    distance, nearest = cv2.distanceTransformWithLabels(
        (instance == 0).astype(np.uint8), cv2.DIST_L2, cv2.DIST_MASK_5, labelType=cv2.DIST_LABEL_PIXEL
    )
    # OpenCV numbers the pixels of objects. `nearest` has the number of the nearest one, and `object_of` its object.
    object_of = np.zeros(int(nearest.max()) + 1, np.uint16)
    object_of[nearest[instance > 0]] = instance[instance > 0]
    may_take = np.zeros((max(allowed) + 1, 256), bool)
    for number, labels in allowed.items():
        may_take[number, labels] = True
    added = (instance == 0) & (distance <= margin) & may_take[object_of[nearest], label]
    instance[added] = object_of[nearest[added]]
