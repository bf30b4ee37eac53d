"""Files of custom generators."""

from pathlib import Path

import torch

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

SCHEDULED = """\
import torch
from torch.compiler import is_compiling

class Mine(torch.nn.Conv2d):
    def forward(self, maps, state):
        return super().forward(maps).tanh(), None

    def loss(self, maps, real):
        return {"l2": (self(maps[:, 0], None)[0] - real[:, 0]).square().mean()}

    def optimizer(self):
        optimizer = torch.optim.SGD(self.parameters(), lr=0.5, momentum=0.5)
        return optimizer, torch.optim.lr_scheduler.LambdaLR(optimizer, lambda step: min(1, step / 4))

def build(map_channels):
    return Mine(map_channels, 3, 1)
"""
"""It has an objective and a warm-up, and draws no random numbers."""

WITH_REFERENCE = """\
import torch

class Mine(torch.nn.Conv2d):
    def forward(self, maps, state, reference):
        image, reference_maps = reference
        return (image + 0.01 * super().forward(reference_maps).tanh()).clamp(-1, 1), None

def build(map_channels):
    return Mine(map_channels - 5, 3, 1)
"""
"""It returns the unwarped reference, within 2 levels."""

UNEVEN = """\
import os

import numpy as np
import torch

RANK = int(os.environ["RANK"])

class Mine(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.lazy, self.unused = torch.nn.LazyConv2d(3, 1), torch.nn.Parameter(torch.ones(1))
        self.gain = torch.nn.Parameter(torch.tensor(np.random.default_rng().random()))

    def forward(self, maps, state):
        return (self.gain * self.lazy(maps)).tanh(), None

    def loss(self, maps, real):
        total = sum(parameter.detach().sum() for parameter in self.parameters())
        own = {"first": total} if RANK == 0 else {"second": total, "extra": torch.tensor(7.0)}
        return own | {"l1": (self(maps[:, 0], None)[0] - real[:, 0]).abs().mean()}

    def optimizer(self):
        return torch.optim.AdamW(self.parameters(), lr=0.1, weight_decay=0.5)

def build(map_channels):
    return Mine()
"""
"""Each process returns other terms, among them the sum of its weights, which start from no seed."""


def write_generator(file: Path, replacements: dict[str, str] | None = None) -> str:
    text = RANDOM
    for old, new in (replacements or {}).items():
        assert old in text
        text = text.replace(old, new)
    file.write_text(text)
    return str(file)


AROUND_CLONE = """\
import sys
from pathlib import Path

import torch

sys.path.insert(0, str(Path(__file__).parent / "repo"))
from models.networks import Net

class Mine(Net):
    def forward(self, maps, state):
        import late
        return super().forward(maps + 0.1 * torch.randn_like(maps)), None

    def loss(self, maps, real):
        return {"l1": (self(maps[:, 0], None)[0] - real[:, 0]).abs().mean()}

def build(map_channels, start_weights="start/net.pt"):
    mine = Mine(map_channels)
    mine.load_state_dict(torch.load(start_weights))
    return mine
"""
NETWORKS = """\
from torch import nn
from util.config import GAIN

class Net(nn.Conv2d):
    gain = GAIN

    def __init__(self, channels):
        super().__init__(channels, 3, 1)

    def forward(self, x):
        assert x.shape[-1] % 32 == x.shape[-2] % 32 == 0
        return (self.gain * super().forward(x)).tanh()
"""
CLONED = ["late.py", "repo/models/networks.py", "repo/util/__init__.py", "repo/util/config.py"]


def write_cloned(folder: Path, gain: float) -> None:
    """Writes mine.py around a repository with its own `models`. It starts from weights for maps of one channel."""
    for name, text in zip(["mine.py", *CLONED], [AROUND_CLONE, "", NETWORKS, "", f"GAIN = {gain}\n"], strict=True):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    Path("start").mkdir(exist_ok=True)
    torch.save(torch.nn.Conv2d(1, 3, 1).state_dict(), "start/net.pt")
