"""Makes a frame from its maps, the previous frame and noise."""

import torch
from blocks import block
from torch import nn


class Recurrent(nn.Module):
    def __init__(self, map_channels, width):
        super().__init__()
        self.body = block(map_channels + 4, width)
        self.head = nn.Conv2d(width, 3, 3, padding=1)

    def forward(self, maps, state):
        previous = state[0] if state else maps.new_zeros(len(maps), 3, *maps.shape[-2:])
        noise = torch.rand(len(maps), 1, *maps.shape[-2:], device=maps.device)
        frame = self.head(self.body(torch.cat([maps, previous, noise], dim=1))).tanh()
        return frame, (frame,)

    def loss(self, maps, real):
        frames, state = [], None
        for now in maps.unbind(1):
            frame, state = self(now, state)
            frames.append(frame)
        difference = torch.stack(frames, dim=1) - real
        return {"squared": difference.square().mean(), "flicker": difference.diff(dim=1).square().mean()}

    def optimizer(self):
        groups = [{"params": self.body.parameters()}, {"params": self.head.parameters(), "lr": 0.005}]
        return torch.optim.AdamW(groups, lr=0.01)


def build(map_channels, width=16):
    return Recurrent(map_channels, width)
