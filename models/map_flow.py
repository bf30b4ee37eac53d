"""Optical flow between the maps of two frames. It needs no training, and runs on any device."""

import torch
import torch.nn.functional as F
from jaxtyping import Float
from torch import Tensor

from models.warp import warp

CELL = 8
"""Side of the cells that have one flow vector each, in pixels of each level of the pyramid."""
SMALLEST = 16
"""The pyramid ends before images with a shorter side."""
ITERATIONS = 3
"""At each level of the pyramid."""
MIXTURES = 3
"""Maps are mixed to this number of channels, so that their number hardly matters for the time."""


@torch.no_grad()
def map_flow(maps: Float[Tensor, "b c h w"], before: Float[Tensor, "b c h w"]) -> Float[Tensor, "b 2 h w"]:
    """Returns the optical flow from `maps` to the earlier maps `before`, found by their edges (Lucas and Kanade 1981).

    Always in float32: bfloat16 would lose small motion.
    """
    with torch.autocast(maps.device.type, enabled=False):
        return _lucas_kanade(maps, before)


def _lucas_kanade(maps: Float[Tensor, "b c h w"], before: Float[Tensor, "b c h w"]) -> Float[Tensor, "b 2 h w"]:
    pyramid = [(_mix_channels(maps), _mix_channels(before))]
    while min(pyramid[-1][0].shape[-2:]) >= 2 * SMALLEST:
        now, earlier = pyramid[-1]
        pyramid.append((halve(now), halve(earlier)))
    flow = maps.new_zeros(len(maps), 2, 1, 1, dtype=torch.float32)
    for now, earlier in reversed(pyramid):
        height, width = now.shape[-2:]
        flow = _resize(2 * flow, -(-height // CELL), -(-width // CELL))
        for _ in range(ITERATIONS):
            flow = _smooth(flow - _flow_error(flow, now, earlier))
    return _resize(flow, *maps.shape[-2:])


def _flow_error(
    flow: Float[Tensor, "b 2 _ _"], now: Float[Tensor, "b c h w"], earlier: Float[Tensor, "b c h w"]
) -> Float[Tensor, "b 2 _ _"]:
    """Returns how far the flow of each cell is off, at most one pixel.

    This is the least-squares solution of gradient * error = difference.
    """
    warped = warp(earlier, _resize(flow, *now.shape[-2:]))
    dx = F.pad(warped[..., 2:] - warped[..., :-2], (1, 1)).mul_(0.5)
    dy = F.pad(warped[..., 2:, :] - warped[..., :-2, :], (0, 0, 1, 1)).mul_(0.5)
    difference = warped.sub_(now)
    products = torch.stack(
        [(a * b).sum(dim=1) for a, b in ((dx, dx), (dx, dy), (dy, dy), (dx, difference), (dy, difference))], dim=1
    )
    xx, xy, yy, xd, yd = _smooth(F.avg_pool2d(products, CELL, ceil_mode=True, count_include_pad=False)).unbind(dim=1)
    xx, yy = xx + 1e-3, yy + 1e-3  # cells without edges do not move by themselves
    # Cramer's rule solves [[xx, xy], [xy, yy]] @ shift = [xd, yd] in each cell.
    numerators = torch.stack([yy * xd - xy * yd, xx * yd - xy * xd], dim=1)
    determinant = xx * yy - xy * xy
    return (numerators / determinant[:, None]).clamp(-1, 1)


def _mix_channels(maps: Float[Tensor, "b c h w"]) -> Float[Tensor, "b mixtures h w"]:
    """Mixes the maps to MIXTURES channels, by giving each of their channels its own colour."""
    numbers = torch.arange(1, maps.shape[1] + 1, device=maps.device)
    colours = torch.stack([torch.cos(2.4 * (mixture + 1) * numbers) for mixture in range(MIXTURES)])
    return torch.einsum("kc,bchw->bkhw", colours, maps.float())


def halve(x: Float[Tensor, "b c h w"]) -> Float[Tensor, "b c _ _"]:
    """Averages squares of 2x2 pixels. On a CPU, adding slices is several times faster than pooling."""
    if x.shape[-2] % 2 or x.shape[-1] % 2 or x.dtype != torch.float32 or torch.compiler.is_exporting():
        return F.avg_pool2d(x, 2, ceil_mode=True, count_include_pad=False)
    return (x[..., ::2, ::2] + x[..., ::2, 1::2]).add_(x[..., 1::2, ::2]).add_(x[..., 1::2, 1::2]).div_(4)


def _smooth(x: Float[Tensor, "b c h w"]) -> Float[Tensor, "b c h w"]:
    return F.avg_pool2d(x, 3, stride=1, padding=1, count_include_pad=False)


def _resize(x: Float[Tensor, "b c _ _"], height: int, width: int) -> Float[Tensor, "b c height width"]:
    return F.interpolate(x, (height, width), mode="bilinear", align_corners=False)
