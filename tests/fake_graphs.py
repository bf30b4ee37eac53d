"""CUDA graphs for CpuAsGpu. A replay repeats the recorded operations, with the same memory and Python values."""

from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from functools import cache
from types import SimpleNamespace
from typing import Any

import torch
from torch.utils._python_dispatch import TorchDispatchMode

COUNTS = Counter[str]()
"""Of `captures` and `replays`."""


class Graph(TorchDispatchMode):
    def __init__(self) -> None:
        super().__init__()
        self.calls: list[tuple[Any, ...]] = []
        self.has_computed = True
        """Unlike CUDA's, this capture computes its values. That stands for the first replay."""
        self.pool = SimpleNamespace()

    def __torch_dispatch__(self, operation: Any, types: Any, arguments: Any = (), keywords: Any = None) -> Any:
        is_recorded = _is_recorded(operation)
        result = operation(*arguments, **keywords or {})
        if is_recorded:
            memory: set[int] = set()
            inputs = _detached(arguments, memory), {name: _detached(x, memory) for name, x in (keywords or {}).items()}
            outputs = {
                place: x.detach()
                for place, x in enumerate(result if isinstance(result, list | tuple) else [result])
                if isinstance(x, torch.Tensor) and _address(x) not in memory
            }
            if outputs or not operation.is_view:  # in inference mode, `reshape` and `to` count as views, but may copy
                self.calls.append((operation, *inputs, outputs))
        return result

    @torch.no_grad()
    def replay(self) -> None:
        COUNTS["replays"] += 1
        with torch._C.DisableTorchFunction(), torch._C._DisableTorchDispatch():
            if (other := getattr(self.pool, "last", self)) is not self:  # graphs of one pool overwrite each other
                for x in (x for *_, outputs in other.calls for x in outputs.values() if x.is_floating_point()):
                    x.fill_(torch.nan)
            for operation, arguments, keywords, outputs in [] if self.has_computed else self.calls:
                result = operation(*arguments, **keywords)
                for place, own in outputs.items():
                    own.copy_(result if isinstance(result, torch.Tensor) else result[place])
        self.has_computed, self.pool.last = False, self


@cache
def _is_recorded(operation: Any) -> bool:
    if {torch.Tag.data_dependent_output, torch.Tag.dynamic_output_shape} & {*operation.tags}:
        raise RuntimeError(f"{operation} waits for the GPU, which a capture does not permit")
    return torch.Tag.inplace_view not in operation.tags and operation.namespace == "aten"


def _detached(value: Any, memory: set[int]) -> Any:
    """Detaches all tensors in nested lists, and adds their addresses to `memory`."""
    if isinstance(value, torch.Tensor):
        memory.add(_address(value))
        return value.detach()
    return [_detached(one, memory) for one in value] if isinstance(value, list | tuple) else value


def _address(tensor: torch.Tensor) -> int:
    return tensor.untyped_storage()._cdata


@contextmanager
def _capture(graph: Graph, pool: Any, *_: Any, **__: Any) -> Iterator[None]:
    COUNTS["captures"] += 1
    graph.pool = pool
    with graph:
        yield


def _stream(*_: Any) -> Any:
    return SimpleNamespace(wait_stream=lambda _: None)


STAND_INS = {
    "CUDAGraph": Graph,
    "graph": _capture,
    "graph_pool_handle": SimpleNamespace,
    "Stream": _stream,
    "current_stream": _stream,
    "stream": nullcontext,
}
"""For these names of torch.cuda."""
