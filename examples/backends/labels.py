"""A segmentation backend that runs a TorchScript network for Cityscapes' 19 training classes.

segmentation:
  backend: backends/labels.py
  options: {weights: labels.pt}
  weights_from: mine    # DVC needs the name of the dataset here
"""

from functools import cache

import numpy as np
import torch

from pipeline.io import palettes
from pipeline.preprocessing.backends.segmentation import Labels


@cache
def network(weights: str, device: str) -> torch.nn.Module:
    return torch.jit.load(weights, map_location=device).eval()


def build(weights: str, device: str) -> Labels:
    @torch.inference_mode()
    def find(rgb: np.ndarray) -> np.ndarray:
        frames = torch.tensor(rgb, device=device).permute(0, 3, 1, 2) / 255
        return network(weights, device)(frames).argmax(dim=1).byte().cpu().numpy()

    return Labels(palettes.load("cityscapes_train"), find)  # `load` also takes the path of your own palette
