"""Backends that take the place of the paper's, whose libraries must be built from source."""

from dataclasses import dataclass
from typing import Any

from pipeline import params
from pipeline.preprocessing import backends


@dataclass(frozen=True)
class Replacement:
    backend: str
    options: dict[str, Any]
    difference: str
    """What is different from the paper, as a sentence."""


def replacement_for(section: params.Backend) -> Replacement | None:
    """Returns the nearest backend that needs no build, if the chosen one lacks a library. Otherwise None."""
    if section.backend not in REPLACEMENTS or not backends.missing_libraries(section):
        return None
    return REPLACEMENTS[section.backend](section.options)


def _torchvision_maskrcnn(options: dict[str, Any]) -> Replacement:
    is_for_cityscapes = str(options.get("config")).startswith("Cityscapes/")
    shortest_side, longest_side = (1024, 2048) if is_for_cityscapes else (800, 1333)  # as in detectron2's configs
    network = {
        "architecture": "maskrcnn_resnet50_fpn",
        "weights": "torchvision-maskrcnn_resnet50_fpn-coco_v1",
        "shortest_side": options.get("shortest_side") or shortest_side,
        "longest_side": longest_side,
    }
    shared = {name: options[name] for name in ("score", "margin", "rest") if name in options}
    weights = "was trained on COCO, not on Cityscapes" if is_for_cityscapes else "has other weights"
    return Replacement("torchvision_maskrcnn", network | shared, f"This Mask R-CNN {weights}.")


def _detr_mediapipe(_options: dict[str, Any]) -> Replacement:
    return Replacement("detr_mediapipe", {}, "It finds points of the body, face and hands, but no body surface.")


REPLACEMENTS = {
    "detectron2_maskrcnn": _torchvision_maskrcnn,
    "densepose_and_openpose": _detr_mediapipe,
    "densepose": _detr_mediapipe,
    "openpose": _detr_mediapipe,
}
"""Backend -> function from its options to its replacement."""
