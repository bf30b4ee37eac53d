"""Groups the patches of some frames into clusters that look alike, and keep their features when the picture moves.

1. A frame is seen in several views: the next frame, the mirrored frame, and crops of the frame. Features that differ
   between the views say where a patch is, not what it shows, and count less.
2. Patches with similar features are a cluster (k-means).
3. Clusters that are taken for each other in the views are joined. Those that an outline separates, such as the road
   and the pavement, are joined last.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import numpy as np
import torch
from jaxtyping import Bool, Float, Int64
from scipy.cluster.vq import kmeans2, vq
from torch import Tensor

from pipeline.preprocessing.segmenter.outlines import Outlines
from pipeline.preprocessing.segmenter.patches import PatchFeatures, label_shares, scale_to_patches
from pipeline.weights.networks import dinov2

FIRST_CLUSTERS = 48
"""The number of clusters before some are joined."""

AXES = 32
"""The number of combinations of features that tell clusters apart."""

VIEW_WEIGHT = 4.0
"""How much a difference between views counts against one between patches."""

CROP = 0.7
"""Share of the height and width that is left in a crop of the frame."""

SEPARATION = 1.0
"""Each outline between two clusters makes them exp(SEPARATION) times less alike."""


@dataclass(frozen=True)
class AugmentedView:
    """Some patches of a frame, and the features of their content in another view."""

    frame: int
    rows: slice
    columns: slice
    features: Float[Tensor, "c rows columns"]


def views(
    backbone: PatchFeatures, frame: int, image: Float[Tensor, "1 3 h w"], following: Float[Tensor, "1 3 h w"]
) -> Iterator[AugmentedView]:
    """Yields the other views of a frame, with their features. `following` is the next frame of the video."""
    whole, image = slice(None), scale_to_patches(image)
    yield AugmentedView(frame, whole, whole, backbone(following)["out"][0])
    yield AugmentedView(frame, whole, whole, backbone.patch_features(image.flip(-1))[0].flip(-1))
    sides = [side // dinov2.PATCH for side in image.shape[-2:]]
    for rows in _crop_spans(sides[0]):
        for columns in _crop_spans(sides[1]):
            top, bottom, left, right = (
                edge * dinov2.PATCH for span in (rows, columns) for edge in (span.start, span.stop)
            )
            yield AugmentedView(frame, rows, columns, backbone.patch_features(image[..., top:bottom, left:right])[0])


def _crop_spans(side: int) -> tuple[slice, slice]:
    length = max(1, round(CROP * side))
    return slice(0, length), slice(side - length, side)


def cluster_patches(
    features: Float[Tensor, "t c rows columns"],
    seen: Sequence[AugmentedView],
    outlines: Sequence[Outlines],
    background: Bool[np.ndarray, "t rows columns"],
    count: int,
) -> Int64[np.ndarray, "t rows columns"]:
    """Returns the number of each patch's cluster, less than `count`; -1 outside of `background`."""
    pairs = []
    for view in seen:
        inside = torch.from_numpy(background[view.frame, view.rows, view.columns]).flatten()
        once, again = features[view.frame, :, view.rows, view.columns], view.features[-dinov2.WIDTH :].cpu()
        pairs.append((_points(once)[inside], _points(again)[inside]))
    points = _points(features.movedim(1, 0))[torch.from_numpy(background).flatten()]
    axes = _steady_axes(points, torch.cat([a - b for a, b in pairs]))
    cluster = np.full(background.shape, -1)
    centres, cluster[background] = kmeans2((points @ axes).numpy(), FIRST_CLUSTERS, minit="++", rng=0)
    confusion = np.zeros((FIRST_CLUSTERS, FIRST_CLUSTERS))
    for pair in pairs:
        np.add.at(confusion, tuple(vq((view_points @ axes).numpy(), centres)[0] for view_points in pair), 1)
    joined = _join_clusters(confusion + confusion.T, *_separations(cluster, outlines), count)
    cluster[background] = np.unique(joined[cluster[background]], return_inverse=True)[1]
    return cluster


def _points(features: Float[Tensor, "c ..."]) -> Float[Tensor, "n c"]:
    return features.flatten(1).T


def _steady_axes(points: Float[Tensor, "n c"], differences: Float[Tensor, "m c"]) -> Float[Tensor, "c axes"]:
    """Returns the combinations of features that differ most between patches, and least between views."""
    between_patches, between_views = torch.cov(points.T), differences.T @ differences / max(1, len(differences))
    floor = between_patches.diagonal().mean() * torch.eye(len(between_patches))
    whitened = torch.linalg.inv(torch.linalg.cholesky(VIEW_WEIGHT * between_views + floor))
    return whitened.T @ torch.linalg.eigh(whitened @ between_patches @ whitened.T).eigenvectors[:, -AXES:]


def _separations(
    cluster: Int64[np.ndarray, "t rows columns"], outlines: Sequence[Outlines]
) -> tuple[Float[np.ndarray, "k k"], Float[np.ndarray, "k k"]]:
    """Counts for each two clusters their pairs of patches in a frame, and how often an outline separates a pair."""
    pairs, separated = np.zeros((2, FIRST_CLUSTERS, FIRST_CLUSTERS))
    for frame, frame_outlines in zip(cluster, outlines, strict=True):
        known = frame >= 0
        size = np.bincount(frame[known], minlength=FIRST_CLUSTERS)
        pairs += np.outer(size, size)
        for mask in frame_outlines.unnamed_masks:
            inside = np.bincount(frame[known], patch_coverage(mask, frame.shape)[known], FIRST_CLUSTERS)
            separated += np.outer(inside, size - inside)
    return pairs, separated + separated.T


def _join_clusters(
    confusion: Float[np.ndarray, "k k"],
    pairs: Float[np.ndarray, "k k"],
    separated: Float[np.ndarray, "k k"],
    count: int,
) -> Int64[np.ndarray, " k"]:
    """Joins the two clusters that are most alike, until `count` are left. Returns the cluster that each belongs to."""
    new = np.arange(len(confusion))
    while (left := pairs.diagonal() > 0).sum() > count:
        # Similarity: how often two clusters are confused, relative to the rarer one. Outlines between them lower it.
        # It is 0 for clusters that are empty or already joined.
        # The 1e-9 lets clusters that are never confused be joined, too.
        seen = confusion.sum(axis=1) + 1e-6
        alike = (
            (confusion + 1e-9)
            / np.minimum(seen[:, None], seen)
            * np.exp(-SEPARATION * separated / (pairs + 1))
            * np.outer(left, left)
        )
        np.fill_diagonal(alike, 0)
        kept, other = np.unravel_index(alike.argmax(), alike.shape)
        new[new == other] = kept
        # Add the row and the column of `other` to those of `kept`. The transposed matrices are views.
        for sums in (confusion, confusion.T, pairs, pairs.T, separated, separated.T):
            sums[kept] += sums[other]
            sums[other] = 0
    return new


def patch_coverage(pixels: Bool[np.ndarray, "h w"], size: Sequence[int]) -> Float[np.ndarray, "rows columns"]:
    """Returns how much of each patch the pixels cover."""
    return label_shares(pixels[None].view(np.uint8), [1], size)[0, 0].numpy()
