"""Compares frames by the features of a ResNet-50 that was trained to name what pictures show.

Neither training nor labelling uses this network, so the score is independent of what the models were fitted to.

network = FrameFeatures("cpu")
distance(differences(network(fake_frames), network(real_frames)))
"""

import numpy as np
import torch
from jaxtyping import Float, Float64, UInt8
from torch import Tensor
from torch.nn import functional as F

from models.perceptual import IMAGENET_DEVIATION, IMAGENET_MEAN
from pipeline.evaluation.video_fid import relative_frechet_distance
from pipeline.weights.networks.imagenet import resnet50

LAYERS = 5

LARGEST = 512
"""Frames with a longer side are scaled down to this many pixels. The network was trained on pictures of 224x224."""

Features = list[Float[Tensor, "_ _ _ _"]]
"""The output of each layer, with axes t c height width."""


class FrameFeatures:
    """The network. Calling it with frames returns the output of each layer."""

    def __init__(self, device: str) -> None:
        self._network = resnet50(device)
        self._mean = torch.tensor(IMAGENET_MEAN, device=device)[:, None, None]
        self._deviation = torch.tensor(IMAGENET_DEVIATION, device=device)[:, None, None]

    @torch.inference_mode()
    def __call__(self, frames: UInt8[np.ndarray, "t h w 3"]) -> Features:
        image = torch.from_numpy(frames).to(self._mean.device).movedim(-1, 1) / 255
        if (scale := LARGEST / max(image.shape[-2:])) < 1:
            image = F.interpolate(image, scale_factor=scale, mode="bilinear", antialias=True)
        features: Features = self._network((image - self._mean) / self._deviation)
        return features

    def window_features(self, window: UInt8[np.ndarray, "t h w 3"]) -> Float64[np.ndarray, " d"]:
        """Returns the mean of each feature in the last layer, for the video FID."""
        features: np.ndarray = self(window)[-1].double().mean(dim=(0, 2, 3)).cpu().numpy()
        return features


def differences(fake: Features, real: Features) -> Float64[np.ndarray, "2 layers"]:
    """Returns the mean absolute difference (first row) and the mean absolute real feature (second row) of each layer.

    For the distance of a whole video, add up the results of its frames and give the sum to `distance`.
    """
    means = [[(a - b).abs().mean().item(), b.abs().mean().item()] for a, b in zip(fake, real, strict=True)]
    return np.array(means, np.float64).T


def distance(differences: Float64[np.ndarray, "2 layers"]) -> float:
    """Returns the relative difference, averaged over the layers."""
    difference, real = differences
    return float((difference / real).mean())


class FeatureCloud:
    """The features of all positions in some frames, as one unordered set, as in SIFID (Shaham et al. 2019)."""

    LAYER = 2
    """The features of this layer see textures and small parts, such as leaves and windows."""

    def __init__(self) -> None:
        self._at_positions = list[np.ndarray]()

    def add(self, features: Features) -> None:
        self._at_positions.append(features[self.LAYER].movedim(1, -1).flatten(0, 2).cpu().numpy())

    def distance_to(self, real: FeatureCloud) -> float | None:
        return relative_frechet_distance(real._at_positions, self._at_positions)
