"""MobileNetV2 (Sandler et al. 2018) and EfficientNet-Lite0, built from timm's weights without importing timm.

Importing it takes seconds in each worker. Both networks are stacks of inverted residual blocks with the same strides.
Their other sizes follow from the shapes of the weights.
"""

from collections.abc import Mapping, Sequence

import torch
from jaxtyping import Float
from torch import Tensor, nn
from torch.nn import functional as F
from torch.nn.utils.fusion import fuse_conv_bn_weights

STRIDES = (1, 2, 2, 2, 1, 2, 1)
"""Of the first block of each stage."""
NORM_EPSILON = 1e-5

Weights = Mapping[str, Tensor]


class InvertedResidual(nn.Module):
    """Expands the channels, convolves each on its own, and projects them. The first stage does not expand them."""

    def __init__(self, weights: Weights, name: str, stride: int) -> None:
        super().__init__()
        expands = f"{name}.conv_pwl.weight" in weights
        convolutions = ("conv_pw", "conv_dw", "conv_pwl") if expands else ("conv_dw", "conv_pw")
        layers: list[nn.Module] = []
        for number, convolution in enumerate(convolutions, start=1):
            own_stride = stride if convolution == "conv_dw" else 1
            layers.append(_convolution(weights, f"{name}.{convolution}", f"{name}.bn{number}", own_stride))
            layers.append(nn.ReLU6(inplace=True))
        self.layers = nn.Sequential(*layers[:-1])  # the projection has no activation

    def forward(self, x: Float[Tensor, "b _ _ _"]) -> Float[Tensor, "b _ _ _"]:
        output: Tensor = self.layers(x)
        has_shortcut = output.shape == x.shape
        return x + output if has_shortcut else output


class FeaturePyramid(nn.Module):
    """Returns the last features of some levels. Level 0 has half the size of the image, and level 4 a 32nd."""

    def __init__(self, weights: Weights, levels: Sequence[int]) -> None:
        super().__init__()
        by_level = [nn.Sequential(_stem(weights))]
        for stage, stride in enumerate(STRIDES):
            if stride == 2:
                by_level.append(nn.Sequential())
            by_level[-1].extend(_stage(weights, stage))
        self.levels = list(levels)
        self.blocks = nn.ModuleList(by_level[: max(levels) + 1])

    def forward(self, image: Float[Tensor, "b 3 h w"]) -> list[Float[Tensor, "b _ _ _"]]:
        features = []
        for blocks in self.blocks:
            image = blocks(image)
            features.append(image)
        return [centred(features[level], stride=2 ** (level + 1)) for level in self.levels]


def centred(features: Float[Tensor, "b c h w"], stride: int) -> Float[Tensor, "b c h w"]:
    """Moves each feature to the centre of its cell of `stride` x `stride` pixels, where interpolation expects it.

    Strided convolutions with symmetric padding centre it on the top left pixel of the cell.
    """
    shift = (stride - 1) / 2 / stride  # in cells
    padded = F.pad(features, (0, 1, 0, 1), mode="replicate")
    rows = torch.lerp(padded[..., :-1, :], padded[..., 1:, :], shift)
    return torch.lerp(rows[..., :-1], rows[..., 1:], shift)


def blocks(weights: Weights) -> nn.Sequential:
    """Returns the stem and all blocks, with the indices that they have in torchvision's `features`."""
    return nn.Sequential(_stem(weights), *(block for stage in range(len(STRIDES)) for block in _stage(weights, stage)))


def _stem(weights: Weights) -> nn.Sequential:
    return nn.Sequential(_convolution(weights, "conv_stem", "bn1", stride=2), nn.ReLU6(inplace=True))


def _stage(weights: Weights, stage: int) -> list[InvertedResidual]:
    count = sum(name.startswith(f"blocks.{stage}.") and name.endswith("conv_dw.weight") for name in weights)
    return [InvertedResidual(weights, f"blocks.{stage}.{n}", STRIDES[stage] if n == 0 else 1) for n in range(count)]


def _convolution(weights: Weights, name: str, norm: str, stride: int) -> nn.Conv2d:
    """Returns a convolution with the batch norm after it folded into its weights."""
    kernel = weights[f"{name}.weight"]
    mean, variance, scale, shift = (
        weights[f"{norm}.{part}"] for part in ("running_mean", "running_var", "weight", "bias")
    )
    outputs, inputs_per_group, size, _ = kernel.shape
    groups = outputs if name.endswith("conv_dw") else 1
    layer = nn.Conv2d(inputs_per_group * groups, outputs, size, stride, size // 2, groups=groups, device="meta")
    layer.weight, layer.bias = fuse_conv_bn_weights(kernel, None, mean, variance, NORM_EPSILON, scale, shift)
    # Frames have this layout, so no call has to convert the weights.
    return layer.to(torch.get_default_dtype(), memory_format=torch.channels_last)  # type: ignore[call-overload]
