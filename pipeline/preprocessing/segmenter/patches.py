"""A segmentation model that one can fit in seconds: a linear layer on the features of DINOv2, which is not trained.

Each patch of the frame is divided into cells, which get a score for each class.
`sharpen` then lets the outlines follow the picture.

A layer that is fitted to many frames hardly flickers, unlike clusters of the features in each frame.
"""

from collections.abc import Sequence
from math import sqrt

import numpy as np
import torch
from jaxtyping import Float, Integer
from torch import Tensor, nn
from torch.nn import functional as F

from pipeline.errors import InputError
from pipeline.weights.networks import dinov2

PATCHES = 600
"""About this many patches cover a frame, whatever its size.
More keep smaller objects, and the time grows faster than their number."""

LAYERS = (8, 11)
"""The ninth and the last layer."""

FEATURES = len(LAYERS) * dinov2.WIDTH

STEPS = 600
"""The number of steps in which the layer is fitted."""
BATCH_SIZE = 512
"""The number of patches in each step."""
LEARNING_RATE = 0.01
"""The peak of the one-cycle schedule."""
WEIGHT_DECAY = 1.0

CELLS = 3
"""A patch has CELLS x CELLS cells."""
REACH = 2
"""Outlines are found in windows that reach over this many cells on each side.
In smaller ones, labels are wider than what they show; in larger ones, signs and people far away are lost."""
OUTLINE_VARIANCE = 3e-4
"""The smallest variance of colours (0..1) in a window that counts as an outline."""

NOTHING_TO_LEARN = (
    "no pixel of the labelled frames has a class that can be learned: check the label images and their palette"
)


class PatchFeatures(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.network = dinov2.DinoV2()

    def forward(self, image: Float[Tensor, "b 3 h w"]) -> dict[str, Float[Tensor, "b c rows columns"]]:
        """Returns the features of each patch under `out`. `image` is normalised as for ImageNet."""
        return {"out": self.patch_features(scale_to_patches(image))}

    def patch_features(self, image: Float[Tensor, "b 3 h w"]) -> Float[Tensor, "b c rows columns"]:
        """Returns the features of each patch. The sides of `image` must be multiples of a patch."""
        features: Tensor = self.network(image, LAYERS)
        return features


def scale_to_patches(image: Float[Tensor, "b 3 h w"]) -> Float[Tensor, "b 3 height width"]:
    """Scales an image to whole patches, about PATCHES in all."""
    size = [count * dinov2.PATCH for count in _rows_and_columns(*image.shape[-2:])]
    return F.interpolate(image, size, mode="bicubic", antialias=True)


def _rows_and_columns(height: int, width: int) -> list[int]:
    """Returns how many patches cover an image."""
    return [max(1, round(sqrt(PATCHES * a / b))) for a, b in ((height, width), (width, height))]


def cells(height: int, width: int) -> list[int]:
    """Returns the number of rows and columns of cells in an image."""
    return [
        min(CELLS * count, side) for count, side in zip(_rows_and_columns(height, width), (height, width), strict=True)
    ]


class PatchClassifier(nn.Conv2d):
    """Turns the features of each patch into the logits of its `side` x `side` cells."""

    def __init__(self, features: int, classes: int, side: int) -> None:
        super().__init__(features, classes * side**2, 1)
        self.side = side

    def forward(self, input: Float[Tensor, "b c rows columns"]) -> Float[Tensor, "b k _ _"]:
        return F.pixel_shuffle(super().forward(input), self.side)


def label_shares(
    label: Integer[np.ndarray, "t h w"], ids: Sequence[int], size: Sequence[int]
) -> Float[Tensor, "t k rows columns"]:
    """Divides frames into `size` rows and columns, and returns how much of each rectangle has each id."""
    return torch.cat(
        [F.interpolate(torch.from_numpy(label == id_)[:, None].float(), tuple(size), mode="area") for id_ in ids], dim=1
    )


def fit_classifier(
    features: Sequence[Float[Tensor, "c _ _"]], shares: Sequence[Float[Tensor, "k _ _"]], balance: float
) -> PatchClassifier:
    """Fits the layer to some frames by logistic regression. Equal arguments give equal layers.

    `shares`: how much of each cell has each class. Cells without any are ignored.
    `balance`: see `segmentation_model.balance`.
    """
    classes, side = len(shares[0]), shares[0].shape[1] // features[0].shape[1]
    points = torch.cat([frame.flatten(1).T for frame in features])
    truth = torch.cat([F.pixel_unshuffle(frame, side).flatten(1).T for frame in shares]).to(points.device)
    known = truth.any(dim=1)
    if not known.any():
        raise InputError(NOTHING_TO_LEARN)
    points, truth = points[known], truth[known].view(-1, classes, side**2)
    mean, deviation = points.mean(dim=0), points.std(dim=0, correction=0) + 1e-3
    weight, bias = _regression(points.sub_(mean).div_(deviation), truth, (truth.sum(dim=(0, 2)) + 1) ** -(balance / 2))
    layer = PatchClassifier(len(mean), classes, side).to(points.device).requires_grad_(False)
    layer.load_state_dict({"weight": (weight / deviation)[..., None, None], "bias": bias - weight @ (mean / deviation)})
    return layer


def _regression(
    points: Float[Tensor, "n c"], truth: Float[Tensor, "n k cells"], importance: Float[Tensor, " k"]
) -> tuple[Tensor, Tensor]:
    """Returns the weight and the bias."""
    weight = points.new_zeros(truth[0].numel(), points.shape[1], requires_grad=True)
    bias = points.new_zeros(len(weight), requires_grad=True)
    optimizer = torch.optim.AdamW([weight, bias], weight_decay=WEIGHT_DECAY)
    schedule = torch.optim.lr_scheduler.OneCycleLR(optimizer, LEARNING_RATE, total_steps=STEPS)
    for batch in torch.randint(len(points), (STEPS, BATCH_SIZE), generator=torch.Generator().manual_seed(0)):
        logits = F.linear(points[batch], weight, bias).view(-1, *truth.shape[1:])
        optimizer.zero_grad()
        F.cross_entropy(logits, truth[batch], importance).backward()  # type: ignore[no-untyped-call]
        optimizer.step()
        schedule.step()
    return weight.detach(), bias.detach()


def sharpen(scores: Float[Tensor, "b k rows columns"], image: Float[Tensor, "b 3 h w"]) -> Float[Tensor, "b k h w"]:
    """Upscales the scores of patches to those of pixels. Within a window, they are a linear function of the colours.

    This is the fast guided filter (He and Sun 2015). `image` has colours from 0 to 1.
    """
    if len(scores) > 1:  # one frame fits into the cache of the processor
        return torch.cat([sharpen(*tensors) for tensors in zip(scores[:, None], image[:, None], strict=True)])
    size = cells(*image.shape[-2:])
    colours, scores = F.interpolate(image, size, mode="area"), F.interpolate(scores, size, mode="bicubic")
    mean, mean_score = _box_blur(colours), _box_blur(scores)
    products = torch.stack(
        [_box_blur(colours * colours[:, c, None]) - mean * mean[:, c, None] for c in range(3)], dim=2
    )
    covariance = products.movedim((1, 2), (-2, -1)) + OUTLINE_VARIANCE * torch.eye(3, device=image.device)
    with_score = torch.stack(
        [_box_blur(scores * colours[:, c, None]) - mean_score * mean[:, c, None] for c in range(3)], dim=-1
    )
    slope = torch.einsum("bkhwc,bhwcd->dbkhw", with_score, torch.linalg.inv(covariance))
    offset = mean_score - sum(slope[c] * mean[:, c, None] for c in range(3))
    *slopes, offset = (
        F.interpolate(_box_blur(tensors), image.shape[-2:], mode="bilinear") for tensors in (*slope, offset)
    )
    pixel_scores = offset + sum(slopes[c] * image[:, c, None] for c in range(3))
    half_cell = max(1, image.shape[-1] // size[1] // 2)  # in pixels
    return _box_blur(pixel_scores, reach=half_cell)


def _box_blur(values: Float[Tensor, "b c h w"], reach: int = REACH) -> Float[Tensor, "b c h w"]:
    """Returns the mean of each window."""
    values = values.contiguous(memory_format=torch.channels_last)  # pooling is several times as fast
    padded, side = F.pad(values, [reach] * 4, mode="replicate"), 2 * reach + 1
    return F.avg_pool2d(F.avg_pool2d(padded, (1, side), stride=1), (side, 1), stride=1)
