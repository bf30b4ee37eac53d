"""A blending mask that needs no training, for generators that must invent their textures.

A soft mask mixes a little of each new frame into the warped one. But a generator draws its textures at the same
place in every frame, so the mixture sticks to the screen. This mask keeps a warped texture until it has lost its
detail, and then replaces it at once.
"""

import torch
import torch.nn.functional as F
from jaxtyping import Float
from torch import Tensor

from models.map_flow import box_filter
from models.warp import warp

MIN_MASK = 0.03
"""Colours follow the new frames within about 30 frames."""
RENEWAL = 0.8
"""The share of a blurred texture that is replaced in one frame."""
DETAIL_RATIO = 2.7
"""A texture is replaced when the new frame has this many times as much high-frequency energy."""
STEEPNESS = 6.0
"""The slope of the sigmoid around DETAIL_RATIO. A steep one rarely averages two textures."""
WINDOW = 9
"""The side of the box filter that averages the detail, in pixels."""
FLAT = 1e-5
"""Added to the energy, so that noise in flat areas does not count as detail."""


@torch.no_grad()
def computed_mask(
    raw: Float[Tensor, "b 3 h w"],
    warped: Float[Tensor, "b 3 h w"],
    *,
    maps: Float[Tensor, "b c h w"],
    previous_maps: Float[Tensor, "b c h w"],
    optical_flow: Float[Tensor, "b 2 h w"],
) -> Float[Tensor, "b 1 h w"]:
    """Returns the share of `raw`. It is high where `warped` is blurred, shows another class, or enters the frame."""
    blurred = torch.sigmoid(STEEPNESS * torch.log(_detail(raw) / _detail(warped) / DETAIL_RATIO))
    occluded = box_filter((warp(previous_maps, optical_flow) - maps).abs().sum(dim=1, keepdim=True), 3)
    border = F.pad(torch.zeros_like(blurred[..., 1:-1, 1:-1]), (1, 1, 1, 1), value=1.0)
    return (MIN_MASK + RENEWAL * blurred + occluded + warp(border, optical_flow)).clamp(max=1)


def _detail(image: Float[Tensor, "b 3 h w"]) -> Float[Tensor, "b 1 h w"]:
    """Returns the local energy of the high frequencies."""
    grey = image.mean(dim=1, keepdim=True)
    energy = (grey - box_filter(box_filter(grey, 3), 3)).square()
    return box_filter(box_filter(energy, WINDOW), WINDOW) + FLAT
