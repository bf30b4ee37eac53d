"""Computes convolutions of bfloat16 as GPUs do: sums are in float32, and only the results are rounded.

On a processor without instructions for bfloat16, PyTorch's own ones take 30 times as long.
"""

import torch
from torch.utils._python_dispatch import TorchDispatchMode
from torch.utils._pytree import tree_map_only

CONVOLUTIONS = torch.ops.aten.convolution.default, torch.ops.aten.convolution_backward.default


class QuickBfloat16(TorchDispatchMode):
    def __torch_dispatch__(self, operation, types, arguments=(), keywords=None):
        if operation not in CONVOLUTIONS or arguments[0].dtype != torch.bfloat16:
            return operation(*arguments, **keywords or {})
        result = operation(*(one.float() if torch.is_tensor(one) else one for one in arguments))
        return tree_map_only(torch.Tensor, torch.Tensor.bfloat16, result)
