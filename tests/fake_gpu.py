"""Runs code for the device `cuda` on a machine without a GPU.
Both classes raise an error if an operation mixes devices.

The tensors of FakeGpu have a shape, a type and a device, but no values. So it can measure large networks.

    with FakeGpu() as gpu:
        take_a_step()
    gpu.peak           # bytes, when the tensors on the GPU took most
    gpu.waits          # the lines where the CPU waited for a value from the GPU
    gpu.problems       # what CUDA would refuse or get wrong: see cuda_limits.py

Code whose shapes depend on values cannot run on it: `nonzero`, `unique`, and choosing by a mask.

CpuAsGpu computes real values on the CPU, and tracks which tensors would be on the GPU. So it can run whole stages.

Use them in a process of their own: this file registers a device type for good, and replaces private functions of
PyTorch.
"""

import threading
import time
import traceback
import weakref
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, nullcontext
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any, Self
from unittest import mock

import numpy as np
import torch
from torch._subclasses.fake_tensor import FakeTensor, FakeTensorMode, in_kernel_invocation_manager
from torch.nn.utils.parametrizations import _SpectralNorm
from torch.overrides import TorchFunctionMode
from torch.utils import backend_registration
from torch.utils._python_dispatch import TorchDispatchMode
from torch.utils.checkpoint import _recomputation_hook, checkpoint

from tests import cuda_limits, fake_graphs
from tests.support.quick_bfloat16 import quick_bfloat16

REPOSITORY = Path(__file__).parents[1]
SOURCE = tuple(f"{REPOSITORY / folder}/" for folder in ("pipeline", "models", "vid2vid_apps"))
READ_A_VALUE = torch.ops.aten._local_scalar_dense.default
ASK_FOR_DEVICE = torch.ops.prim.device.default
FILL_RANDOMLY = torch.ops.aten.uniform_.default, torch.ops.aten.normal_.default
"""They have no effect on a tensor without values, but FakeTensorMode takes long for them."""
POWER_METHOD = _SpectralNorm._power_method
BLOCK = 512
"""CUDA's allocator rounds sizes up to a multiple of this."""
ALLOCATOR_LIMITS = {
    "mem_get_info": lambda: (80 * 10**9, 80 * 10**9),
    "get_per_process_memory_fraction": lambda: 1.0,
    "set_per_process_memory_fraction": lambda _: None,
}
"""Stand-ins for the functions of torch.cuda with which the memory probe limits itself."""


class NoAccelerator(backend_registration._DummyBackendModule):
    def is_available(self) -> bool:
        return False


# For the current accelerator, autograd asks the driver for streams. So the current one must not be CUDA.
backend_registration._setup_privateuseone_for_python_backend("nothing", NoAccelerator())


class ClockEvent:
    """Stands in for torch.cuda.Event. The simulated GPUs finish each operation at once."""

    def __init__(self, *, enable_timing: bool = False) -> None:
        self.has_timing = enable_timing

    def record(self, _stream: Any = None) -> None:
        self.time = time.perf_counter()

    def synchronize(self) -> None:
        assert self.time

    def elapsed_time(self, end: ClockEvent) -> float:
        assert self.has_timing and end.has_timing
        return 1000 * (end.time - self.time)


class FakeGpu(TorchDispatchMode):
    counts_blocking_copies = False
    """Whether `waits` also has the copies to the GPU without `non_blocking`. Building a network makes many."""

    def __init__(self) -> None:
        super().__init__()
        self.waits = Counter[str]()
        self.problems = set[str]()
        self.peak = self.used = 0
        self._storages: dict[int, weakref.ref[Any]] = {}
        self._in_backward = False

    def __enter__(self) -> Self:
        self._patches, self._mode = ExitStack(), FakeTensorMode(allow_non_fake_inputs=True)
        for patch in (
            self._mode,
            torch.autograd.set_multithreading_enabled(False),  # otherwise CUDA's own thread computes gradients
            mock.patch("torch.cuda.amp.common.amp_definitely_not_available", return_value=False),
            mock.patch("torch.cuda.is_bf16_supported", return_value=True),
            mock.patch("torch.cuda.synchronize"),
            mock.patch("torch.cuda.Event", ClockEvent),
            mock.patch.multiple(torch.cuda, current_stream=lambda _: None, device=lambda _: nullcontext()),
            mock.patch("torch.cuda.reset_peak_memory_stats", lambda: setattr(self, "peak", self.used)),
            mock.patch("torch.cuda.max_memory_allocated", lambda: self.peak),
            mock.patch("torch.cuda.memory_allocated", lambda: self.used),
            mock.patch.multiple(torch.cuda, **ALLOCATOR_LIMITS),
            mock.patch.object(torch.Tensor, "pin_memory", lambda tensor: tensor),
            mock.patch.object(FakeTensor, "numpy", _zeros_like),
            # spectral norm initializes each layer with 15 identical iterations
            mock.patch.object(_SpectralNorm, "_power_method", lambda norm, weight, _: POWER_METHOD(norm, weight, 1)),
            # inference mode would hide the operations that others consist of
            mock.patch("torch._C._InferenceMode", lambda _: torch.no_grad()),
            # Module.to swaps tensors only if nothing refers to them
            mock.patch("torch.utils.weakref.getweakrefs", return_value=[]),
            # copies of a network share it
            mock.patch.object(FakeTensorMode, "__deepcopy__", lambda mode, _: mode, create=True),
            mock.patch("torch.autograd.backward", self._during(torch.autograd.backward, backward=True)),
            mock.patch("torch.autograd.grad", self._during(torch.autograd.grad, backward=True)),
            # Within the backward pass, checkpointing computes a part of the forward pass again.
            mock.patch.object(
                _recomputation_hook, "__enter__", self._from_now(_recomputation_hook.__enter__, backward=False)
            ),
            mock.patch.object(
                _recomputation_hook, "__exit__", self._from_now(_recomputation_hook.__exit__, backward=True)
            ),
        ):
            self._patches.enter_context(patch)
        return super().__enter__()

    def __exit__(self, *error: Any) -> None:
        super().__exit__(*error)
        self._patches.close()

    @classmethod
    def counting_uploads(cls, call: Callable[..., Any]) -> Callable[..., Any]:
        def counted(*arguments: Any) -> Any:
            with mock.patch.object(cls, "counts_blocking_copies", new=True):
                return call(*arguments)

        return counted

    def measurements(self) -> dict[str, Any]:
        return {"gigabytes": round(self.peak / 1e9, 1), "waits": dict(self.waits), "problems": sorted(self.problems)}

    def _during(self, call: Any, *, backward: bool) -> Any:
        def run(*arguments: Any, **keywords: Any) -> Any:
            before, self._in_backward = self._in_backward, backward
            try:
                return call(*arguments, **keywords)
            finally:
                self._in_backward = before

        return run

    def _from_now(self, call: Any, *, backward: bool) -> Any:
        def run(*arguments: Any) -> Any:
            self._in_backward = backward
            return call(*arguments)

        return run

    def __torch_dispatch__(self, operation: Any, types: Any, arguments: Any = (), keywords: Any = None) -> Any:
        keywords = dict(keywords or {})
        if operation is READ_A_VALUE:
            if arguments[0].device.type == "cuda":
                self.waits[_line()] += 1
            return 1.0 if arguments[0].is_floating_point() else 1
        if self.counts_blocking_copies and _is_blocking_upload(operation, arguments, keywords):
            self.waits[_line()] += 1
        if self._in_backward:  # autograd itself takes these tensors for those of `meta`, which has no streams
            if operation is ASK_FOR_DEVICE:
                return torch.device("meta")
            if str(keywords.get("device")) == "meta":
                keywords["device"] = torch.device("cuda:0")
        if operation is ASK_FOR_DEVICE and isinstance(arguments[0], FakeTensor):  # most calls, so they skip the rest
            return arguments[0].fake_device
        if operation is torch.ops.aten._amp_update_scale_.default:  # it has no fake form
            return arguments[0]
        if operation in FILL_RANDOMLY and keywords.get("generator") is None:
            return arguments[0]
        call = operation, torch.get_default_dtype(), _describe(arguments), _describe(keywords.items())
        if repeat := _known_calls.get(call):
            result = repeat(arguments, self._mode)
        else:
            result = self._first_call(call, operation, arguments, keywords)
        for tensor in _on_fake_gpu([result]):
            self._count(tensor.untyped_storage())
        return result

    def _first_call(self, call: Any, operation: Any, arguments: Any, keywords: Any) -> Any:
        """Checks the call, and lets FakeTensorMode compute it. That is slow, so simple results are remembered."""
        problems = list(cuda_limits.problems(operation, arguments, _on_fake_gpu(arguments)))
        self.problems.update(f"{_line()}: {operation}: {problem}" for problem in problems)
        if operation is torch.ops.aten.cudnn_grid_sampler.default:  # it has no fake form
            operation, arguments = torch.ops.aten.grid_sampler_2d.default, (*arguments, 0, 0, True)
        if operation is torch.ops.aten._fused_adam_.tensor_lr:  # nor has this
            operation, keywords = torch.ops.aten._fused_adam_.default, keywords | {"lr": 1.0}
        result = operation(*arguments, **keywords)
        tensors = _tensors([*arguments, *keywords.values()])
        if problems or not tensors or len(_on_fake_gpu(tensors)) < len(tensors):
            return result
        results = result if isinstance(result, tuple) else (result,)
        inputs = {tensor.untyped_storage()._cdata for tensor in tensors}
        if result is arguments[0] and torch.Tag.pointwise in operation.tags:
            _known_calls[call] = lambda arguments, _: arguments[0]
        elif operation.is_view and isinstance(result, FakeTensor) and not keywords and not _is_new(result, inputs):
            _known_calls[call] = partial(_view, operation, result.fake_device)
        elif not operation._schema.is_mutable and all(one is None or _is_new(one, inputs) for one in results):
            layouts = [one if one is None else (one.shape, one.stride(), one.dtype, one.fake_device) for one in results]
            _known_calls[call] = partial(_empty_results, layouts, isinstance(result, tuple))
        return result

    def _count(self, storage: torch.UntypedStorage) -> None:
        name = storage._cdata
        if name not in self._storages:
            size = -(-storage.nbytes() // BLOCK) * BLOCK
            self._storages[name] = weakref.ref(storage, lambda _: self._free(name, size))
            self.used += size
            self.peak = max(self.peak, self.used)

    def _free(self, name: int, size: int) -> None:
        if self._storages.pop(name, None) is not None:
            self.used -= size


_known_calls: dict[Any, Callable[[Any, FakeTensorMode], Any]] = {}
"""By an operation and the description of its arguments: a function that returns its result."""


def _is_blocking_upload(operation: Any, arguments: Any, keywords: Any) -> bool:
    is_to_gpu = operation is torch.ops.aten._to_copy.default and str(keywords.get("device")).startswith("cuda")
    return is_to_gpu and not _on_fake_gpu(arguments) and not keywords.get("non_blocking")


def _describe(values: Any) -> tuple[Any, ...]:
    described = []
    for value in values:
        if isinstance(value, torch.Tensor):
            device = value.fake_device if isinstance(value, FakeTensor) else None
            described.append((value.shape, value.stride(), value.storage_offset(), value.dtype, device))
        else:
            described.append(_describe(value) if isinstance(value, list | tuple) else (type(value), value))
    return tuple(described)


def _is_new(result: Any, inputs: set[int]) -> bool:
    """Returns whether a result is a tensor on the GPU with a storage of its own, and of just its size."""
    if not _on_fake_gpu([result]) or not isinstance(result, FakeTensor) or result.storage_offset():
        return False
    storage = result.untyped_storage()
    return storage._cdata not in inputs and storage.nbytes() == result.numel() * result.element_size()


def _empty_results(layouts: list[Any], is_tuple: bool, _arguments: Any, mode: FakeTensorMode) -> Any:
    def empty(shape: Any, strides: Any, dtype: torch.dtype, device: torch.device) -> FakeTensor:
        return FakeTensor(mode, torch.empty_strided(shape, strides, dtype=dtype, device="meta"), device)

    with in_kernel_invocation_manager(mode):
        results = tuple(layout and empty(*layout) for layout in layouts)
    return results if is_tuple else results[0]


def _view(operation: Any, device: torch.device, arguments: Any, mode: FakeTensorMode) -> FakeTensor:
    with in_kernel_invocation_manager(mode):
        return FakeTensor(mode, operation(*arguments), device)


def _line() -> str:
    """The line of the project that runs."""
    own = [frame for frame in traceback.extract_stack() if frame.filename.startswith(SOURCE)]
    return f"{Path(own[-1].filename).relative_to(REPOSITORY)}:{own[-1].lineno}" if own else "elsewhere"


def _on_fake_gpu(values: Any) -> list[FakeTensor]:
    return [one for one in _tensors(values) if isinstance(one, FakeTensor) and one.fake_device.type == "cuda"]


def _zeros_like(tensor: FakeTensor) -> np.ndarray:
    """Stands in for `numpy()`."""
    if tensor.is_cuda:
        raise TypeError("can't convert cuda:0 device type tensor to numpy")
    return np.zeros(tensor.shape, str(tensor.dtype).removeprefix("torch."))


class CpuAsGpu(TorchFunctionMode):
    """Marks the storage of each tensor that would be on the GPU, so its views are there, too.

    Backward passes are not checked.
    """

    MAY_MIX = frozenset({"copy_", "data", "_has_compatible_shallow_copy_type", "expand_as", "view_as", "reshape_as"})
    operations = 0
    """How many operations have read a tensor on the GPU."""

    @contextmanager
    def installed(self) -> Iterator[Self]:
        """Also applies to threads that start from now on.

        Autocast uses the CPU's rules, so that bfloat16 reaches the code.
        """
        autocast, in_thread = torch.autocast.__init__, threading.Thread.run

        def run(thread: threading.Thread) -> None:
            with self:
                in_thread(thread)

        answers = {
            "is_available": True,
            "device_count": 1,
            "is_bf16_supported": True,
            "is_current_stream_capturing": False,
            "get_rng_state": torch.zeros(16, dtype=torch.uint8),
            "set_rng_state": None,
        }
        answers |= {"reset_peak_memory_stats": None, "max_memory_allocated": 1, "max_memory_reserved": 1}
        answers["get_device_properties"] = SimpleNamespace(total_memory=10)
        cuda = {name: lambda *_, answer=answer, **__: answer for name, answer in answers.items()} | ALLOCATOR_LIMITS
        with (
            mock.patch.multiple(torch.cuda, **cuda, synchronize=mock.DEFAULT, Event=ClockEvent, device=mock.DEFAULT),
            mock.patch.multiple(torch.cuda, **fake_graphs.STAND_INS),
            mock.patch.object(
                torch.autocast,
                "__init__",
                lambda own, device_type, *more, **named: autocast(own, "cpu", *more, **named),
            ),
            mock.patch.object(threading.Thread, "run", run),
            # Backward passes run outside of this mode, but what checkpointing computes again must take the same path.
            mock.patch("models.blocks.checkpoint", partial(checkpoint, context_fn=lambda: (nullcontext(), self))),
            quick_bfloat16(),
            self,
        ):
            yield self

    def __torch_function__(self, function: Any, types: Any, arguments: Any = (), keywords: Any = None) -> Any:
        name, keywords = getattr(function, "__name__", ""), dict(keywords or {})
        if name in ("__get__", "__set__"):
            name = getattr(function.__self__, "__name__", "")
        if function is torch.device or name == "_parse_to":
            return function(*arguments, **keywords)
        if name == "pin_memory":
            return arguments[0]
        if name in ("to", "cpu", "cuda", "type_as"):
            return _moved(name, *arguments, **keywords)
        tensors = _tensors([*arguments, *keywords.values()])
        on_gpu = any(map(_is_on_gpu, tensors))
        if on_gpu:
            self.operations += 1
            if name in ("device", "is_cuda", "is_cpu"):
                return {"device": torch.device("cuda:0"), "is_cuda": True, "is_cpu": False}[name]
            self._check(name, arguments, tensors)
        if name == "__getitem__":
            on_gpu = _is_on_gpu(arguments[0])
        if keywords.get("device") is not None and (on_gpu := torch.device(keywords["device"]).type == "cuda"):
            keywords["device"] = "cpu"
            if name in ("as_tensor", "asarray"):  # they may share memory with their argument
                return _moved("cuda", function(*arguments, **keywords))
        if on_gpu and keywords.get("generator") is not None:
            raise RuntimeError(f"{name}: a generator of the CPU cannot fill a tensor on the GPU")
        result = function(*arguments, **keywords)
        if on_gpu and name not in self.MAY_MIX:
            for tensor in _tensors([result]):
                tensor.untyped_storage().on_gpu = True
        return result

    def _check(self, name: str, arguments: Any, tensors: list[torch.Tensor]) -> None:
        """Raises an error where CUDA would. At least one of the tensors is on the GPU."""
        if name in ("numpy", "__array__"):
            raise TypeError("can't convert cuda:0 device type tensor to numpy")
        on_cpu = [tensor for tensor in tensors if not _is_on_gpu(tensor)]
        if not on_cpu or name in self.MAY_MIX:
            return
        if name in ("__getitem__", "__setitem__"):  # indices may be on the CPU, and assigning to a slice is a copy
            target, index, *value = arguments
            wrong = not _is_on_gpu(target) and any(_is_on_gpu(one) and one.dim() for one in _tensors([index]))
            wrong |= bool(_tensors([index])) and any(
                one.dim() and _is_on_gpu(one) != _is_on_gpu(target) for one in _tensors(value)
            )
        else:  # a single number may be on the CPU, unless it is changed or joined
            changed = name.endswith("_") and not name.endswith("__") and not _is_on_gpu(tensors[0])
            wrong = changed or name in ("cat", "stack") or any(tensor.dim() for tensor in on_cpu)
        if wrong:
            raise RuntimeError(f"{name}: expected all tensors to be on the same device, but found cuda:0 and cpu")


def _moved(name: str, tensor: torch.Tensor, *arguments: Any, **keywords: Any) -> torch.Tensor:
    """Does what the method `name` of a tensor does: to, cpu, cuda or type_as."""
    to_gpu = {"cpu": False, "cuda": True}.get(name, _is_on_gpu(tensor))

    def on_cpu(value: Any) -> Any:
        nonlocal to_gpu
        if isinstance(value, torch.Tensor):
            to_gpu = _is_on_gpu(value)
        elif isinstance(value, str | torch.device):
            to_gpu = torch.device(value).type == "cuda"
            return "cpu" if to_gpu else value
        return value

    result = tensor
    if name in ("to", "type_as"):
        result = getattr(tensor, name)(
            *map(on_cpu, arguments), **{key: on_cpu(value) for key, value in keywords.items()}
        )
    if result is tensor and to_gpu != _is_on_gpu(tensor):
        result = tensor.clone()
    result.untyped_storage().on_gpu = to_gpu
    return result


def _is_on_gpu(tensor: torch.Tensor) -> bool:
    return getattr(tensor.untyped_storage(), "on_gpu", False)


def _tensors(values: Any) -> list[torch.Tensor]:
    """The tensors in nested lists. It is much faster than `tree_leaves`."""
    found = []
    for value in values:
        if isinstance(value, torch.Tensor):
            found.append(value)
        elif isinstance(value, list | tuple):
            found += _tensors(value)
    return found
