"""Which processes train together, when a process ends, and how torch computes.

Imports torch only when needed: that takes seconds.
"""

import atexit
import ctypes
import gc
import os
import signal
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ProcessPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from importlib.machinery import ModuleSpec, PathFinder
from multiprocessing import get_context
from threading import Lock, Thread
from types import ModuleType
from typing import Any

from pipeline.errors import InputError

SAVE_SECONDS = 60
"""After SIGTERM, a training has this long to finish a step and save a checkpoint."""

_MAIN_MODULE_LOCK = Lock()


@dataclass(frozen=True)
class Process:
    """One of the processes that train together, in torchrun's terms."""

    rank: int
    """Number of this process, from 0."""
    world_size: int
    """Number of processes on all machines."""
    local_world_size: int
    """Number of processes on this machine."""


def this_process() -> Process:
    """Reads the variables that torchrun sets. Without them, this process trains alone."""
    names = ("RANK", "WORLD_SIZE", "LOCAL_WORLD_SIZE")
    if not all(name in os.environ for name in names):
        return Process(rank=0, world_size=1, local_world_size=1)
    return Process(*(int(os.environ[name]) for name in names))


def torchrun(processes: int, threads: int, arguments: list[str]) -> bool:
    """Runs a program in several processes on this machine. Returns whether all have succeeded.

    `arguments`: further options of torchrun, and the program.
    A signal is passed on to the processes, and has its usual effect when they have ended.
    """
    from torch.distributed.elastic.multiprocessing.api import SignalException
    from torch.distributed.elastic.multiprocessing.errors import ChildFailedError
    from torch.distributed.run import main

    os.environ.setdefault("OMP_NUM_THREADS", str(threads))
    handlers = {number: signal.getsignal(number) for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP)}
    received = None
    try:
        main(["--standalone", f"--nproc-per-node={processes}", f"--shutdown-timeout={SAVE_SECONDS}", *arguments])
    except ChildFailedError:  # the processes have told the reason
        return False
    except SignalException as stopped:
        received = stopped.sigval
    finally:
        for number, handler in handlers.items():  # torchrun leaves its own
            signal.signal(number, handler)
    if received:
        signal.raise_signal(received)
    return received is None


def terminate_when(ended: Callable[[], bool]) -> None:
    """Sends SIGTERM to this process when nobody waits for it any longer. Otherwise it would go on in the background."""

    def watch() -> None:
        while not ended():
            time.sleep(1)
        os.kill(os.getpid(), signal.SIGTERM)

    Thread(target=watch, daemon=True).start()


def keep_memory() -> None:
    """Keeps freed memory for the next arrays.

    Otherwise, Linux hands out the same pages again in each step, and fills them with zeros.
    """
    with suppress(AttributeError):  # only glibc has `mallopt`
        for option in (-1, -3):  # M_TRIM_THRESHOLD and M_MMAP_THRESHOLD
            ctypes.CDLL(None).mallopt(option, 2**30)


def release_memory() -> None:
    """Gives the memory that `keep_memory` has kept back to the system."""
    gc.collect()
    with suppress(AttributeError):
        ctypes.CDLL(None).malloc_trim(0)


@contextmanager
def fast_imports() -> Iterator[None]:
    """Keeps the garbage collector away from the objects of imported modules.

    It would search them again and again: a second for torch.
    """
    num_modules, was_enabled = len(sys.modules), gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if len(sys.modules) > num_modules:  # frozen garbage is never freed, so this must not happen for each job
            gc.freeze()
            atexit.register(gc.unfreeze)  # triton warns about objects that are left at the exit
        if was_enabled:
            gc.enable()


def require_gpus(number: int) -> None:
    """Raises InputError unless there are this many GPUs, and torch can compute on the one of this process."""
    import torch

    if not torch.cuda.is_available():
        if torch.__version__.endswith("+cpu"):
            raise InputError(
                "this build of torch is for CPUs: run `make install TORCH=cuda`, or set machine.device to cpu"
            )
        raise InputError("torch finds no GPU with a working driver: set machine.device to cpu")
    if (available := torch.cuda.device_count()) < number:
        raise InputError(f"machine.devices is {number}, but torch finds {available} GPUs")
    gpu = int(os.environ.get("LOCAL_RANK", 0))
    try:  # is_available() is also true for a GPU that this build of torch has no kernels for
        torch.ones(1, device=f"cuda:{gpu}").add(1).item()
    except RuntimeError as error:
        raise InputError(_why_unusable(gpu, str(error).partition("\n")[0])) from None


def require_gpus_for_others(number: int) -> None:
    """Checks as `require_gpus` does, but in a process that ends, so that no context stays on the GPU.

    In the compute mode "exclusive process", a context would lock the workers out.
    """
    with ProcessPoolExecutor(1, get_context("spawn")) as process:
        with hiding_main_module():
            check = process.submit(require_gpus, number)
        check.result()


@contextmanager
def hiding_main_module() -> Iterator[None]:
    """Keeps a new process from running the main module again: all of Prefect, or a script that starts a run."""
    with _MAIN_MODULE_LOCK:
        main, sys.modules["__main__"] = sys.modules["__main__"], ModuleType("__main__")
        try:
            yield
        finally:
            sys.modules["__main__"] = main


def half_precision() -> str:
    """Returns the `train.precision` of 16 bits that suits the GPU.

    GPUs before Ampere only emulate bfloat16. Their convolutions then do without cuDNN, and need far more memory.
    """
    import torch

    return "bfloat16" if torch.cuda.is_bf16_supported(including_emulation=False) else "float16"


def _why_unusable(gpu: int, error: str) -> str:
    import torch

    if "no kernel image" not in error:
        return f"torch cannot compute on GPU {gpu} ({error}): check it with nvidia-smi, or set machine.device to cpu"
    major, minor = torch.cuda.get_device_capability(gpu)
    if (major, minor) < (5, 0):
        advice = "no supported version of torch has any, so"
    elif (major, minor) < (7, 5):  # CUDA 13 has dropped these
        index = "https://download.pytorch.org/whl/cu126"
        advice = (
            "install its build for CUDA 12.6 (pip install --force-reinstall 'torch<2.16' torchvision "
            f"--index-url {index}), or"
        )
    else:
        advice = "install a build for a newer CUDA (https://pytorch.org/get-started/locally), or"
    card = f"{torch.cuda.get_device_name(gpu)} (compute capability {major}.{minor})"
    return f"torch {torch.__version__} has no kernels for {card}: {advice} set machine.device to cpu"


def make_reproducible(device: str, threads: int) -> None:
    """Makes torch deterministic, and sets its number of threads, on which results may depend."""
    import torch

    keep_memory()
    torch.set_num_threads(threads)
    # use_deterministic_algorithms does the same, but imports torch's compiler, which takes three seconds.
    # On a GPU, some operations have no deterministic version.
    torch.set_deterministic_debug_mode("error" if device == "cpu" else "default")
    # it would take a tenth of a training's time
    torch.utils.deterministic.fill_uninitialized_memory = False  # type: ignore[attr-defined]


@contextmanager
def reproducible_torch(device: str, threads: int) -> Iterator[None]:
    """Applies `make_reproducible` for the block, without importing torch.

    If the block imports it, it is set up as a part of that import.
    """
    hook = _AfterImport("torch", partial(make_reproducible, device, threads))
    if "torch" in sys.modules:
        hook.set_up()
    sys.meta_path.insert(0, hook)
    try:
        yield
    finally:
        sys.meta_path.remove(hook)


@dataclass(eq=False)
class _AfterImport:
    """An entry of `sys.meta_path`.

    It calls `set_up` when Python has loaded the module, before the import statement returns.
    """

    module: str
    set_up: Callable[[], None]

    def find_spec(self, name: str, path: Any, target: ModuleType | None = None) -> ModuleSpec | None:
        if name != self.module:
            return None
        spec = PathFinder.find_spec(name, path, target)
        assert spec and spec.loader, f"{name} is not on sys.path"
        load = spec.loader.exec_module

        def load_and_set_up(module: ModuleType) -> None:
            with fast_imports():
                load(module)
            self.set_up()

        spec.loader.exec_module = load_and_set_up  # type: ignore[method-assign]
        return spec
