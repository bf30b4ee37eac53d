"""Warps images by optical flow: w(x) in equations 4 and 8."""

from typing import Literal

import torch
import torch.nn.functional as F
from jaxtyping import Float
from torch import Tensor

Sampling = Literal["bilinear", "bicubic"]
"""Bilinear sampling blurs an image a little each time that it is warped."""


def warp(
    image: Float[Tensor, "b c h w"], optical_flow: Float[Tensor, "b 2 h w"], sampling: Sampling = "bilinear"
) -> Float[Tensor, "b c h w"]:
    """Samples `image` at (x + dx, y + dy). Warping frame t-k by the flow from t to t-k gives frame t.

    Positions outside the image get the colour of its border. Always in float32: bfloat16 would round the positions.
    """
    height, width = image.shape[-2:]
    with torch.autocast(image.device.type, enabled=False):
        # grid_sample expects positions from -1, the centre of the first pixel, to 1, the centre of the last one.
        dx, dy = optical_flow.float().unbind(1)
        x = torch.linspace(-1, 1, width, device=dx.device) + dx / (max(width - 1, 1) / 2)
        y = torch.linspace(-1, 1, height, device=dy.device)[:, None] + dy / (max(height - 1, 1) / 2)
        grid = torch.stack([x, y], dim=1).movedim(1, -1)  # interleaving x and y would take longer
        if grid.requires_grad or image.requires_grad:
            grid = grid.nan_to_num()  # on a CPU, the backward pass of grid_sample crashes the process at NaN
        return F.grid_sample(image.float(), grid, mode=sampling, padding_mode="border", align_corners=True)
