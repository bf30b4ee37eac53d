"""A PatchGAN with spectral normalization, DiffAugment and the R1 penalty. It sees each frame with its maps.

Spectral normalization: Miyato et al. 2018. DiffAugment: Zhao et al. 2020. R1: Mescheder et al. 2018.
"""

from itertools import pairwise

import torch
import torch.nn.functional as F
from torch import Tensor, nn
from torch.nn.utils.parametrizations import spectral_norm

R1_GAMMA = 1.0
SHIFT, CUTOUT = 0.125, 0.5
"""The largest translation, and the side of the square that is cut out, as shares of the frame."""


class PatchDiscriminator(nn.Module):
    def __init__(self, map_channels: int, width: int) -> None:
        super().__init__()
        self.layers = nn.Sequential()
        for before, after in pairwise([3 + map_channels, width, 2 * width, 4 * width]):
            self.layers.extend([spectral_norm(nn.Conv2d(before, after, 4, stride=2, padding=1)), nn.LeakyReLU(0.2)])
        self.layers.append(spectral_norm(nn.Conv2d(4 * width, 1, 3, padding=1)))

    def forward(self, frames: Tensor, maps: Tensor, flow: Tensor) -> Tensor:
        frames, maps = frames.flatten(0, 1), maps.flatten(0, 1)
        if not self.training:
            return self.layers(torch.cat([frames, maps], dim=1))
        return self.layers(shift_and_cut(torch.cat([jitter_colours(frames), maps], dim=1)))

    def penalty(self, scores: Tensor, frames: Tensor) -> Tensor:
        """Returns R1: gamma / 2 times the squared gradient of each real frame's mean score."""
        (gradient,) = torch.autograd.grad(scores.mean(dim=(1, 2, 3)).sum(), frames, create_graph=True)
        return R1_GAMMA / 2 * gradient.square().sum(dim=(2, 3, 4)).mean()

    def optimizer(self) -> torch.optim.Optimizer:
        return torch.optim.Adam(self.parameters(), lr=0.001, betas=(0.0, 0.99))


def jitter_colours(frames: Tensor) -> Tensor:
    """Changes the brightness, the saturation and the contrast of each frame."""
    brightness, saturation, contrast = torch.rand(3, len(frames), 1, 1, 1, device=frames.device)
    frames = frames + brightness - 0.5
    grey = frames.mean(dim=1, keepdim=True)
    frames = grey + 2 * saturation * (frames - grey)
    mean = frames.mean(dim=(1, 2, 3), keepdim=True)
    return mean + (contrast + 0.5) * (frames - mean)


def shift_and_cut(images: Tensor) -> Tensor:
    """Translates each image, and sets a rectangle of it to zero. Frames and their maps must stay aligned."""
    height, width = images.shape[-2:]
    changed = []
    for image in images:
        right, down = (round(SHIFT * side * (2 * torch.rand(()).item() - 1)) for side in (width, height))
        image = F.pad(image, (right, -right, down, -down))
        x, y = (
            (torch.arange(side, device=image.device) / side - torch.rand(()).item()).abs() for side in (width, height)
        )
        changed.append(image * (torch.maximum(x, y[:, None]) > CUTOUT / 2))
    return torch.stack(changed)


def build(map_channels: int, width: int = 32) -> nn.Module:
    return PatchDiscriminator(map_channels, width)
