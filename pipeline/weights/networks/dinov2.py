"""DINOv2-small, whose features tell apart what stands in a picture, without any labels."""

from collections.abc import Sequence

import torch
from jaxtyping import Float
from safetensors.torch import load_file
from torch import Tensor, nn
from torch.nn import functional as F

from pipeline.weights import path_of

PATCH = 14
"""Side of a patch in pixels."""

WIDTH = 384
"""Number of features of each layer."""

NUM_LAYERS = 12
NUM_HEADS = 6


class TransformerLayer(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.norm1, self.norm2 = (nn.LayerNorm(WIDTH, eps=1e-6) for _ in range(2))
        self.attention_in, self.attention_out = nn.Linear(WIDTH, 3 * WIDTH), nn.Linear(WIDTH, WIDTH)
        self.mlp_in, self.mlp_out = nn.Linear(WIDTH, 4 * WIDTH), nn.Linear(4 * WIDTH, WIDTH)

    def forward(self, tokens: Float[Tensor, "b n c"]) -> Float[Tensor, "b n c"]:
        projected = self.attention_in(self.norm1(tokens)).unflatten(-1, (3, NUM_HEADS, -1))
        query, key, value = projected.movedim((2, 3), (0, 2))  # each with the axes batch, head, token, channel
        tokens = tokens + self.attention_out(F.scaled_dot_product_attention(query, key, value).movedim(1, 2).flatten(2))
        return tokens + self.mlp_out(F.gelu(self.mlp_in(self.norm2(tokens))))


class DinoV2(nn.Module):
    """The vision transformer of `facebook/dinov2-small`. Libraries that have it take several seconds to import."""

    def __init__(self) -> None:
        super().__init__()
        self.patch = nn.Conv2d(3, WIDTH, PATCH, stride=PATCH)
        self.first, self.first_position = (nn.Parameter(torch.zeros(1, 1, WIDTH)) for _ in range(2))
        self.positions = nn.Parameter(torch.zeros(1, WIDTH, 37, 37))
        self.layers = nn.ModuleList(TransformerLayer() for _ in range(NUM_LAYERS))
        self.norm = nn.LayerNorm(WIDTH, eps=1e-6)

    def forward(self, image: Float[Tensor, "b 3 h w"], layers: Sequence[int]) -> Float[Tensor, "b c rows columns"]:
        """Returns the features of some layers, one after the other. The sides of `image` must be multiples of PATCH."""
        patches = self.patch(image)
        size = patches.shape[-2:]
        patches = patches + F.interpolate(self.positions, size, mode="bicubic", antialias=True)
        class_token = (self.first + self.first_position).expand(len(image), 1, WIDTH)
        tokens = torch.cat([class_token, patches.flatten(2).mT], dim=1)
        features = []
        for number, layer in enumerate(self.layers):
            tokens = layer(tokens)
            if number in layers:
                features.append(self.norm(tokens[:, 1:]).mT.reshape(len(image), WIDTH, *size))
        return torch.cat(features, dim=1)


def dinov2_small() -> DinoV2:
    """Returns the trained network, frozen and in eval mode."""
    network = DinoV2()
    network.load_state_dict(_convert_weights(load_file(path_of("dinov2-small"))))
    return network.eval().requires_grad_(False)


def _convert_weights(weights: dict[str, Tensor]) -> dict[str, Tensor]:
    """Converts the weights of transformers to those of `DinoV2`."""
    position = weights["embeddings.position_embeddings"]
    named = {
        "first": weights["embeddings.cls_token"],
        "first_position": position[:, :1],
        "positions": position[:, 1:].mT.reshape(1, WIDTH, 37, 37),
    }
    for kind in ("weight", "bias"):
        named[f"patch.{kind}"] = weights[f"embeddings.patch_embeddings.projection.{kind}"]
        named[f"norm.{kind}"] = weights[f"layernorm.{kind}"]
    for number in range(NUM_LAYERS):
        old, new = f"encoder.layer.{number}", f"layers.{number}"
        # What each half of a layer adds is scaled. Here, the last weights contain the scale.
        scales = [weights[f"{old}.layer_scale{n}.lambda1"] for n in (1, 2)]
        for kind, (attention_scale, mlp_scale) in (("weight", [scale[:, None] for scale in scales]), ("bias", scales)):
            attention = [weights[f"{old}.attention.attention.{name}.{kind}"] for name in ("query", "key", "value")]
            named[f"{new}.attention_in.{kind}"] = torch.cat(attention)
            named[f"{new}.attention_out.{kind}"] = weights[f"{old}.attention.output.dense.{kind}"] * attention_scale
            named[f"{new}.mlp_in.{kind}"] = weights[f"{old}.mlp.fc1.{kind}"]
            named[f"{new}.mlp_out.{kind}"] = weights[f"{old}.mlp.fc2.{kind}"] * mlp_scale
            for n in (1, 2):
                named[f"{new}.norm{n}.{kind}"] = weights[f"{old}.norm{n}.{kind}"]
    return named
