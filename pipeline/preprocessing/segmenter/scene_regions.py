"""Labels some frames of a scene that has no labels.

1. Cars, people and other objects have names and outlines: see outlines.py. All else is background.
2. The patches of the background are grouped into regions of the scene, such as the sky or the road: see clusters.py.
3. The regions are upscaled to pixels, and get the outlines of the masks of SAM 2 that they fill.

In palettes and settings, the regions are called parts.
"""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
import torch
from jaxtyping import Bool, Float, Int64, UInt8
from scipy.ndimage import binary_dilation, distance_transform_edt
from torch import Tensor

from pipeline.io.palettes import VOID
from pipeline.preprocessing.segmenter.clusters import AugmentedView, cluster_patches, patch_coverage
from pipeline.preprocessing.segmenter.outlines import Outlines
from pipeline.preprocessing.segmenter.patches import fit_classifier, label_shares, sharpen
from pipeline.weights.networks import dinov2

LARGE = 0.03
"""Objects that cover this share of a frame change the features of the patches around them."""

MAJORITY = 0.6
"""A region that fills this share of a mask of SAM 2 gets all of it."""

SMALLEST_REGION = 0.003
"""A region that covers less than this share of all pixels is left out."""
SMALLEST_KIND = 0.0003
"""A kind of object that covers less than this share of all pixels is left out."""

LEAST_BACKGROUND = 0.1
"""If less is left around the objects, as around a face that fills the frames, they are divided into regions
themselves."""

BACKGROUND = VOID - 1
"""The label of pixels that show no object, until they have a region."""


@dataclass(frozen=True)
class SceneLabels:
    """The labels of some frames, and their classes: first the regions of the scene, then the kinds of objects."""

    label: UInt8[np.ndarray, "t h w"]
    """Each pixel's index in `names`; VOID = unsure."""
    names: list[str]
    are_objects: list[bool]
    """Whether a name is that of objects that can be counted, such as cars."""


def label_scene(
    features: Float[Tensor, "t c rows columns"],
    seen: Sequence[AugmentedView],
    rgb: UInt8[np.ndarray, "t h w 3"],
    outlines: Sequence[Outlines],
    count: int,
) -> SceneLabels:
    """Labels the frames with their objects, and with up to `count` regions of the scene.

    `outlines` are those of each frame, in the size of `rgb`.
    """
    kinds = _kinds(outlines)
    label = np.stack([_label_objects(frame_outlines, kinds, rgb.shape[1:3]) for frame_outlines in outlines])
    halo = np.stack([_halo_patches(frame_outlines, kinds, features.shape[-2:]) for frame_outlines in outlines])
    background = (label_shares(label, [BACKGROUND], features.shape[-2:])[:, 0].numpy() > 0.9) & ~halo
    if background.mean() < LEAST_BACKGROUND:
        # no masks of SAM 2 either: they would merge the regions
        return label_scene(features, seen, rgb, [Outlines([], [])] * len(outlines), count)
    patch_regions = cluster_patches(
        features[:, -dinov2.WIDTH :], seen, outlines, background, count
    )  # of the last layer
    patch_regions[halo] = _fill_from_nearest(patch_regions)[halo]
    label = np.where(label == BACKGROUND, len(kinds) + _label_pixels(patch_regions, features, rgb, outlines), label)
    share = np.bincount(label.ravel(), minlength=VOID)[:VOID] / label.size
    regions = [n for n in np.argsort(-share) if n >= len(kinds) and share[n] >= SMALLEST_REGION]  # the largest first
    objects = [n for n in range(len(kinds)) if share[n] >= SMALLEST_KIND]  # others may have covered them
    new = np.full(VOID + 1, VOID, np.uint8)
    new[regions + objects] = range(len(regions + objects))
    names = [*(f"part {n + 1}" for n in range(len(regions))), *(kinds[n] for n in objects)]
    return SceneLabels(new[label], names, [False] * len(regions) + [True] * len(objects))


def _kinds(outlines: Sequence[Outlines]) -> list[str]:
    """Returns the kinds of objects that are not too small or too rare."""
    area: dict[str, float] = {}
    for obj in (obj for frame_outlines in outlines for obj in frame_outlines.objects if obj.is_sure):
        area[obj.name] = area.get(obj.name, 0) + obj.pixels.mean() / len(outlines)
    return [name for name, share in area.items() if share >= SMALLEST_KIND]


def _label_objects(outlines: Outlines, kinds: list[str], size: tuple[int, ...]) -> UInt8[np.ndarray, "h w"]:
    """Returns the number of the kind of object that each pixel shows, BACKGROUND, or VOID if it is unsure."""
    label = np.full(size, BACKGROUND, np.uint8)
    # the smaller one is mostly in front
    for obj in sorted(outlines.objects, key=lambda segment: (segment.is_sure, -segment.pixels.sum())):
        if obj.name in kinds:
            label[obj.pixels] = kinds.index(obj.name) if obj.is_sure else VOID
    return label


def _halo_patches(outlines: Outlines, kinds: list[str], size: Sequence[int]) -> Bool[np.ndarray, "rows columns"]:
    """Returns the patches of large objects, and their neighbours, which would become a region of their own."""
    is_near = np.zeros(size, bool)
    for obj in outlines.objects:
        if obj.name in kinds and obj.pixels.mean() >= LARGE:
            is_near |= binary_dilation(patch_coverage(obj.pixels, size) > 0.5, np.ones((3, 3)))
    return is_near


def _fill_from_nearest(region: Int64[np.ndarray, "t rows columns"]) -> Int64[np.ndarray, "t rows columns"]:
    """Replaces -1 by the nearest region, of the same frame if it has one."""
    nearest = distance_transform_edt(
        region < 0, sampling=(sum(region.shape), 1, 1), return_distances=False, return_indices=True
    )
    return region[tuple(nearest)]


def _label_pixels(
    region: Int64[np.ndarray, "t rows columns"],
    features: Float[Tensor, "t c rows columns"],
    rgb: UInt8[np.ndarray, "t h w 3"],
    outlines: Sequence[Outlines],
) -> Int64[np.ndarray, "t h w"]:
    """Gives every pixel a region, also in the patches at the borders of objects, which have none."""
    layer = fit_classifier(
        list(features), list(label_shares(region, range(region.max() + 1), region.shape[1:])), balance=0
    )
    label = sharpen(layer(features).softmax(dim=1), torch.from_numpy(rgb).movedim(-1, 1) / 255).argmax(dim=1).numpy()
    for frame, before, frame_outlines in zip(label, label.copy(), outlines, strict=True):
        for mask in sorted(frame_outlines.unnamed_masks, key=lambda pixels: -pixels.sum()):
            votes = np.bincount(before[mask])
            if votes.max() >= MAJORITY * votes.sum():
                frame[mask] = votes.argmax()
    return label
