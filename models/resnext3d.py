"""ResNeXt-101 with 3D convolutions (Hara et al. 2018), which recognizes actions. The video FID uses its features.

The layers have the names of the public weights `resnext-101-kinetics.pth`, which were trained on Kinetics-400.
"""

from collections import OrderedDict

import torch.nn.functional as F
from jaxtyping import Float
from torch import Tensor, nn

GROUPS = 32
"""The paper calls it cardinality."""

BLOCKS = {"layer1": 3, "layer2": 4, "layer3": 23, "layer4": 3}


def resnext101() -> nn.Sequential:
    """Builds the network, with random weights.

    Takes RGB videos with 112x112 pixels, `b 3 t h w`: colours of 0..255 minus their mean.
    Returns the scores of 400 classes.

    `fc` is the last layer.
    """
    layers: dict[str, nn.Module] = {
        "conv1": nn.Conv3d(3, 64, 7, stride=(1, 2, 2), padding=3, bias=False),
        "bn1": nn.BatchNorm3d(64),
        "relu": nn.ReLU(inplace=True),
        "maxpool": nn.MaxPool3d(3, stride=2, padding=1),
    }
    channels, width = 64, 128
    for name, number in BLOCKS.items():
        first = Bottleneck(channels, width, stride=1 if name == "layer1" else 2)
        layers[name] = nn.Sequential(first, *(Bottleneck(2 * width, width) for _ in range(number - 1)))
        channels, width = 2 * width, 2 * width
    return nn.Sequential(
        OrderedDict(layers, mean=nn.AdaptiveAvgPool3d(1), flat=nn.Flatten(), fc=nn.Linear(channels, 400))
    )


class Bottleneck(nn.Module):
    """A residual block that returns 2 * `width` channels. Its 3x3x3 convolution has `width` channels in groups."""

    def __init__(self, channels: int, width: int, *, stride: int = 1) -> None:
        super().__init__()
        self.conv1, self.bn1 = nn.Conv3d(channels, width, 1, bias=False), nn.BatchNorm3d(width)
        self.conv2 = nn.Conv3d(width, width, 3, stride, padding=1, groups=GROUPS, bias=False)
        self.bn2 = nn.BatchNorm3d(width)
        self.conv3, self.bn3 = nn.Conv3d(width, 2 * width, 1, bias=False), nn.BatchNorm3d(2 * width)
        self.downsample = nn.Sequential()
        if channels != 2 * width:
            self.downsample.extend([nn.Conv3d(channels, 2 * width, 1, stride, bias=False), nn.BatchNorm3d(2 * width)])

    def forward(self, x: Float[Tensor, "b c t h w"]) -> Float[Tensor, "b c2 t2 h2 w2"]:
        residual = self.bn3(self.conv3(F.relu(self.bn2(self.conv2(F.relu(self.bn1(self.conv1(x))))))))
        return F.relu(residual + self.downsample(x))
