"""The multi-scale PatchGAN discriminator of pix2pixHD, and its inputs: D_I in equation 6, and D_V in equation 7."""

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Any

import torch
from einops import rearrange
from jaxtyping import Float
from torch import Tensor, nn

from models.blocks import Norm, checkpointed, initialize, norm_layer
from models.maps import pyramid

MAX_FIRST_WIDTH = 64
"""Maximum number of channels after the first layer."""
MAX_WIDTH = 512
"""Maximum number of channels after any layer."""

DiscriminatorFeatures = list[list[Float[Tensor, "b _ _ _"]]]
"""The output of each layer at each scale, finest scale first. The last layer gives the scores of the patches."""


class PatchDiscriminator(nn.Module):
    """Has `layers` convolutions of stride 2, then two of stride 1. The last one gives a score for each patch.

    The first one has `width` output channels. The number doubles with each convolution, up to MAX_WIDTH.
    """

    def __init__(self, channels: int, *, width: int, layers: int, norm: Norm) -> None:
        super().__init__()
        widths = [min(width * 2**layer, MAX_WIDTH) for layer in range(layers + 1)]
        strides = [2] * (layers - 1) + [1]
        self.layers = nn.ModuleList(
            [nn.Sequential(_convolution4(channels, width, stride=2), nn.LeakyReLU(0.2, inplace=True))]
        )
        for (inner, outer), stride in zip(pairwise(widths), strides, strict=True):
            convolution = _convolution4(inner, outer, stride=stride)
            normalize = nn.BatchNorm2d(outer, track_running_stats=False) if norm == "paper" else norm_layer(norm, outer)
            self.layers.append(nn.Sequential(convolution, normalize, nn.LeakyReLU(0.2, inplace=True)))
        self.layers.append(nn.Sequential(_convolution4(widths[-1], 1, stride=1)))

    def forward(self, x: Float[Tensor, "b c h w"]) -> list[Float[Tensor, "b _ _ _"]]:
        features = []
        for layer in self.layers:
            x = layer(x)
            features.append(x)
        return features


class MultiScaleDiscriminator(nn.Module):
    """One PatchGAN for each scale.

    The finest starts with `width` channels, each coarser one with twice as many, up to 64.
    """

    def __init__(
        self,
        *,
        channels: int,
        scales: int,
        width: int = 64,
        layers: int = 3,
        norm: Norm = "instance",
        checkpointing: bool = False,
    ) -> None:
        super().__init__()
        self.checkpointing = checkpointing
        widths = [min(width * 2**scale, MAX_FIRST_WIDTH) for scale in range(scales)]
        self.scales = nn.ModuleList([PatchDiscriminator(channels, width=w, layers=layers, norm=norm) for w in widths])
        initialize(self)

    def compile(self, *arguments: Any, **keywords: Any) -> None:
        """Compiles the scales separately, because some training phases leave out the finest."""
        for scale in self.scales:
            scale.compile(*arguments, **keywords)

    def forward(
        self, x: Float[Tensor, "b c h w"], *, without_finest: int = 0, sequences: int = 1, groups: int = 1
    ) -> DiscriminatorFeatures:
        """Returns the output of each layer at each scale.

        `without_finest`: number of finest scales to skip, because `x` was already halved that many times.

        Each of the batch's `sequences` is split into `groups`, which have their own statistics in the batch norms.
        """
        if sequences * groups > 1:
            split = (group for sequence in x.chunk(sequences) for group in sequence.chunk(groups))
            outputs = [self.forward(images, without_finest=without_finest) for images in split]
            return [[torch.cat(layer) for layer in zip(*scale, strict=True)] for scale in zip(*outputs, strict=True)]
        networks = self.scales[without_finest:]
        x = x.contiguous(memory_format=torch.channels_last)  # otherwise, each scale converts it again in each pass
        levels = zip(networks, pyramid(x, len(networks)), strict=True)
        return [checkpointed(network, level) if self.checkpointing else network(level) for network, level in levels]


def _convolution4(inputs: int, outputs: int, *, stride: int) -> nn.Conv2d:
    return nn.Conv2d(inputs, outputs, 4, stride=stride, padding=2)


FLOW_UNIT = 20.0
"""Optical flow is divided by this number of pixels, as in the reference."""


@dataclass(frozen=True)
class ImagePoint:
    """A pixel of one image in a batch."""

    image: int
    """Index in the batch."""
    x: int
    y: int


def square_crops(
    images: Float[Tensor, "b c h w"], centers: Sequence[ImagePoint], side: int
) -> Float[Tensor, "n c side side"]:
    """Crops a square around each center. At the border of the image, the square is moved inside."""
    height, width = images.shape[-2:]
    separate = images.unbind()  # the gradient of images[i] would have the size of the whole batch
    crops = []
    for center in centers:
        top = min(max(center.y - side // 2, 0), height - side)
        left = min(max(center.x - side // 2, 0), width - side)
        crops.append(separate[center.image][:, top : top + side, left : left + side])
    return torch.stack(crops)


def temporal_groups(num_frames: int, stride: int) -> list[tuple[int, ...]]:
    """Returns groups of three frames that are `stride` apart, for example (0, 2, 4) for stride 2.

    As in the reference, one group ends at the last frame, the next one 3 frames earlier, and so on.
    """
    return [(last - 2 * stride, last - stride, last) for last in range(num_frames - 1, 2 * stride - 1, -3)]


def video_input(
    frames: Float[Tensor, "b t 3 h w"],
    groups: Sequence[Sequence[int]],
    optical_flow: Float[Tensor, "b groups two 2 h w"],
) -> Float[Tensor, "b_and_groups channels h w"]:
    """Makes one batch of all groups of three frames. Their frames and optical flow are joined as channels.

    `groups` has the indices of the frames.
    `optical_flow` leads from the second and the third frame of a group to the one before.
    """
    separate = frames.unbind(dim=1)  # the gradient of frames[:, t] would have the size of all frames
    grouped = torch.stack([torch.stack([separate[t] for t in group], dim=1) for group in groups], dim=1)
    return torch.cat(
        [rearrange(x, "b g k c h w -> (b g) (k c) h w") for x in (grouped, optical_flow / FLOW_UNIT)], dim=1
    )
