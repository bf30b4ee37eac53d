"""Layers that several parts of SAM 2 share."""

import platform
from collections import OrderedDict
from collections.abc import Callable
from functools import cached_property

import torch
from jaxtyping import Float
from torch import Tensor, nn
from torch.nn import functional as F

HAS_INT8 = platform.machine() in ("x86_64", "AMD64") and torch.backends.mkldnn.is_available()  # type: ignore[no-untyped-call]
HAS_INT8 &= hasattr(torch.ops.onednn, "qlinear_prepack") and hasattr(torch.ops.onednn, "qlinear_pointwise")
"""Whether oneDNN can multiply 8-bit integers on this CPU.
Its operators are private, so a later PyTorch may lack them."""

MIN_INT8_CHANNELS = 192  # with fewer input channels, quantizing takes more time than it saves


class Int8Linear(nn.Linear):
    """A linear layer with an optional GELU. On a CPU it uses 8-bit integers, which take half the time."""

    def forward(self, x: Float[Tensor, "*tokens c"], *, gelu: bool = False) -> Float[Tensor, "*tokens d"]:
        if not (HAS_INT8 and x.is_cpu and self.in_features >= MIN_INT8_CHANNELS):
            x = super().forward(x)
            return F.gelu(x) if gelu else x
        low, high = map(float, torch.aminmax(x))
        scale = (max(high, 1e-6) - min(low, 0)) / 254
        zero_point = round(-min(low, 0) / scale)
        x = x.mul(1 / scale).add_(zero_point + 0.5)
        x = x.to(torch.int32).to(torch.uint8)
        activation = ("gelu", (), "none") if gelu else ("none", (), "")
        return torch.ops.onednn.qlinear_pointwise(
            x, scale, zero_point, *self._int8_weight, self.bias, 1.0, 0, torch.float32, *activation
        )

    @cached_property
    def _int8_weight(self) -> tuple[Tensor, Tensor, Tensor]:
        """The packed integers, and the scale and zero point of each row.

        They have 7 bits, because 8 overflow in AVX2's sums.
        """
        scales = self.weight.abs().amax(dim=1).clamp(min=1e-9) / 63
        integers = torch.round(self.weight / scales[:, None]).to(torch.int8)
        return torch.ops.onednn.qlinear_prepack(integers, None), scales, torch.zeros(len(scales), dtype=torch.int64)


class Conv2d(nn.Conv2d):
    def forward(self, x: Float[Tensor, "h w c"]) -> Float[Tensor, "y x d"]:
        return apply_2d(super().forward, x)


def apply_2d(layer: Callable[[Tensor], Tensor], x: Float[Tensor, "h w c"]) -> Float[Tensor, "y x d"]:
    """Applies a layer that expects the axes `b c h w` to a feature map with its channels last."""
    x = layer(x[None].permute(0, 3, 1, 2))
    return x[0].permute(1, 2, 0)


def sequential(**layers: nn.Module) -> nn.Sequential:
    return nn.Sequential(OrderedDict(layers))


def embedding(count: int) -> nn.Embedding:
    """Skips the random initialization, which takes a second on the meta device."""
    return nn.Embedding(count, 256, _weight=torch.empty(count, 256))
