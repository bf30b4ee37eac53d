"""Computes convolutions and matrix products of 16 bits as GPUs do: sums are in float32, and only results are rounded.

On a processor without instructions for these types, PyTorch's own ones take 30 times as long.
"""

import warnings
from contextlib import contextmanager
from functools import partial

import torch

OPERATIONS = "convolution", "convolution_backward", "mm", "bmm", "addmm", "baddbmm"


def _in_float32(kernel, keys, first, *others, **keywords):
    if first.dtype not in (torch.bfloat16, torch.float16):
        return kernel.call_boxed(keys, first, *others, **keywords)
    with torch._C.DisableTorchFunction():
        result = kernel.call_boxed(
            keys, *(x.float() if torch.is_tensor(x) else x for x in (first, *others)), **keywords
        )
        if torch.is_tensor(result):
            return result.to(first.dtype)
        return tuple(x if x is None else x.to(first.dtype) for x in result)


@contextmanager
def quick_bfloat16():
    with torch.library._scoped_library("aten", "IMPL") as library:
        for name in OPERATIONS:
            kernel = torch.library.get_kernel(f"aten::{name}", "CPU")
            with warnings.catch_warnings(action="ignore"):  # that a kernel is replaced
                library.impl(name, partial(_in_float32, kernel), "CPU", with_keyset=True)
        yield
