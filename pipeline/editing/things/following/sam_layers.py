"""The layers that SAM 2 is made of, as functions of its weights. Feature maps have their channels last."""

import math
import platform
from functools import cache, lru_cache

import torch
from jaxtyping import Complex, Float
from torch import Tensor
from torch.nn import functional as F

PERIOD = 10_000
"""The base of the wavelengths in all position encodings."""

HAS_INT8 = platform.machine() in ("x86_64", "AMD64") and all(
    hasattr(torch.ops.onednn, f"qlinear_{one}") for one in ("prepack", "pointwise")
)
HAS_INT8 &= torch.backends.mkldnn.is_available()  # type: ignore[no-untyped-call]
"""Whether oneDNN can multiply 8-bit integers on this CPU. Its operators are private, so a later PyTorch may lack them."""

FEWEST_INT8_CHANNELS = 192
"""With fewer input channels, rounding takes more time than the integers save."""


class Weights:
    """A part of the checkpoint. `weights / "name"` is a part of that part, and the methods apply it as a layer."""

    def __init__(self, tensors: dict[str, Tensor], prefix: str = "") -> None:
        self._tensors = tensors
        self._prefix = prefix

    def __truediv__(self, name: str | int) -> "Weights":
        return Weights(self._tensors, f"{self._prefix}{name}.")

    def __getitem__(self, name: str) -> Tensor:
        return self._tensors[self._prefix + name]

    def __contains__(self, name: str) -> bool:
        return self._prefix + name in self._tensors

    def linear(self, x: Float[Tensor, "*tokens c"]) -> Float[Tensor, "*tokens d"]:
        """Also applies a 1x1 convolution."""
        return F.linear(x, self["weight"].flatten(1), self["bias"])

    def fast_linear(self, x: Float[Tensor, "*tokens c"], *, gelu: bool = False) -> Float[Tensor, "*tokens d"]:
        """On a CPU this uses 8-bit integers, which take half the time. It is for the large layers, where rounding does no harm."""
        if not (HAS_INT8 and x.is_cpu and x.shape[-1] >= FEWEST_INT8_CHANNELS):
            return F.gelu(self.linear(x)) if gelu else self.linear(x)
        low, high = map(float, torch.aminmax(x))
        step = (max(high, 1e-6) - min(low, 0)) / 254
        zero = round(-min(low, 0) / step)
        rounded = x.mul(1 / step).add_(zero + 0.5).to(torch.int32).to(torch.uint8)
        activation = ("gelu", (), "none") if gelu else ("none", (), "")
        weight = _rounded_weight(self["weight"])
        return torch.ops.onednn.qlinear_pointwise(rounded, step, zero, *weight, self["bias"], 1.0, 0, torch.float32, *activation)

    def conv(self, x: Float[Tensor, "h w c"], stride: int = 1, *, padding: int = 0, groups: int = 1) -> Float[Tensor, "y x d"]:
        return channels_last(F.conv2d(channels_first(x), self["weight"], self["bias"], stride, padding, groups=groups))

    def upconv(self, x: Float[Tensor, "h w c"]) -> Float[Tensor, "y x d"]:
        return channels_last(F.conv_transpose2d(channels_first(x), self["weight"], self["bias"], stride=2))

    def norm(self, x: Float[Tensor, "*tokens c"], eps: float = 1e-6) -> Float[Tensor, "*tokens c"]:
        return F.layer_norm(x, x.shape[-1:], self["weight"], self["bias"], eps)

    def mlp(self, x: Float[Tensor, "*tokens c"]) -> Float[Tensor, "*tokens d"]:
        x = (self / "proj_in").linear(x).relu_()
        if "layers.0.weight" in self:
            x = (self / "layers.0").linear(x).relu_()
        return (self / "proj_out").linear(x)

    def attention(self, query: Float[Tensor, "n c"], key: Float[Tensor, "m c"], value: Float[Tensor, "m c"]) -> Float[Tensor, "n c"]:
        """The mask decoder's attention, which has 8 heads."""
        inputs = {"q_proj": query, "k_proj": key, "v_proj": value}
        heads = [(self / name).linear(x).view(len(x), 8, -1).transpose(0, 1)[None] for name, x in inputs.items()]
        attended = F.scaled_dot_product_attention(heads[0], heads[1], heads[2])
        return (self / "o_proj").linear(attended[0].transpose(0, 1).flatten(1))


@cache
def _rounded_weight(weight: Float[Tensor, "d c"]) -> tuple[Tensor, Tensor, Tensor]:
    """Returns the packed integers, and the step and zero of each row. They have 7 bits, because 8 overflow in AVX2's sums."""
    steps = weight.abs().amax(dim=1).clamp(min=1e-9) / 63
    packed = torch.ops.onednn.qlinear_prepack((weight / steps[:, None]).round().to(torch.int8), None)
    return packed, steps, torch.zeros(len(steps), dtype=torch.int64)


def channels_first(x: Float[Tensor, "h w c"]) -> Float[Tensor, "1 c h w"]:
    return x[None].permute(0, 3, 1, 2)


def channels_last(x: Float[Tensor, "1 c h w"]) -> Float[Tensor, "h w c"]:
    return x[0].permute(1, 2, 0)


def pooled(x: Float[Tensor, "h w c"]) -> Float[Tensor, "y x c"]:
    return channels_last(F.max_pool2d(channels_first(x), 2))


def windows_of(x: Float[Tensor, "h w c"], size: tuple[int, int], heads: int) -> Float[Tensor, "windows heads tokens d"]:
    """Cuts a feature map into windows of this height and width, which must fit exactly."""
    height, width, channels = x.shape
    x = x.reshape(height // size[0], size[0], width // size[1], size[1], channels).transpose(1, 2)
    return x.reshape(-1, size[0] * size[1], heads, channels // heads).transpose(1, 2)


def joined(windows: Float[Tensor, "windows heads tokens d"], size: tuple[int, int], width: int) -> Float[Tensor, "h w c"]:
    """Undoes `windows_of`."""
    channels = windows.shape[1] * windows.shape[3]
    x = windows.transpose(1, 2).reshape(-1, width // size[1], *size, channels)
    return x.transpose(1, 2).reshape(-1, width, channels)


def grid(height: int, width: int, device: str) -> Float[Tensor, "height width 2"]:
    """The column and the row of each token."""
    return torch.cartesian_prod(torch.arange(height), torch.arange(width)).flip(1).view(height, width, 2).float().to(device)


def angles(positions: Float[Tensor, "*tokens"], count: int) -> Float[Tensor, "*tokens count"]:
    """angle[i] = position / PERIOD ** (i / count)"""
    return positions[..., None] / PERIOD ** (torch.arange(count, device=positions.device) / count)


@lru_cache(maxsize=4)
def sine_positions(side: int, channels: int, device: str) -> Float[Tensor, "n channels"]:
    turned = angles((grid(side, side, device).flip(2) + 1) * (2 * math.pi / side), channels // 4)
    return torch.stack([turned.sin(), turned.cos()], dim=-1).view(-1, channels)


@lru_cache(maxsize=2)
def rotations(side: int, device: str) -> Complex[Tensor, "n 128"]:
    """The rotary position encoding (RoPE) of the memory attention."""
    turned = angles(grid(side, side, device), 64).view(-1, 128)
    return torch.complex(turned.cos(), turned.sin())


def rotated(x: Float[Tensor, "*memories n 256"], rotation: Complex[Tensor, "n 128"]) -> Float[Tensor, "*memories n 256"]:
    return torch.view_as_real(torch.view_as_complex(x.reshape(*x.shape[:-1], -1, 2)) * rotation).flatten(-2)
