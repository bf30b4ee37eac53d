"""The position encodings that have no weights."""

import math
from functools import lru_cache

import torch
from jaxtyping import Complex, Float
from torch import Tensor


def grid(height: int, width: int, device: torch.device) -> Float[Tensor, "n 2"]:
    """Returns the column and the row of each token."""
    rows_and_columns = torch.cartesian_prod(torch.arange(height), torch.arange(width))
    return rows_and_columns.flip(1).to(device, torch.float32)


@lru_cache(maxsize=4)
def sine_encoding_2d(side: int, channels: int, device: torch.device) -> Float[Tensor, "n channels"]:
    positions = grid(side, side, device).flip(1) + 1
    angles = _angles(positions * (2 * math.pi / side), channels // 4)
    return torch.stack([angles.sin(), angles.cos()], dim=-1).view(-1, channels)


def sine_encoding_1d(positions: Float[Tensor, " n"]) -> Float[Tensor, "n 256"]:
    angles = _angles(positions, 64).repeat_interleave(2, dim=1)
    return torch.cat([angles.sin(), angles.cos()], dim=1)


def rope(x: Float[Tensor, "*frames n 256"]) -> Float[Tensor, "*frames n 256"]:
    """Applies the rotary position embedding (RoPE) to a square of tokens.

    It rotates each pair of channels in proportion to the column or row.
    """
    # each pair becomes one complex number, which a multiplication rotates
    pairs = torch.view_as_complex(x.view(*x.shape[:-1], 128, 2))
    rotated = pairs * _rotations(math.isqrt(x.shape[-2]), x.device)
    return torch.view_as_real(rotated).flatten(-2)


@lru_cache(maxsize=2)
def _rotations(side: int, device: torch.device) -> Complex[Tensor, "n 128"]:
    angles = _angles(grid(side, side, device), 64).flatten(1)
    return torch.complex(angles.cos(), angles.sin())


def _angles(positions: Float[Tensor, "*tokens"], count: int) -> Float[Tensor, "*tokens count"]:
    """Returns angle[i] = position / 10000 ** (i / count)."""
    exponents = torch.arange(count, device=positions.device) / count
    return positions[..., None] / 10_000**exponents
