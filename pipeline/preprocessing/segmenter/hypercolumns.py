"""The networks `fine` and `fine_dinov2`, which label each pixel by its hypercolumn (Hariharan et al. 2015).

A hypercolumn has the colours around a pixel, and the features of several layers of frozen networks at that place.
EfficientNet finds thin things, such as poles. DINOv2 knows better what a thing is.
"""

from collections.abc import Sequence

import torch
from jaxtyping import Float
from torch import Tensor, nn
from torch.nn import functional as F

from pipeline.preprocessing.segmenter import patches
from pipeline.weights.networks import imagenet

WINDOW = 5
"""The side of the square of colours, in pixels."""
EFFICIENTNET_CHANNELS = (16, 24, 40, 112)
"""Of its features at a half, a quarter, an eighth and a 16th of the size. DINOv2 replaces the last."""
HIDDEN = 96
"""The width of the classifier."""

Levels = list[Float[Tensor, "b _ _ _"]]
"""Features of one image, in several sizes. The first has that of the image."""


class Hypercolumns(nn.Module):
    def __init__(self, enlarge: float, *, with_dinov2: bool, efficientnet: str) -> None:
        """Loads the backbones. EfficientNet has the weights `efficientnet`, and sees images upscaled by `enlarge`."""
        super().__init__()
        used = EFFICIENTNET_CHANNELS[:-1] if with_dinov2 else EFFICIENTNET_CHANNELS
        self.enlarge = enlarge
        self.efficientnet = imagenet.efficientnet_lite0(range(len(used)), efficientnet)
        self.dinov2 = patches.PatchFeatures() if with_dinov2 else None
        self.channels = [3 * WINDOW**2, *used]
        if with_dinov2:
            self.channels.append(patches.FEATURES)

    def forward(self, image: Float[Tensor, "b 3 h w"]) -> Levels:
        """Returns the features of each level, for an image that is normalised as for ImageNet."""
        padded = F.pad(image, [WINDOW // 2] * 4, mode="replicate")
        colours = F.unfold(padded, WINDOW).view(len(image), -1, *image.shape[-2:])
        levels = [colours, *self.efficientnet(F.interpolate(image, scale_factor=self.enlarge, mode="bilinear"))]
        return [*levels, self.dinov2(image)["out"]] if self.dinov2 else levels


def at_points(levels: Levels, points: Float[Tensor, "n 2"]) -> Float[Tensor, "n c"]:
    """Returns hypercolumns of one image. `points` are (x, y), from -1 to 1 between its borders."""
    sampled = [F.grid_sample(level, points[None, None], padding_mode="border", align_corners=False) for level in levels]
    return torch.cat(sampled, dim=1)[0, :, 0].T


class PixelClassifier(nn.Module):
    """A multilayer perceptron from hypercolumns to the logits of the classes."""

    def __init__(self, channels: Sequence[int], num_classes: int) -> None:
        super().__init__()
        self.channels = list(channels)
        self.first = nn.Linear(sum(channels), HIDDEN)
        self.rest = nn.Sequential(
            nn.BatchNorm1d(HIDDEN),
            nn.ReLU(inplace=True),
            nn.Linear(HIDDEN, HIDDEN),
            nn.ReLU(inplace=True),
            nn.Linear(HIDDEN, num_classes),
        )

    def forward(self, columns: Float[Tensor, "n c"]) -> Float[Tensor, "n k"]:
        return self.rest(self.first(columns))

    def all_pixels(self, levels: Levels) -> Float[Tensor, "b k h w"]:
        """Equals `forward` on each pixel. The first layer is linear, so it can run before a level is upscaled."""
        size = levels[0].shape[-2:]
        weights = torch.split(self.first.weight, self.channels, dim=1)
        total = F.linear(levels[0].movedim(1, -1), weights[0], self.first.bias)
        for level, weight in zip(levels[1:], weights[1:], strict=True):
            projected = F.linear(level.movedim(1, -1), weight).movedim(-1, 1)
            total += F.interpolate(projected, size, mode="bilinear").movedim(1, -1)
        return self.rest(total.flatten(0, 2)).view(len(total), *size, -1).movedim(-1, 1)
