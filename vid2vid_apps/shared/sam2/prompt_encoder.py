"""The prompt encoder: clicks become tokens (the sparse prompt), and a mask becomes a feature map (the dense prompt)."""

import math
from collections.abc import Sequence

import torch
from jaxtyping import Float
from torch import Tensor, nn

from vid2vid_apps.shared.sam2.layers import Conv2d, embedding, sequential
from vid2vid_apps.shared.sam2.position_encodings import grid

Click = tuple[float, float, bool]
"""x and y as fractions of the image's width and height, and whether that point is inside the object."""


class PromptEncoder(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.shared_embedding = nn.ParameterDict({"positional_embedding": torch.empty(2, 128)})
        self.point_embed = embedding(4)  # outside, inside, and the two corners of a box
        self.not_a_point_embed = embedding(1)
        self.no_mask_embed = embedding(1)
        self.mask_embed = sequential(
            conv1=Conv2d(1, 4, 2, stride=2),
            layer_norm1=nn.LayerNorm(4, eps=1e-6),
            gelu1=nn.GELU(),
            conv2=Conv2d(4, 16, 2, stride=2),
            layer_norm2=nn.LayerNorm(16, eps=1e-6),
            gelu2=nn.GELU(),
            conv3=nn.Linear(16, 256),
        )

    def encode_clicks(self, clicks: Sequence[Click]) -> Float[Tensor, "n 256"]:
        padding = self.not_a_point_embed.weight
        if not clicks:
            return torch.cat([padding, padding])
        points = padding.new_tensor([[x, y] for x, y, _ in clicks])
        labels = [int(is_inside) for _, _, is_inside in clicks]
        tokens = self._fourier_features(points) + self.point_embed.weight[labels]
        return torch.cat([tokens, padding])

    def encode_mask(self, logits: Float[Tensor, "h w"] | None) -> Float[Tensor, "*tokens 256"]:
        return self.no_mask_embed.weight if logits is None else self.mask_embed(logits[..., None])

    def image_positions(self, height: int, width: int) -> Float[Tensor, "n 256"]:
        """Encodes the centre of each token of the image in the same way as the position of a click."""
        centres = grid(height, width, self.point_embed.weight.device) + 0.5
        return self._fourier_features(centres / centres.new_tensor([width, height]))

    def _fourier_features(self, points: Float[Tensor, "n 2"]) -> Float[Tensor, "n 256"]:
        centred = 2 * points - 1
        angles = (2 * math.pi * centred) @ self.shared_embedding["positional_embedding"]
        return torch.cat([angles.sin(), angles.cos()], dim=1)
