"""Makes torch compute reproducibly, also if a stage imports it only later."""

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from importlib.machinery import ModuleSpec, PathFinder
from types import ModuleType
from typing import Any

from pipeline.runtime.allocator import fast_imports, keep_memory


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
