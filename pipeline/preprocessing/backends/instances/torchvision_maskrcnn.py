"""Mask R-CNN of torchvision, trained on COCO."""

from functools import partial
from typing import Literal

import numpy as np
from jaxtyping import UInt8
from torch import Tensor
from torchvision.models.detection import MaskRCNN_ResNet50_FPN_Weights

from pipeline.io.palettes import Palette
from pipeline.maps.regions import Objects
from pipeline.params import CountOrZero, Fraction, Pixels
from pipeline.preprocessing.backends import _torchvision
from pipeline.preprocessing.backends.instances import Find
from pipeline.preprocessing.instance_masks import Mask, combine
from pipeline.weights import load_once, path_of

NAMES: list[str] = MaskRCNN_ResNet50_FPN_Weights.COCO_V1.meta["categories"]
"""The names of the classes, by the number that the network returns."""


def build(
    palette: Palette,
    min_pixels: int,
    device: str,
    *,
    architecture: Literal["maskrcnn_resnet50_fpn", "maskrcnn_resnet50_fpn_v2"],
    weights: str,
    shortest_side: Pixels,
    longest_side: Pixels,
    score: Fraction,
    margin: CountOrZero,
    rest: Literal["none", "components"],
) -> Find:
    """Loads the network, and returns a function that combines its masks with the labels.

    `shortest_side`: frames are resized so that their shorter side has this many pixels, or fewer if `longest_side`
    would be exceeded.

    `score`: detections with a lower score are ignored.
    `margin`, `rest`: see pipeline/preprocessing/instance_masks.py.
    """
    objects = partial(combine, palette=palette, min_pixels=min_pixels, margin=margin, rest=rest)
    network = load_once(_torchvision.load, path_of(weights), architecture, (shortest_side, longest_side), score, device)

    def find(rgb: UInt8[np.ndarray, "b h w 3"], labels: UInt8[np.ndarray, "b h w"]) -> list[Objects]:
        results = _torchvision.detect(network, rgb, device)
        return [objects(_masks(result), label) for result, label in zip(results, labels, strict=True)]

    return find


def _masks(result: dict[str, Tensor]) -> list[Mask]:
    pixels = (result["masks"][:, 0] >= 0.5).cpu().numpy()  # n h w
    numbers, scores = result["labels"].tolist(), result["scores"].tolist()
    return [Mask(mask, NAMES[number], score) for mask, number, score in zip(pixels, numbers, scores, strict=True)]
