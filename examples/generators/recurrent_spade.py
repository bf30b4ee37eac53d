"""A recurrent generator with spatially-adaptive normalization (SPADE; Park et al., 2019, arXiv:1903.07291).

An encoder reads the maps and the previous frame. In the decoder, the maps set the scale and the shift of every
normalized activation. The pipeline's losses and discriminators train it.
"""

import torch
import torch.nn.functional as F
from torch import Tensor, nn


class Spade(nn.Module):
    """Computes normalize(x) * (1 + gamma(maps)) + beta(maps)."""

    def __init__(self, channels: int, map_channels: int, hidden: int) -> None:
        super().__init__()
        self.embed = nn.Conv2d(map_channels, hidden, 3, padding=1)
        self.modulate = nn.Conv2d(hidden, 2 * channels, 3, padding=1)

    def forward(self, x: Tensor, maps: Tensor) -> Tensor:
        gamma, beta = self.modulate(F.relu(self.embed(maps))).chunk(2, dim=1)
        return F.group_norm(x, num_groups=1) * (1 + gamma) + beta


class SpadeBlock(nn.Module):
    """A residual block: SPADE, activation and convolution."""

    def __init__(self, channels: int, out_channels: int, map_channels: int, hidden: int) -> None:
        super().__init__()
        self.spade = Spade(channels, map_channels, hidden)
        self.convolution = nn.Conv2d(channels, out_channels, 3, padding=1)
        self.shortcut = nn.Conv2d(channels, out_channels, 1)

    def forward(self, x: Tensor, maps: Tensor) -> Tensor:
        maps = F.interpolate(maps, x.shape[-2:], mode="area")
        return self.shortcut(x) + self.convolution(F.leaky_relu(self.spade(x, maps), 0.2))


class RecurrentSpade(nn.Module):
    def __init__(self, map_channels: int, width: int, levels: int) -> None:
        super().__init__()
        widths = [width * 2 ** min(level, 3) for level in range(levels + 1)]
        self.stem = nn.Conv2d(map_channels + 3, width, 3, padding=1)
        self.down = nn.ModuleList(nn.Conv2d(widths[n], widths[n + 1], 3, stride=2, padding=1) for n in range(levels))
        self.up = nn.ModuleList(SpadeBlock(widths[n + 1], widths[n], map_channels, width) for n in range(levels))
        self.head = SpadeBlock(width, 3, map_channels, width)

    def forward(self, maps: Tensor, state: tuple[Tensor] | None) -> tuple[Tensor, tuple[Tensor]]:
        """Returns the next frame, which is also the next state."""
        previous = state[0] if state else maps.new_zeros(len(maps), 3, *maps.shape[-2:])
        x = self.stem(torch.cat([maps, previous], dim=1))
        skips = []
        for down in self.down:
            skips.append(x)
            x = down(F.leaky_relu(F.group_norm(x, num_groups=1), 0.2))
        for up in reversed(self.up):
            skip = skips.pop()
            x = skip + F.interpolate(up(x, maps), skip.shape[-2:], mode="bilinear")
        frame = self.head(x, maps).tanh()
        return frame, (frame,)


def build(map_channels: int, width: int = 16, levels: int = 5) -> nn.Module:
    return RecurrentSpade(map_channels, width, levels)
