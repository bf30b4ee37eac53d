"""Makes a segmentation model on the features of DINOv2, from labelled frames or from frames without any label."""

from collections.abc import Sequence
from pathlib import Path

import cv2
import numpy as np
import torch
from jaxtyping import Float, UInt8
from torch import Tensor

from pipeline.errors import InputError
from pipeline.io import arrays, manifest
from pipeline.io.palettes import VOID, Class, Palette, colours
from pipeline.preprocessing.segmenter import clusters, kinds, scene_regions
from pipeline.preprocessing.segmenter.labelled_frames import LabelledFrame, LabelledPicture
from pipeline.preprocessing.segmenter.network import Segmenter, normalise_frames
from pipeline.preprocessing.segmenter.outlines import OutlineFinder, Outlines
from pipeline.preprocessing.segmenter.patches import CELLS, PatchFeatures, fit_classifier, label_shares
from pipeline.runtime.progress import track
from pipeline.vision.label_scaling import limit_frame

MOST_LABELLED = 200
"""Of more labelled frames, this many are used, evenly spread."""

FRAMES = 24
"""The number of frames, evenly spread, in which regions are looked for."""

VIEWED_EVERY = 3
"""Every n-th of them is also seen in other views."""


def from_labels(
    labelled: Sequence[LabelledFrame | LabelledPicture], palette: Palette, balance: float, device: str
) -> Segmenter:
    """Fits a model to labelled frames. `balance`: see `segmentation_model.balance`."""
    backbone = PatchFeatures().to(device)
    features, shares = list[Tensor](), list[Tensor]()
    used = labelled[:: -(-len(labelled) // MOST_LABELLED)]
    for frame in track(used, "segmentation_model", len(used)):
        features.append(backbone(normalise_frames(frame.rgb()[None], device))["out"][0])
        shares.append(label_shares(frame.label()[None], palette.learned, _size(features[-1], CELLS))[0])
    return Segmenter.linear(backbone, palette, fit_classifier(features, shares, balance))


def from_frames(clips: Path, count: int, balance: float, device: str, *, max_side: int | None = None) -> Segmenter:
    """Fits a model to about `count` regions of the scene, and to the objects that DETR knows.

    `max_side`: see `segmentation_model.max_side`.
    """
    backbone, find_outlines = PatchFeatures().to(device), OutlineFinder(device)
    features: list[Tensor] = []
    views: list[clusters.AugmentedView] = []
    shown: list[np.ndarray] = []
    outlines: list[Outlines] = []
    frames = [[limit_frame(rgb, max_side) for rgb in pair] for pair in sample_frame_pairs(clips)]
    for t, (rgb, following) in enumerate(track(frames, "finding the parts of the scene", len(frames))):
        image = normalise_frames(np.stack([rgb, following]), device)
        features.append(backbone(image[:1])["out"][0])
        if t % VIEWED_EVERY == 0:
            views += clusters.views(backbone, t, image[:1], image[1:])
        size = _size(features[-1], 2 * CELLS)
        shown.append(cv2.resize(rgb, size[::-1], interpolation=cv2.INTER_AREA))
        outlines.append(find_outlines(rgb, size))
    stacked = torch.stack(features).cpu()
    outlines = kinds.join_similar_kinds(outlines, stacked)
    scene = scene_regions.label_scene(stacked, views, np.stack(shown), outlines, count)
    scene = kinds.relabel_missed_objects(scene, stacked)
    palette = _palette(scene, np.stack(shown))
    shares = label_shares(scene.label, palette.learned, _size(features[0], CELLS))
    # more examples of outlines
    mirrored = [backbone(normalise_frames(rgb[None], device).flip(-1))["out"][0] for rgb, _ in frames]
    return Segmenter.linear(
        backbone, palette, fit_classifier([*features, *mirrored], [*shares, *shares.flip(-1)], balance)
    )


def _palette(scene: scene_regions.SceneLabels, rgb: UInt8[np.ndarray, "t h w 3"]) -> Palette:
    """Returns the classes of a scene, in which objects have colours that stand out.

    Regions have no names, so their colours say what they are: the sky is blue, and a lawn is green.

    Objects stand out.
    """
    real = [np.median(rgb[scene.label == n], axis=0) for n in range(scene.are_objects.count(False))]
    region_colours = colours.resembling_colours(np.array(real, np.uint8))
    object_colours = colours.distinct_colours(sum(scene.are_objects), region_colours)
    classes = zip(scene.names, region_colours + object_colours, scene.are_objects, strict=True)
    return Palette(
        "found", tuple(Class(n, name, colour, thing=obj) for n, (name, colour, obj) in enumerate(classes)), (VOID,)
    )


def _size(features: Float[Tensor, "c rows columns"], side: int) -> list[int]:
    """Returns the height and width of a frame with `side` x `side` pixels for each patch."""
    return [side * count for count in features.shape[1:]]


def sample_frame_pairs(
    clips: Path, most: int = FRAMES
) -> list[tuple[UInt8[np.ndarray, "h w 3"], UInt8[np.ndarray, "h w 3"]]]:
    """Returns up to `most` frames of all training clips, each with the one after it."""
    rows = manifest.clips(clips, "train")
    pairs = [(row["clip"], t) for row in rows for t in range(row["num_frames"] - 1)]
    if not pairs:
        raise InputError("there are no training clips in which labels could be predicted")
    chosen = [pairs[n] for n in np.linspace(0, len(pairs) - 1, min(most, len(pairs))).round().astype(int)]
    rgb = [arrays.reading(clips / clip / "frames.zip")["rgb"][t : t + 2] for clip, t in chosen]
    return [(now, following) for now, following in rgb]
