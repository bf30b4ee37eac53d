"""Video FID: the Fréchet distance (Heusel et al. 2017) between features of real and generated windows of frames.

The paper uses i3d and resnext101.
Without their weights, the network is the ResNet-50 of the perceptual distance, which sees single frames.
"""

from pathlib import Path

import numpy as np
import torch
import torch.nn.functional as F
from jaxtyping import Float, Float64, UInt8
from numpy.linalg import qr, svd
from torch import Tensor, nn

from models.i3d import i3d
from models.resnext3d import resnext101
from pipeline import params
from pipeline.io.torch_files import load_weights
from pipeline.weights import load_once, path_of

RESNEXT_MEAN = (114.7748, 107.7354, 99.4750)
"""The colour that the training of resnext101 subtracted: the mean of ActivityNet."""


class KineticsNetwork:
    """A network that was trained on Kinetics, without its last layer."""

    def __init__(self, p: params.VideoNetwork, device: str) -> None:
        self._network = load_once(_load, path_of(p.weights), p.name, device)
        self._device, self._name = device, p.name

    @torch.inference_mode()
    def window_features(self, window: UInt8[np.ndarray, "t h w 3"]) -> Float64[np.ndarray, " d"]:
        video = preprocess(self._name, torch.from_numpy(window).movedim(-1, 1).contiguous())
        features: np.ndarray = self._network(video[None].to(self._device))[0].double().cpu().numpy()
        return features


def _load(file: Path, name: str, device: str) -> nn.Module:
    network = i3d() if name == "i3d" else resnext101()
    load_weights(network, file)
    setattr(network, "logits" if name == "i3d" else "fc", nn.Identity())
    return network.to(device).eval()


def preprocess(network: str, frames: UInt8[Tensor, "t 3 h w"]) -> Float[Tensor, "3 t side side"]:
    """Scales frames to the size and colours with which the network was trained."""
    side = 224 if network == "i3d" else 112
    video = F.interpolate(frames.float(), (side, side), mode="bilinear", antialias=True).movedim(0, 1)
    return video / 127.5 - 1 if network == "i3d" else video - torch.tensor(RESNEXT_MEAN)[:, None, None, None]


def frechet_distance(real: Float64[np.ndarray, "n d"], fake: Float64[np.ndarray, "m d"]) -> float:
    """Computes |m1 - m2|^2 + tr(C1 + C2 - 2 (C1 C2)^(1/2)), with means m and covariances C of at least 2 samples each.

    With C = F^T F, the trace of the root is the sum of the singular values of F1 F2^T.
    This is also precise if there are fewer samples than dimensions, so that the covariances are singular.
    F is the matrix R of a QR decomposition of the samples.
    """
    first, second = (qr((samples - samples.mean(axis=0)) / np.sqrt(len(samples) - 1)).R for samples in (real, fake))
    between_means = np.sum((real.mean(axis=0) - fake.mean(axis=0)) ** 2)
    total = between_means + np.sum(first**2) + np.sum(second**2)  # the sums are the traces of the covariances
    distance = float(total - 2 * svd(first @ second.T, compute_uv=False).sum())
    return distance if distance > 1e-12 * total else 0.0  # less is only rounding


def relative_frechet_distance(real: list[np.ndarray], fake: list[np.ndarray]) -> float | None:
    """Divides the Fréchet distance by the total variance of the real samples. Returns None if that is 0.

    Both lists hold batches of samples, with the axes `n d`.
    """
    real_samples, fake_samples = (np.concatenate(batches, dtype=np.float64) for batches in (real, fake))
    variance = float(real_samples.var(axis=0, ddof=1).sum())
    return frechet_distance(real_samples, fake_samples) / variance if variance else None
