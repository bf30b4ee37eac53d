"""Linear layers that compute with 8-bit integers on a CPU, which takes half the time.

torch.ao's quantize_dynamic is not used, because it rounds in another way, which would change the masks of stored edits.
"""

import platform
import re

import torch
from jaxtyping import Float
from torch import Tensor, nn

HAS_INT8 = platform.machine() in ("x86_64", "AMD64") and torch.backends.mkldnn.is_available()  # type: ignore[no-untyped-call]
HAS_INT8 &= hasattr(torch.ops.onednn, "qlinear_prepack") and hasattr(torch.ops.onednn, "qlinear_pointwise")
"""Whether oneDNN can multiply 8-bit integers on this CPU.
Its operators are private, so a later PyTorch may lack them."""

MIN_INT8_CHANNELS = 192  # with fewer input channels, quantizing takes more time than it saves


def quantize(network: nn.Module, names: str) -> None:
    """Converts the large linear layers whose names match a regular expression."""
    for name, layer in list(network.named_modules()):
        if isinstance(layer, nn.Linear) and layer.in_features >= MIN_INT8_CHANNELS and re.search(names, name):
            network.set_submodule(name, Int8Linear(layer))


class Int8Linear(nn.Module):
    def __init__(self, layer: nn.Linear) -> None:
        super().__init__()
        scales = layer.weight.abs().amax(dim=1).clamp(min=1e-9) / 63  # 7 bits, because 8 overflow in AVX2's sums
        packed = torch.ops.onednn.qlinear_prepack(torch.round(layer.weight / scales[:, None]).to(torch.int8), None)
        zero_points = torch.zeros(len(scales), dtype=torch.int64)
        self._weights = packed, scales, zero_points, layer.bias

    def forward(self, x: Float[Tensor, "*tokens c"]) -> Float[Tensor, "*tokens d"]:
        low, high = map(float, torch.aminmax(x))
        scale = (max(high, 1e-6) - min(low, 0)) / 254
        zero_point = round(-min(low, 0) / scale)
        x = x.mul(1 / scale).add_(zero_point + 0.5)
        x = x.to(torch.int32).to(torch.uint8)
        return torch.ops.onednn.qlinear_pointwise(
            x, scale, zero_point, *self._weights, 1.0, 0, torch.float32, "none", (), ""
        )
