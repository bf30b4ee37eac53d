"""What CUDA's kernels refuse or get wrong, although those of the CPU accept it. FakeGpu applies these rules.

They need only shapes and types, so they work at any size.
"""

from collections.abc import Iterator
from functools import cache
from typing import Any

import torch
from torch._prims_common import suggest_memory_format

aten = torch.ops.aten
SAMPLERS = aten.grid_sampler_2d.default, aten.cudnn_grid_sampler.default
KERNELS = "CUDA", "CompositeExplicitAutograd", "CompositeExplicitAutogradNonFunctional", "CompositeImplicitAutograd"
"""An operation runs on CUDA if it has one of these. A build of PyTorch for the CPU alone lacks the first."""

# Views and pointwise operations accept any size, and so do these. Before you add one, read its kernel in PyTorch's
# aten/src/ATen/native/cuda.
COPIES = {"_to_copy", "_unsafe_view", "cat", "clone", "copy_"}
ACCEPT_EMPTY = COPIES | {"bincount", "new_empty", "cudnn_batch_norm_backward"}  # the last gets an empty workspace
ACCEPT_LARGE = COPIES | {"sum", "grid_sampler_2d"}

MAX_OFFSET = 2**31 - 1
MAX_SAMPLED_IMAGES = 65535


def problems(operation: Any, arguments: Any, tensors: list[torch.Tensor]) -> Iterator[str]:
    """Yields each rule that this call breaks. `tensors`: those of its arguments that are on the GPU."""
    if not tensors or operation.namespace != "aten" or operation.is_view:
        return
    if not _has_kernel(operation):
        yield "has no kernel for CUDA"
    if torch.Tag.pointwise not in operation.tags:
        name = operation.overloadpacket.__name__
        if name not in ACCEPT_EMPTY and not all(tensor.numel() for tensor in tensors):
            yield "an empty input may launch a grid of 0 blocks"
        if name not in ACCEPT_LARGE and max(map(_last_offset, tensors)) >= MAX_OFFSET:
            yield "an input needs 64-bit offsets, which some kernels lack"
    if operation in SAMPLERS and arguments[1].dtype != torch.float32:
        yield f"positions are rounded to {arguments[1].dtype}"
    if operation in SAMPLERS and len(arguments[0]) > MAX_SAMPLED_IMAGES:
        yield "cuDNN may refuse so many images (pytorch#88380)"
    if operation is aten.avg_pool2d_backward.default and torch.__version__ < "2.14":
        _gradient, images, _kernel, _stride, padding, *_ = arguments
        if any(padding) and suggest_memory_format(images) == torch.channels_last:
            yield "ignores the padding of channels_last images (pytorch#188344)"


@cache
def _has_kernel(operation: Any) -> bool:
    if not torch.backends.cuda.is_built():
        return True  # unknown
    return any(torch._C._dispatch_has_kernel_for_dispatch_key(operation.name(), key) for key in KERNELS)


def _last_offset(tensor: torch.Tensor) -> int:
    return sum((size - 1) * stride for size, stride in zip(tensor.shape, tensor.stride(), strict=True))
