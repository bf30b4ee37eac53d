"""Shared by the backends that use detectors of torchvision."""

from pathlib import Path

import numpy as np
import torch
from jaxtyping import UInt8
from torch import Tensor, nn
from torchvision.models import detection

from pipeline.io.torch_files import load_weights


def load(file: Path, architecture: str, sides: tuple[int, int], min_score: float, device: str) -> nn.Module:
    """Loads a detector.

    Frames are resized so that their shorter side has `sides[0]` pixels, or fewer if the longer one would exceed
    `sides[1]`.
    """
    options = {"min_size": sides[0], "max_size": sides[1], "box_score_thresh": min_score}
    network: nn.Module = getattr(detection, architecture)(weights=None, weights_backbone=None, **options)
    load_weights(network, file)
    if not architecture.endswith("_v2"):
        for module in network.modules():
            if isinstance(module, nn.BatchNorm2d):
                module.eps = 0.0  # as torchvision does for its weights COCO_V1; other values change the results
    return network.to(device).eval().requires_grad_(False)


@torch.inference_mode()
def detect(network: nn.Module, rgb: UInt8[np.ndarray, "b h w 3"], device: str) -> list[dict[str, Tensor]]:
    """Returns the detections in each frame."""
    images = torch.from_numpy(rgb).to(device).movedim(-1, 1).float() / 255
    detections: list[dict[str, Tensor]] = network(list(images))
    return detections
