"""Gives each object one class in all frames.

DETR may call a cup a bottle in the next frame, and miss it in the third. Its label would then be a patchwork.
"""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np
import torch
from jaxtyping import Float
from torch import Tensor
from torch.nn import functional as F

from pipeline.io.palettes import VOID
from pipeline.preprocessing.segmenter.clusters import patch_coverage
from pipeline.preprocessing.segmenter.outlines import Outlines
from pipeline.preprocessing.segmenter.patches import label_shares
from pipeline.preprocessing.segmenter.scene_regions import SceneLabels
from pipeline.weights.networks import dinov2

ALIKE = 0.8
"""Cosine similarity of features.
One object in two frames has about 0.95, and a person and the ball in their hands 0.4."""

RARE = 0.5
"""A name is dropped if it is given less often than this share of the most frequent one.
Otherwise both stay: `bottle or cup`."""


def join_similar_kinds(outlines: Sequence[Outlines], features: Float[Tensor, "t c rows columns"]) -> list[Outlines]:
    """Joins a kind with a more frequent one if most of its objects look like one of these."""
    appearances = _appearances(outlines, _centred_features(features))
    groups: list[list[str]] = []
    for name in sorted(appearances, key=lambda name: -len(appearances[name])):
        alike = [(appearances[name] @ appearances[group[0]].T).amax(dim=1).median().item() for group in groups]
        if max(alike, default=0) >= ALIKE:
            groups[alike.index(max(alike))].append(name)
        else:
            groups.append([name])
    new = {
        name: " or ".join(member for member in group if len(appearances[member]) >= RARE * len(appearances[group[0]]))
        for group in groups
        for name in group
    }
    return [
        replace(
            frame_outlines, objects=[replace(obj, name=new.get(obj.name, obj.name)) for obj in frame_outlines.objects]
        )
        for frame_outlines in outlines
    ]


def relabel_missed_objects(scene: SceneLabels, features: Float[Tensor, "t c rows columns"]) -> SceneLabels:
    """Adds a region to the kind of objects that it looks like. The regions come first in `scene`."""
    classes, num_regions = len(scene.names), scene.are_objects.count(False)
    weights = label_shares(scene.label, range(classes), features.shape[-2:]) ** 2
    appearances = F.normalize(torch.einsum("tchw,tkhw->kc", _centred_features(features), weights))
    alike = (appearances[:num_regions] @ appearances[num_regions:].T).numpy()
    missed = {n: num_regions + int(row.argmax()) for n, row in enumerate(alike) if row.max(initial=0) >= ALIKE}
    if len(missed) in (0, num_regions):
        return scene
    left = [n for n in range(classes) if n not in missed]
    new = np.full(VOID + 1, VOID, np.uint8)
    new[:classes] = [left.index(missed.get(n, n)) for n in range(classes)]
    names = scene.names[: num_regions - len(missed)] + scene.names[num_regions:]  # regions are named by their number
    return SceneLabels(new[scene.label], names, [scene.are_objects[n] for n in left])


def _centred_features(features: Float[Tensor, "t c rows columns"]) -> Float[Tensor, "t _ rows columns"]:
    """Returns the features of the last layer, without what all patches share."""
    last = features[:, -dinov2.WIDTH :]
    return last - last.mean(dim=(0, 2, 3), keepdim=True)


def _appearances(
    outlines: Sequence[Outlines], features: Float[Tensor, "t c rows columns"]
) -> dict[str, Float[Tensor, "_ c"]]:
    """Returns a unit vector for each object, by its kind."""
    by_kind: dict[str, list[Tensor]] = {}
    for frame, frame_outlines in zip(features, outlines, strict=True):
        for obj in (obj for obj in frame_outlines.objects if obj.is_sure):
            # patches at the outline also show the background
            weight = torch.from_numpy(patch_coverage(obj.pixels, frame.shape[1:])) ** 2
            by_kind.setdefault(obj.name, []).append((frame * weight).sum(dim=(1, 2)))
    return {name: F.normalize(torch.stack(vectors)) for name, vectors in by_kind.items()}
