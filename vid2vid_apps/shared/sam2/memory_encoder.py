"""The memory encoder: fuses the features of a frame with the object's mask."""

import torch
from jaxtyping import Float
from torch import Tensor, nn

from vid2vid_apps.shared.sam2.layers import Conv2d, Int8Linear, sequential


class MemoryEncoder(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        downsampling = nn.Sequential(*(_downsampling(channels) for channels in (1, 4, 16, 64)))
        self.mask_downsampler = sequential(layers=downsampling, final_conv=nn.Linear(256, 256))
        self.feature_projection = nn.Linear(256, 256)
        self.memory_fuser = sequential(layers=nn.Sequential(ConvNextBlock(), ConvNextBlock()))
        self.projection = nn.Linear(256, 64)

    def forward(self, features: Float[Tensor, "y x 256"], mask: Float[Tensor, "h w"]) -> Float[Tensor, "y x 64"]:
        x = mask[..., None] * 20 - 10  # the range that SAM was trained with
        x = self.mask_downsampler(x) + self.feature_projection(features)
        x = self.memory_fuser(x)
        return self.projection(x)


class ConvNextBlock(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.depthwise_conv = Conv2d(256, 256, 7, padding=3, groups=256)
        self.layer_norm = nn.LayerNorm(256, eps=1e-6)
        self.pointwise_conv1 = Int8Linear(256, 1024)
        self.pointwise_conv2 = Int8Linear(1024, 256)
        self.scale = nn.Parameter(torch.empty(256))

    def forward(self, x: Float[Tensor, "h w 256"]) -> Float[Tensor, "h w 256"]:
        hidden = self.depthwise_conv(x)
        hidden = self.layer_norm(hidden)
        hidden = self.pointwise_conv1(hidden, gelu=True)
        return x + self.scale * self.pointwise_conv2(hidden)


def _downsampling(channels: int) -> nn.Sequential:
    conv = Conv2d(channels, 4 * channels, 3, stride=2, padding=1)
    return sequential(conv=conv, layer_norm=nn.LayerNorm(4 * channels, eps=1e-6), gelu=nn.GELU())
