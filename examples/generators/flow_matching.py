"""Conditional flow matching (Lipman et al., 2023, arXiv:2210.02747), given the maps and the previous frame.

The path x_t = (1 - t) * noise + t * frame leads from noise to a frame. A U-Net predicts the frame, which gives the
velocity (frame - x_t) / (1 - t). Sampling follows that velocity in a few Euler steps.
"""

import torch
import torch.nn.functional as F
from torch import Tensor, nn

FREQUENCIES = 8
"""Of the sines and cosines that encode t."""


class Block(nn.Module):
    """A residual block, in which t sets the scale and the shift of the normalization."""

    def __init__(self, channels: int) -> None:
        super().__init__()
        self.modulate = nn.Linear(2 * FREQUENCIES, 2 * channels)
        self.convolution = nn.Conv2d(channels, channels, 3, padding=1)

    def forward(self, x: Tensor, time: Tensor) -> Tensor:
        scale, shift = self.modulate(time)[..., None, None].chunk(2, dim=1)
        return x + self.convolution(F.silu(F.group_norm(x, num_groups=4) * (1 + scale) + shift))


class UNet(nn.Module):
    def __init__(self, in_channels: int, width: int, levels: int) -> None:
        super().__init__()
        widths = [width * 2 ** min(level, 2) for level in range(levels + 1)]
        self.stem = nn.Conv2d(in_channels, width, 3, padding=1)
        self.down = nn.ModuleList(nn.Conv2d(widths[n], widths[n + 1], 3, stride=2, padding=1) for n in range(levels))
        self.up = nn.ModuleList(nn.Conv2d(widths[n + 1], widths[n], 3, padding=1) for n in range(levels))
        self.encoder = nn.ModuleList(Block(channels) for channels in widths[1:])
        self.decoder = nn.ModuleList(Block(channels) for channels in widths[:-1])
        self.head = nn.Conv2d(width, 3, 3, padding=1)

    def forward(self, x: Tensor, t: Tensor) -> Tensor:
        angles = t[:, None] * torch.arange(1, FREQUENCIES + 1, device=t.device)
        time = torch.cat([angles.sin(), angles.cos()], dim=1)
        x, skips = self.stem(x), []
        for down, block in zip(self.down, self.encoder, strict=True):
            skips.append(x)
            x = block(down(x), time)
        for up, block in zip(reversed(self.up), reversed(self.decoder), strict=True):
            skip = skips.pop()
            x = block(skip + F.interpolate(up(x), skip.shape[-2:], mode="bilinear"), time)
        return self.head(F.silu(x))


class FlowMatching(nn.Module):
    def __init__(self, map_channels: int, width: int, levels: int, steps: int, context_noise: float) -> None:
        super().__init__()
        self.unet = UNet(3 + 3 + map_channels, width, levels)
        self.steps, self.context_noise = steps, context_noise

    def predict(self, noisy: Tensor, t: Tensor, maps: Tensor, previous: Tensor | None) -> Tensor:
        """Predicts the frame. Noise on the previous one keeps the network from copying its own errors."""
        if previous is None:
            context = torch.zeros_like(noisy)
        else:
            context = previous + self.context_noise * torch.randn_like(previous)
        return self.unet(torch.cat([noisy, context, maps], dim=1), t)

    def loss(self, maps: Tensor, real: Tensor) -> dict[str, Tensor]:
        """Returns the squared error of the frame, which is that of the velocity times (1 - t)^2."""
        errors = []
        for n, frame in enumerate(real.unbind(dim=1)):
            t = torch.rand(len(frame), device=frame.device)
            noisy = torch.lerp(torch.randn_like(frame), frame, t[:, None, None, None])
            errors.append(F.mse_loss(self.predict(noisy, t, maps[:, n], real[:, n - 1] if n else None), frame))
        return {"flow_matching": torch.stack(errors).mean()}

    def forward(self, maps: Tensor, state: tuple[Tensor] | None) -> tuple[Tensor, tuple[Tensor]]:
        """Samples the next frame, which is also the next state."""
        x = torch.randn(len(maps), 3, *maps.shape[-2:], device=maps.device)
        for step in range(self.steps):
            t = step / self.steps
            frame = self.predict(x, x.new_full((len(x),), t), maps, state[0] if state else None)
            x = x + (frame - x) / (1 - t) / self.steps
        frame = x.clamp(-1, 1)
        return frame, (frame,)

    def optimizer(self) -> torch.optim.Optimizer:
        return torch.optim.AdamW(self.parameters(), lr=0.001, betas=(0.9, 0.99))


def build(map_channels: int, width: int = 16, levels: int = 5, steps: int = 8, context_noise: float = 0.5) -> nn.Module:
    return FlowMatching(map_channels, width, levels, steps, context_noise)
