"""HED (Xie and Tu 2015): a VGG16 that was trained to find edges."""

import h5py
import numpy as np
import torch
from jaxtyping import Float, Float32, UInt8
from torch import Tensor
from torch.nn import functional as F

from pipeline import weights

CONVOLUTIONS = (2, 2, 3, 3, 3)
"""Number of convolutions in each block.
The features are the outputs of the blocks: relu1_2, relu2_2, relu3_3, relu4_3 and relu5_3."""

MEAN_BGR = (104.00698793, 116.66876762, 122.67891434)
"""Subtracted from the frames, whose colours are 0..255 in the order blue, green, red."""

LARGEST = 512
"""Frames with a longer side are scaled down to this many pixels. HED was trained on pictures of 481x321."""

Features = list[Float[Tensor, "_ _ _ _"]]
"""The output of each block, with axes t c height width."""


class Hed:
    def __init__(self, device: str) -> None:
        with h5py.File(weights.path_of("hed-bsds500")) as file:
            self._blocks = [
                [_convolution(file, f"block{block}/layers/conv2d{f'_{n}' if n else ''}", device) for n in range(number)]
                for block, number in enumerate(CONVOLUTIONS, start=1)
            ]
            self._sides = [_convolution(file, f"dsn{block}", device) for block in range(1, 6)]
            self._fuse = _convolution(file, "fuse", device)
        self._mean = torch.tensor(MEAN_BGR, device=device)[:, None, None]

    @torch.inference_mode()
    def features(self, frames: UInt8[np.ndarray, "t h w 3"]) -> Features:
        """Returns the output of each block."""
        image = torch.from_numpy(frames[..., ::-1].copy()).to(self._mean.device).movedim(-1, 1) - self._mean
        if (scale := LARGEST / max(image.shape[-2:])) < 1:
            image = F.interpolate(image, scale_factor=scale, mode="bilinear", antialias=True)
        outputs: Features = []
        for block in self._blocks:
            if outputs:
                image = F.max_pool2d(image, 2)
            for weight, bias in block:
                image = F.conv2d(image, weight, bias, padding=1).relu_()
            outputs.append(image)
        return outputs

    @torch.inference_mode()
    def edges(self, frames: UInt8[np.ndarray, "t h w 3"]) -> Float32[np.ndarray, "t h w"]:
        """Returns the probability of an edge in each pixel."""
        sides = [
            F.interpolate(F.conv2d(layer, *side), size=frames.shape[1:3], mode="bilinear")
            for layer, side in zip(self.features(frames), self._sides, strict=True)
        ]
        return F.conv2d(torch.cat(sides, dim=1), *self._fuse).sigmoid()[:, 0].cpu().numpy()


def _convolution(file: h5py.File, name: str, device: str) -> tuple[Tensor, Tensor]:
    weight, bias = (torch.from_numpy(file[f"{name}/vars/{n}"][:]).to(device) for n in (0, 1))
    return weight.permute(3, 2, 0, 1).contiguous(), bias  # height width in out -> out in height width
