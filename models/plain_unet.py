"""A small U-Net without normalization, for the refiner, edits and portraits.

The statistics of a normalization would differ between a crop and a whole frame.
"""

from itertools import pairwise

import torch
import torch.nn.functional as F
from jaxtyping import Float
from torch import Tensor, nn

SLOPE = 0.2
"""Of the leaky ReLUs."""


class UNet(nn.Module):
    """Untrained, it returns zeros. Height and width must be multiples of `2**downsamplings`."""

    def __init__(self, inputs: int, outputs: int, *, width: int, downsamplings: int, blocks: int) -> None:
        """Each downsampling adds `width` channels. `blocks`: layers at the smallest size."""
        super().__init__()
        widths = [width * (level + 1) for level in range(downsamplings + 1)]
        self.stem = _layer(inputs, width)
        self.encoder = nn.ModuleList(_layer(finer, coarser, stride=2) for finer, coarser in pairwise(widths))
        self.middle = nn.Sequential(*(_layer(widths[-1], widths[-1]) for _ in range(blocks)))
        self.narrow = nn.ModuleList(nn.Conv2d(coarser, finer, 1) for finer, coarser in pairwise(widths))
        self.decoder = nn.ModuleList(_layer(finer, finer) for finer in widths[:-1])
        self.head = nn.Conv2d(width, outputs, 3, padding=1)
        for name, parameter in self.named_parameters():
            if name.startswith("head") or name.endswith("bias"):
                nn.init.zeros_(parameter)
            else:
                nn.init.kaiming_normal_(parameter, SLOPE)

    def forward(self, x: Float[Tensor, "b inputs h w"]) -> Float[Tensor, "b outputs h w"]:
        return self.after_stem(self.stem(x.contiguous(memory_format=torch.channels_last)))

    def after_stem(self, x: Float[Tensor, "b width h w"]) -> Float[Tensor, "b outputs h w"]:
        levels = [x]
        for layer in self.encoder:
            levels.append(layer(levels[-1]))
        x = levels[-1] + self.middle(levels[-1])
        for level in reversed(range(len(self.decoder))):
            enlarged = F.interpolate(self.narrow[level](x), scale_factor=2.0, mode="bilinear")
            x = self.decoder[level](enlarged.add_(levels[level]))
        output: Tensor = self.head(x)
        return output


def _layer(inputs: int, outputs: int, stride: int = 1) -> nn.Module:
    return nn.Sequential(nn.Conv2d(inputs, outputs, 3, stride, padding=1), nn.LeakyReLU(SLOPE, inplace=True))
