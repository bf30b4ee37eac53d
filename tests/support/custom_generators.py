"""Files of custom generators."""

from pathlib import Path

from pipeline import paths

EXAMPLES = paths.CHECKOUT / "examples" / "generators"

RANDOM = """\
import torch
from torch import nn

class Mine(nn.Module):
    def __init__(self, channels, width):
        super().__init__()
        self.body = nn.Sequential(nn.Conv2d(channels + 3, width, 1), nn.BatchNorm2d(width), nn.Dropout(0.5))
        self.head = self.tied = nn.Conv2d(width, 3, 1)
        self.sometimes = nn.Conv2d(3, 3, 1)
        self.frozen = nn.Conv3d(1, 1, 1).requires_grad_(False)

    def forward(self, maps, state):
        previous = state[0] if state else 0.1 * torch.randn_like(maps[:, :1]).expand(-1, 3, -1, -1)
        x = self.head(self.body(torch.cat([maps, previous], dim=1)))
        frame = (self.sometimes(x) if torch.rand(()) < 0.5 else x).tanh()
        return frame, (frame,)

    def optimizer(self):
        slow = [*self.head.parameters(), *self.sometimes.parameters(), *self.frozen.parameters()]
        return torch.optim.AdamW([{"params": self.body.parameters()}, {"params": slow, "lr": 0.001}], lr=0.01)
    # more methods

def build(map_channels, width=4):
    return Mine(map_channels, width)
"""
"""It has dropout, a batch norm, a random branch, tied and frozen weights, and two parameter groups."""


def write_generator(file: Path, replacements: dict[str, str] | None = None) -> str:
    text = RANDOM
    for old, new in (replacements or {}).items():
        assert old in text
        text = text.replace(old, new)
    file.write_text(text)
    return str(file)
