"""Labels some frames of a scene that has no labels.

1. Cars, people and other objects have names and outlines: see outlines.py. All else is background.
2. The patches of the background are grouped into parts: see clusters.py.
3. The parts are enlarged to pixels, and get the outlines of the regions that they fill.
"""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
import torch
from jaxtyping import Bool, Float, Int64, UInt8
from scipy.ndimage import binary_dilation, distance_transform_edt
from torch import Tensor

from pipeline.extraction.segmenter.clusters import AugmentedView, clustered, covered
from pipeline.extraction.segmenter.outlines import Outlines
from pipeline.extraction.segmenter.patches import fitted, shares_of, sharpened
from pipeline.io.palettes import VOID
from pipeline.weights import dinov2

LARGE = 0.03
"""Objects that cover this share of a frame change the features of the patches around them."""

MAJORITY = 0.6
"""A part that fills this share of a region gets all of it."""

SMALLEST_PART, SMALLEST_KIND = 0.003, 0.0003
"""Smaller parts and kinds of objects are left out. As a share of all pixels."""

LEAST_BACKGROUND = 0.1
"""If less is left around the objects, as around a face that fills the frames, they are divided into parts
themselves."""

BACKGROUND = VOID - 1
"""The label of pixels that show no object, until they have a part."""


@dataclass(frozen=True)
class Found:
    label: UInt8[np.ndarray, "t h w"]
    """Each pixel's index in `names`; VOID = unsure."""
    names: list[str]
    are_objects: list[bool]
    """Whether a name is that of objects that can be counted, such as cars."""


def find(
    features: Float[Tensor, "t c rows columns"],
    seen: Sequence[AugmentedView],
    rgb: UInt8[np.ndarray, "t h w 3"],
    outlines: Sequence[Outlines],
    count: int,
) -> Found:
    """`outlines` are those of each frame, in the size of `rgb`."""
    kinds = _kinds(outlines)
    label = np.stack([_objects(one, kinds, rgb.shape[1:3]) for one in outlines])
    halo = np.stack([_around_large_objects(one, kinds, features.shape[-2:]) for one in outlines])
    background = (shares_of(label, [BACKGROUND], features.shape[-2:])[:, 0].numpy() > 0.9) & ~halo
    if background.mean() < LEAST_BACKGROUND:
        # no regions either: they would merge the parts
        return find(features, seen, rgb, [Outlines([], [])] * len(outlines), count)
    of_patches = clustered(features[:, -dinov2.WIDTH :], seen, outlines, background, count)  # of the last layer
    of_patches[halo] = _nearest(of_patches)[halo]
    label = np.where(label == BACKGROUND, len(kinds) + _in_pixels(of_patches, features, rgb, outlines), label)
    share = np.bincount(label.ravel(), minlength=VOID)[:VOID] / label.size
    parts = [n for n in np.argsort(-share) if n >= len(kinds) and share[n] >= SMALLEST_PART]  # the largest first
    objects = [n for n in range(len(kinds)) if share[n] >= SMALLEST_KIND]  # others may have covered them
    new = np.full(VOID + 1, VOID, np.uint8)
    new[parts + objects] = range(len(parts + objects))
    names = [*(f"part {n + 1}" for n in range(len(parts))), *(kinds[n] for n in objects)]
    return Found(new[label], names, [False] * len(parts) + [True] * len(objects))


def _kinds(outlines: Sequence[Outlines]) -> list[str]:
    """Returns the kinds of objects that are not too small or too rare."""
    area: dict[str, float] = {}
    for obj in (obj for found in outlines for obj in found.objects if obj.is_sure):
        area[obj.name] = area.get(obj.name, 0) + obj.pixels.mean() / len(outlines)
    return [name for name, share in area.items() if share >= SMALLEST_KIND]


def _objects(outlines: Outlines, kinds: list[str], size: tuple[int, ...]) -> UInt8[np.ndarray, "h w"]:
    """Returns the number of the kind of object that each pixel shows, BACKGROUND, or VOID if it is unsure."""
    label = np.full(size, BACKGROUND, np.uint8)
    # the smaller one is mostly in front
    for obj in sorted(outlines.objects, key=lambda one: (one.is_sure, -one.pixels.sum())):
        if obj.name in kinds:
            label[obj.pixels] = kinds.index(obj.name) if obj.is_sure else VOID
    return label


def _around_large_objects(
    outlines: Outlines, kinds: list[str], size: Sequence[int]
) -> Bool[np.ndarray, "rows columns"]:
    """Returns the patches of large objects, and their neighbours, which would become a part of their own."""
    found = np.zeros(size, bool)
    for obj in outlines.objects:
        if obj.name in kinds and obj.pixels.mean() >= LARGE:
            found |= binary_dilation(covered(obj.pixels, size) > 0.5, np.ones((3, 3)))
    return found


def _nearest(part: Int64[np.ndarray, "t rows columns"]) -> Int64[np.ndarray, "t rows columns"]:
    """Replaces -1 by the nearest part, of the same frame if it has one."""
    nearest = distance_transform_edt(
        part < 0, sampling=(sum(part.shape), 1, 1), return_distances=False, return_indices=True
    )
    return part[tuple(nearest)]


def _in_pixels(
    part: Int64[np.ndarray, "t rows columns"],
    features: Float[Tensor, "t c rows columns"],
    rgb: UInt8[np.ndarray, "t h w 3"],
    outlines: Sequence[Outlines],
) -> Int64[np.ndarray, "t h w"]:
    """Gives every pixel a part, also in the patches at the borders of objects, which have none."""
    layer = fitted(list(features), list(shares_of(part, range(part.max() + 1), part.shape[1:])), balance=0)
    label = sharpened(layer(features).softmax(dim=1), torch.from_numpy(rgb).movedim(-1, 1) / 255).argmax(dim=1).numpy()
    for frame, before, found in zip(label, label.copy(), outlines, strict=True):
        for region in sorted(found.regions, key=lambda one: -one.sum()):
            votes = np.bincount(before[region])
            if votes.max() >= MAJORITY * votes.sum():
                frame[region] = votes.argmax()
    return label
