"""The memory attention: conditions the features of a frame on the memories and object pointers of other frames."""

import math
from dataclasses import dataclass

import torch
from jaxtyping import Float
from torch import Tensor, nn

from vid2vid_apps.shared.sam2.layers import Int8Linear
from vid2vid_apps.shared.sam2.position_encodings import rope, sine_encoding_2d


@dataclass(frozen=True)
class MemoryTokens:
    """The keys include position encodings.

    The values are the tokens of the memories and then of the pointers, without them.
    """

    memory_keys: Float[Tensor, "frames n 64"]
    pointer_keys: Float[Tensor, "p 64"]
    values: Float[Tensor, "frames*n+p 64"]


class MemoryAttention(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.layers = nn.ModuleList(MemoryAttentionLayer() for _ in range(4))
        self.layer_norm = nn.LayerNorm(256)

    def forward(self, features: Float[Tensor, "side side 256"], memory: MemoryTokens) -> Float[Tensor, "side side 256"]:
        x = features.flatten(0, 1) + 0.1 * sine_encoding_2d(len(features), 256, features.device)
        for layer in self.layers:
            x = layer(x, memory)
        return self.layer_norm(x).view_as(features)


class MemoryAttentionLayer(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.self_attn = RopeAttention(256)
        self.cross_attn_image = RopeAttention(64)
        self.linear1 = Int8Linear(256, 2048)
        self.linear2 = Int8Linear(2048, 256)
        self.layer_norm1, self.layer_norm2, self.layer_norm3 = (nn.LayerNorm(256) for _ in range(3))

    def forward(self, x: Float[Tensor, "n 256"], memory: MemoryTokens) -> Float[Tensor, "n 256"]:
        normed = self.layer_norm1(x)
        x = x + self.self_attn(normed, normed, normed)
        normed = self.layer_norm2(x)
        x = x + self.cross_attn_image(normed, memory.memory_keys, memory.values, pointer_keys=memory.pointer_keys)
        normed = self.layer_norm3(x)
        hidden = self.linear1(normed).relu_()
        return x + self.linear2(hidden)


class RopeAttention(nn.Module):
    """Attention with one head. Object pointers have no position in the image, so RoPE does not apply to their keys."""

    def __init__(self, key_channels: int) -> None:
        super().__init__()
        self.q_proj, self.o_proj = (nn.Linear(256, 256) for _ in range(2))
        self.k_proj, self.v_proj = (nn.Linear(key_channels, 256) for _ in range(2))

    def forward(
        self, query: Float[Tensor, "n 256"], key: Tensor, value: Tensor, *, pointer_keys: Tensor | None = None
    ) -> Tensor:
        query = rope(self.q_proj(query)) / math.sqrt(256)
        key = rope(self.k_proj(key)).flatten(0, -2)
        if pointer_keys is not None:
            key = torch.cat([key, self.k_proj(pointer_keys)])
        weights = torch.softmax(query @ key.T, dim=1)
        # projecting after averaging gives the same, and a memory has a quarter of the channels
        x = self.v_proj(weights @ value)
        return self.o_proj(x)
