"""SSIM and LPIPS, as papers report them: the mean of all frames, at their own size."""

from functools import partial
from pathlib import Path
from typing import Any

import torch
from skimage.metrics import structural_similarity

from pipeline.errors import as_input_error
from pipeline.evaluation.real_clips import Comparison, Scores
from pipeline.io.images.pixels import Picture
from pipeline.io.torch_files import read_weights
from pipeline.maps.conditions.tensors import frames_to_tensor
from pipeline.params.metrics import BY_KEY
from pipeline.weights import load_once, path_of

AS_WANG_ET_AL = {"gaussian_weights": True, "sigma": 1.5, "use_sample_covariance": False}
"""The default of scikit-image, a flat window of 7x7 pixels, gives other values."""


def ssim(c: Comparison) -> Scores:
    return c.mean_of_frames("ssim", partial(structural_similarity, data_range=255, channel_axis=-1, **AS_WANG_ET_AL))


def lpips(c: Comparison, key: str = "lpips", backbone: str = "alex") -> Scores:
    """Returns the LPIPS of each method (Zhang et al. 2018, version 0.1)."""
    network = load_once(_load_lpips, path_of(BY_KEY[key].weights), backbone, c.device)

    @torch.inference_mode()
    def distance(real: Picture, fake: Picture) -> float:
        return network(*(frames_to_tensor(rgb)[None].to(c.device) for rgb in (real, fake))).item()

    return c.mean_of_frames(key, distance)


def lpips_vgg(c: Comparison) -> Scores:
    return lpips(c, "lpips_vgg", "vgg")


def _load_lpips(file: Path, backbone: Any, device: str) -> torch.nn.Module:
    """Returns the network, with the weights of its backbone from `file`.

    TorchMetrics has the authors' linear layers. Its public class would download the backbone by itself.
    """
    from torchmetrics.functional.image.lpips import _LPIPS  # takes seconds

    network, saved = _LPIPS(net=backbone, pnet_rand=True), read_weights(file)
    with as_input_error(f"{file} does not have torchvision's weights for {backbone}"):
        names = network.net.state_dict()  # slice1.0.weight is features.0.weight
        network.net.load_state_dict({name: saved[f"features.{name.partition('.')[2]}"] for name in names})
    return network.to(device)
