"""DINOv2-small, whose features tell apart what stands in a picture, without any labels."""

from collections.abc import Sequence
from itertools import product

import torch
from jaxtyping import Float
from safetensors.torch import load_file
from torch import Tensor, nn

from pipeline.weights import path_of
from pipeline.weights.networks.libraries import from_timm

PATCH = 14
"""Side of a patch in pixels."""

WIDTH = 384
"""Number of features of each layer."""

NUM_LAYERS = 12

TIMM_NAMES = {
    "embeddings.cls_token": "cls_token",
    "embeddings.position_embeddings": "pos_embed",
    "embeddings.patch_embeddings.projection": "patch_embed.proj",
    "encoder.layer": "blocks",
    "attention.output.dense": "attn.proj",
    "layer_scale1.lambda1": "ls1.gamma",
    "layer_scale2.lambda1": "ls2.gamma",
    "layernorm": "norm",
}
"""Parts of the names in the file, which is in the format of transformers, and what timm calls them."""


class DinoV2(nn.Module):
    """The trained and frozen network.

    It is timm's, because transformers resizes the position embeddings without antialiasing, and so has other features.
    """

    def __init__(self) -> None:
        super().__init__()
        weights = _for_timm(load_file(path_of("dinov2-small")))
        self.network = from_timm("vit_small_patch14_dinov2", weights, dynamic_img_size=True)

    def forward(self, image: Float[Tensor, "b 3 h w"], layers: Sequence[int]) -> Float[Tensor, "b c rows columns"]:
        """Returns the features of some layers, one after the other. The sides of `image` must be multiples of PATCH."""
        features = self.network.forward_intermediates(image, list(layers), norm=True, intermediates_only=True)
        return torch.cat(features, dim=1)


def _for_timm(weights: dict[str, Tensor]) -> dict[str, Tensor]:
    for old, new in TIMM_NAMES.items():
        weights = {name.replace(old, new): weight for name, weight in weights.items()}
    for number, kind in product(range(NUM_LAYERS), ("weight", "bias")):
        parts = [weights[f"blocks.{number}.attention.attention.{part}.{kind}"] for part in ("query", "key", "value")]
        weights[f"blocks.{number}.attn.qkv.{kind}"] = torch.cat(parts)
    return weights
