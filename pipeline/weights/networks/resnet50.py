"""ResNet-50 (He et al. 2015), which timm has trained on ImageNet to name what a picture shows."""

from pathlib import Path

import torch
from jaxtyping import Float
from safetensors.torch import load_file
from torch import Tensor, nn
from torch.nn import functional as F

from pipeline.weights import load_once, path_of


class Block(nn.Module):
    """Three convolutions, and a way around them."""

    def __init__(self, channels: int, width: int, stride: int) -> None:
        super().__init__()
        self.conv1, self.bn1 = nn.Conv2d(channels, width, 1, bias=False), nn.BatchNorm2d(width)
        self.conv2, self.bn2 = nn.Conv2d(width, width, 3, stride, padding=1, bias=False), nn.BatchNorm2d(width)
        self.conv3, self.bn3 = nn.Conv2d(width, 4 * width, 1, bias=False), nn.BatchNorm2d(4 * width)
        around = nn.Sequential(nn.Conv2d(channels, 4 * width, 1, stride, bias=False), nn.BatchNorm2d(4 * width))
        self.downsample = around if channels != 4 * width else nn.Identity()

    def forward(self, image: Float[Tensor, "b _ _ _"]) -> Float[Tensor, "b _ _ _"]:
        residual = self.bn1(self.conv1(image)).relu_()
        residual = self.bn2(self.conv2(residual)).relu_()
        return (self.bn3(self.conv3(residual)) + self.downsample(image)).relu_()


class ResNet50(nn.Module):
    """Without the classifier. The names of layers are those in the file.

    Libraries that have this network take seconds to import.
    """

    def __init__(self) -> None:
        super().__init__()
        self.conv1, self.bn1 = nn.Conv2d(3, 64, 7, 2, padding=3, bias=False), nn.BatchNorm2d(64)
        self.layer1, self.layer2 = _layer(64, 64, blocks=3, stride=1), _layer(256, 128, blocks=4, stride=2)
        self.layer3, self.layer4 = _layer(512, 256, blocks=6, stride=2), _layer(1024, 512, blocks=3, stride=2)

    def forward(self, image: Float[Tensor, "b 3 h w"]) -> list[Float[Tensor, "b _ _ _"]]:
        """Returns the features at a half, a quarter, an eighth, a 16th and a 32nd of the size."""
        features = [self.bn1(self.conv1(image)).relu_()]
        image = F.max_pool2d(features[0], 3, 2, padding=1)
        for layer in (self.layer1, self.layer2, self.layer3, self.layer4):
            image = layer(image)
            features.append(image)
        return features


def resnet50(device: str) -> ResNet50:
    """Returns the trained network, frozen and in eval mode."""
    return load_once(_load, path_of("resnet50.a1_in1k"), device, torch.get_default_dtype())


def _load(file: Path, device: str, dtype: torch.dtype) -> ResNet50:
    network = ResNet50().to(dtype)
    weights = load_file(file)
    network.load_state_dict({name: weight for name, weight in weights.items() if not name.startswith("fc.")})
    # like frames, or each call would convert them
    network.to(device, memory_format=torch.channels_last)  # type: ignore[call-overload]
    return network.eval().requires_grad_(False)


def _layer(channels: int, width: int, *, blocks: int, stride: int) -> nn.Sequential:
    return nn.Sequential(Block(channels, width, stride), *(Block(4 * width, width, 1) for _ in range(blocks - 1)))
