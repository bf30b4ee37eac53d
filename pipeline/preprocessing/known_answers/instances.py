"""Checks instances against the boxes of the ground truth, or else of DETR."""

from collections.abc import Collection, Iterator
from pathlib import Path

import cv2
import numpy as np
from jaxtyping import Bool, Float

from pipeline import params
from pipeline.errors import InputError
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture
from pipeline.io.palettes import Palette
from pipeline.io.palettes.class_names import allowed_labels
from pipeline.preprocessing.backends import _source_maps
from pipeline.preprocessing.known_answers.verdicts import BAD_WEIGHTS, LEAST_SHARE, Verdict, find_mistake

LARGE = 0.002
"""A large object has this share of the frame's pixels: 65x65 in Cityscapes."""
LEAST_IOU = 0.5
SURE = 0.9
"""The least score of a box of DETR."""
LEAST_AGREEMENT = 0.7
"""Labels agree with a box if they span it with this IoU. An object stands alone if it is this share of its region."""

Mask = Bool[np.ndarray, "h w"]
Corners = Float[np.ndarray, "*n 2 2"]
"""(x, y) of two opposite corners of each box."""


def check_clip(clips: Path, segmentation: Path, output: Path, p: params.Instances, **_unused: object) -> list[Verdict]:
    """Compares the instances in `output`, the stage's result for this clip, with reference objects."""
    if _source_maps.settings_for_clip(p, clips).backend == "given":
        return [Verdict("not checked", "the instances are the ground truth")]
    try:
        reference, objects = _reference_objects(clips, arrays.reading(segmentation / "segmentation.zip"), p)
    except InputError as error:
        return [Verdict("not checked", f"the reference is not available: {error}")]
    if not objects:
        return [Verdict("not checked", "the frames have no large, labelled object to compare")]
    found = arrays.reading(output / "instances.zip")
    # `rest: components` adds objects with the score 0, which would hide a detector that finds nothing.
    ids = [int(id_) for id_, about in found.attributes["objects"].items() if about["score"] or "rest" not in p.options]
    boxes = {t: [*map(_corners, _masks(found["instance"][t], ids))] for t in dict(objects)}

    def share_at(expected: Corners) -> float:
        pairs = zip(objects, expected, strict=True)
        return float(np.mean([any(_iou(box, other) >= LEAST_IOU for other in boxes[t]) for (t, _), box in pairs]))

    corners = np.array([box for _, box in objects])
    figure = f"{share_at(corners):.0%} of {len(objects)} large objects matched"
    mistake = find_mistake(share_at, corners, found["instance"].shape[:0:-1])
    if share_at(corners) >= LEAST_SHARE and not mistake:
        return [Verdict("passed", f"agrees with {reference}", figure)]
    if len(objects) == len(boxes) and not mistake:
        return [Verdict("not checked", "each frame has a single object, which a correct detector may miss", figure)]
    return [Verdict("failed", f"differs from {reference}: {mistake or BAD_WEIGHTS}", figure)]


def _reference_objects(
    clips: Path, labels: arrays.ArrayFile, p: params.Instances
) -> tuple[str, list[tuple[int, Corners]]]:
    """Returns the name of the reference, and the frame and box of each large object that the labels allow."""
    palette, rgb = Palette(**labels.attributes["palette"]), arrays.reading(clips / "frames.zip")["rgb"]
    annotated = _annotated_frames(clips / "instances.zip")
    frames = annotated or _annotated_frames(clips / "segmentation.zip") or range(len(rgb))
    objects = []
    for t in sorted({frames[0], frames[-1]}):
        label = labels["label"][t]
        things = np.isin(label, palette.things)
        least = max(LARGE * label.size, p.min_pixels)
        if things.sum() < least:
            continue
        if annotated:
            truth = arrays.reading(clips / "instances.zip")["instance"][t] * things
            masks = _masks(truth, range(1, int(truth.max()) + 1))
        else:
            masks = _labels_in_detr_boxes(rgb[t], label, palette)
        large = (mask for mask in masks if mask.sum() >= least)
        # `components` joins objects that touch, by design.
        objects += [(t, _corners(mask)) for mask in large if p.backend != "components" or _stands_alone(mask, label)]
    return "the ground truth" if annotated else "DETR's boxes", objects


def _annotated_frames(file: Path) -> list[int]:
    return arrays.reading(file).attributes["labelled_frames"] if file.is_file() else []


def _labels_in_detr_boxes(rgb: Picture, label: np.ndarray, palette: Palette) -> Iterator[Mask]:
    from pipeline.preprocessing.backends.pose.detr_mediapipe import detect  # slow to import
    from pipeline.preprocessing.segmenter.outlines import class_names

    for box, scores in zip(*detect(rgb, "cpu"), strict=True):
        if scores.max() >= SURE:
            left, top, right, bottom = box.clip(0).round().astype(int)
            inside = np.s_[top:bottom, left:right]
            mask = np.zeros(label.shape, bool)
            allowed = allowed_labels(class_names()[scores.argmax()], palette)
            mask[inside] = np.isin(label[inside], allowed)
            if _iou(_corners(mask), box.reshape(2, 2)) >= LEAST_AGREEMENT:
                yield mask


def _stands_alone(mask: Mask, label: np.ndarray) -> bool:
    _, regions = cv2.connectedComponents((label == np.bincount(label[mask]).argmax()).astype(np.uint8))
    region = regions == np.bincount(regions[mask & (regions > 0)]).argmax()
    return bool((mask & region).sum() >= LEAST_AGREEMENT * (mask | region).sum())


def _masks(instance: np.ndarray, ids: Collection[int]) -> Iterator[Mask]:
    return (instance == id_ for id_ in np.unique(instance).tolist() if id_ in ids)


def _corners(mask: Mask) -> Corners:
    left, top, width, height = cv2.boundingRect(mask.astype(np.uint8))
    return np.array([[left, top], [left + width, top + height]], float)


def _iou(first: Corners, second: Corners) -> float:
    boxes = np.sort([first, second], axis=1)
    shared = (boxes[:, 1].min(axis=0) - boxes[:, 0].max(axis=0)).clip(0).prod()
    return float(shared / (np.ptp(boxes, axis=1).prod(axis=1).sum() - shared))
