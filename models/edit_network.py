"""The network of edits: it predicts how each pixel of a frame changes. It has the interface of VideoGenerator, and sees single frames."""

from itertools import pairwise
from typing import Any

import torch
import torch.nn.functional as F
from jaxtyping import Float
from torch import Tensor, nn

from models.video_generator import Generated, State

SLOPE = 0.2
"""Of the leaky ReLUs."""
GAIN = 0.3
"""The output is multiplied by it, so that the first steps change the picture only a little."""


class EditNetwork(nn.Module):
    """A U-Net on squares of 2x2 pixels. It has no normalization, whose statistics would differ between a crop and a whole frame."""

    sees_real_flow = False
    past_frames = 0
    foreground = False
    each_alone = True

    def __init__(self, *, width: int, downsamplings: int, blocks: int, **_unused: Any) -> None:
        """Takes the arguments of VideoGenerator. Each downsampling adds `width` channels. `blocks`: layers at the smallest size."""
        super().__init__()
        self.multiple = 2 ** (downsamplings + 1)
        widths = [width * (level + 1) for level in range(downsamplings + 1)]
        self.stem = _layer(12, width)
        self.encoder = nn.ModuleList(_layer(finer, coarser, stride=2) for finer, coarser in pairwise(widths))
        self.middle = nn.Sequential(*(_layer(widths[-1], widths[-1]) for _ in range(blocks)))
        self.narrow = nn.ModuleList(nn.Conv2d(coarser, finer, 1) for finer, coarser in pairwise(widths))
        self.decoder = nn.ModuleList(_layer(finer, finer) for finer in widths[:-1])
        self.head = nn.Conv2d(width, 12, 3, padding=1)
        for name, parameter in self.named_parameters():
            if name.startswith("head") or name.endswith("bias"):
                nn.init.zeros_(parameter)  # the untrained network changes nothing
            else:
                nn.init.kaiming_normal_(parameter, SLOPE)

    def change(self, image: Float[Tensor, "b 3 h w"]) -> Float[Tensor, "b 3 h w"]:
        """Returns what to add to an image with colours in [-1, 1]."""
        height, width = image.shape[-2:]
        padded = F.pad(image, (0, -width % self.multiple, 0, -height % self.multiple), mode="replicate")
        levels = [self.stem(F.pixel_unshuffle(padded, 2).contiguous(memory_format=torch.channels_last))]
        for layer in self.encoder:
            levels.append(layer(levels[-1]))
        x = levels[-1] + self.middle(levels[-1])
        for level in reversed(range(len(self.decoder))):
            x = self.decoder[level](levels[level] + F.interpolate(self.narrow[level](x), scale_factor=2.0, mode="bilinear"))
        return GAIN * F.pixel_shuffle(self.head(x), 2)[..., :height, :width].float()

    def forward(self, maps: Float[Tensor, "b t 3 h w"], *_past: Any, **_unused: Any) -> Generated:
        """`maps` are frames with colours in [0, 1]."""
        image = 2 * maps.flatten(0, 1) - 1
        frames = (image + self.change(image)).reshape(maps.shape)
        return Generated(frames, frames, torch.zeros_like(frames[:, :, :2]), torch.ones_like(frames[:, :, :1]), State(None))


def _layer(inputs: int, outputs: int, stride: int = 1) -> nn.Module:
    return nn.Sequential(nn.Conv2d(inputs, outputs, 3, stride, padding=1), nn.LeakyReLU(SLOPE, inplace=True))
