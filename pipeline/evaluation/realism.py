"""The Fréchet distance of DINOv2's patch features, which compares what the frames show, wherever it is.

Labels do not say where a window is, so paired metrics prefer a grey average to a plausible facade.
"""

from math import sqrt
from pathlib import Path

import numpy as np
import torch
from jaxtyping import Float32

from models.perceptual import IMAGENET_DEVIATION, IMAGENET_MEAN
from pipeline.evaluation.real_clips import Comparison, Scores
from pipeline.evaluation.video_fid import relative_frechet_distance
from pipeline.io.images.pixels import Picture, resized
from pipeline.params.metrics import BY_KEY, FROZEN, REAL
from pipeline.weights import load_once, path_of
from pipeline.weights.networks.dinov2 import NUM_LAYERS, PATCH, DinoV2

METRIC = BY_KEY["dino_frechet"]


def dino_frechet(c: Comparison) -> Scores:
    """Compares frames that are spread evenly over the clip. A frozen real frame would score well, so it gets None."""
    times = np.unique(np.linspace(0, len(c.clip.times) - 1, METRIC.recorded["frames"]).round().astype(int)).tolist()
    features: dict[str, list[np.ndarray]] = {method: [] for method in c.videos if method not in FROZEN}
    for t in c.track(times, METRIC.key):
        for method, of_method in features.items():
            of_method.append(patch_features(c.videos[method](t), c.device))
    distances = {method: relative_frechet_distance(features[REAL], fake) for method, fake in features.items()}
    return {method: {METRIC.key: distances.get(method)} for method in c.videos}


@torch.inference_mode()
def patch_features(rgb: Picture, device: str) -> Float32[np.ndarray, "patches features"]:
    """Returns the last layer's features. Large frames are downscaled to about the metric's number of patches."""
    height, width = rgb.shape[:2]
    pixels_per_patch = max(PATCH, sqrt(height * width / METRIC.recorded["patches"]))
    columns, rows = (max(2, round(side / pixels_per_patch)) for side in (width, height))
    normalized = (resized(rgb, (PATCH * columns, PATCH * rows)) / 255 - IMAGENET_MEAN) / IMAGENET_DEVIATION
    image = torch.from_numpy(normalized).float().movedim(-1, 0)[None].to(device)
    network = load_once(_load, path_of(METRIC.weights), device)
    return network(image, [NUM_LAYERS - 1])[0].flatten(1).T.cpu().numpy()


def _load(_file: Path, device: str) -> DinoV2:
    return DinoV2().to(device)
