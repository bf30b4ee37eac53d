"""Replays functions of tensors as CUDA graphs, so that the GPU does not wait for Python to launch each kernel."""

from collections.abc import Callable, Hashable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, is_dataclass, replace
from typing import Any

import torch
from torch import Tensor

MAX_GRAPHS = 64
MAX_KEPT_SHARE = 0.1
"""Of the GPU's free memory, for the copies of its inputs and outputs that each graph keeps.
Beyond either limit, new shapes run without a graph."""


@dataclass
class _Recording:
    inputs: Any
    """A graph always reads and writes the same memory."""
    tensors: list[Tensor]
    """Those in `inputs`."""
    graph: torch.cuda.CUDAGraph | None = None
    outputs: Any = None


class Graphs:
    """Has one graph for each kind of call. All share their working memory, which is freed with this object."""

    def __init__(self) -> None:
        self.is_capturing = False
        self.is_full = False
        """Whether a kind of call has found no room."""
        self._spare_bytes = MAX_KEPT_SHARE * torch.cuda.mem_get_info()[0]
        self._recordings: dict[Hashable, _Recording] = {}
        self._pool = torch.cuda.graph_pool_handle()
        self._stream = torch.cuda.Stream()  # type: ignore[no-untyped-call]

    def run[Inputs, Outputs](
        self,
        function: Callable[[Inputs], Outputs],
        inputs: Inputs,
        key: Hashable,
        before_replay: Callable[[], None] = lambda: None,
    ) -> Outputs:
        """Returns `function(inputs)`, without gradients. Both are tensors in dataclasses, dicts, tuples and lists.

        A graph freezes all Python values. So `key` must differ whenever a value does that the function reads, unless
        it is among the inputs. The first call of each kind runs as usual, and the second is captured.
        """
        tensors: list[Tensor] = []
        key = key, _describe(inputs, tensors)
        if recording := self._recordings.get(key):
            for own, new in zip(recording.tensors, tensors, strict=True):
                own.copy_(new)
            graph = recording.graph or self._capture(function, recording)
            before_replay()
            graph.replay()
            outputs: Outputs = _copy(recording.outputs)  # the next replay of any graph may overwrite them
            return outputs
        is_kept = len(self._recordings) < MAX_GRAPHS and _num_bytes(inputs) <= self._spare_bytes
        if is_kept:
            inputs = _copy(inputs)  # the copies may have other strides, which would be compiled again
        with self._on_own_stream():
            outputs = _copy(function(inputs))
        if is_kept and (size := _num_bytes((inputs, outputs))) <= self._spare_bytes:
            self._spare_bytes -= size
            self._recordings[key] = _Recording(inputs, _tensors(inputs))
        else:
            self.is_full = True
        return outputs

    def _capture(self, function: Callable[[Any], Any], recording: _Recording) -> torch.cuda.CUDAGraph:
        graph, self.is_capturing = torch.cuda.CUDAGraph(), True
        # Other threads pin memory meanwhile, which the default mode forbids.
        capture = torch.cuda.graph(graph, self._pool, self._stream, capture_error_mode="thread_local")
        try:
            with self._on_own_stream(), capture:  # a failed capture does not restore the stream
                recording.outputs = map_tensors(Tensor.detach, function(recording.inputs))
        finally:
            self.is_capturing = False
        recording.graph = graph
        return graph

    @contextmanager
    def _on_own_stream(self) -> Iterator[None]:
        """A capture needs another stream than the default one, on which the libraries have set themselves up."""
        outer = torch.cuda.current_stream()
        self._stream.wait_stream(outer)
        try:
            with torch.cuda.stream(self._stream):
                yield
        finally:
            outer.wait_stream(self._stream)


def _describe(value: Any, tensors: list[Tensor]) -> Hashable:
    """Returns all that a graph freezes of `value`, and appends its tensors to `tensors`."""
    if isinstance(value, Tensor):
        tensors.append(value)
        return value.shape, value.dtype
    if is_dataclass(value):
        value = vars(value)
    if isinstance(value, dict):
        return tuple((name, _describe(item, tensors)) for name, item in value.items())
    if isinstance(value, list | tuple):
        return tuple(_describe(item, tensors) for item in value)
    described: Hashable = value
    return described


def _tensors(value: Any) -> list[Tensor]:
    tensors: list[Tensor] = []
    _describe(value, tensors)
    return tensors


def _num_bytes(value: Any) -> int:
    return sum(tensor.nbytes for tensor in _tensors(value))


def _copy(value: Any) -> Any:
    return map_tensors(lambda tensor: tensor.detach().clone(), value)


def map_tensors(change: Callable[[Tensor], Tensor], value: Any) -> Any:
    """Returns a copy of nested dataclasses, dicts, tuples and lists, with each of their tensors changed."""
    if isinstance(value, Tensor):
        return change(value)
    if is_dataclass(value) and not isinstance(value, type):
        return replace(value, **map_tensors(change, vars(value)))
    if isinstance(value, dict):
        return {name: map_tensors(change, item) for name, item in value.items()}
    if isinstance(value, list | tuple):
        return type(value)(map_tensors(change, item) for item in value)
    return value


def download_later(tensor: Tensor) -> Callable[[], Tensor]:
    """Begins a copy to the CPU, and returns a function that returns it. Only the function waits for the GPU."""
    copy, copied = tensor.to("cpu", non_blocking=True), None
    if tensor.is_cuda:
        copied = torch.cuda.Event()  # type: ignore[no-untyped-call]
        copied.record(torch.cuda.current_stream(tensor.device))

    def wait() -> Tensor:
        if copied:
            copied.synchronize()
        return copy

    return wait
