"""Lets a user's back-end import its own package `models`, although vid2vid has one of that name.

While code of the back-end runs, its package takes the place of ours in `sys.modules`.
"""

import importlib
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cache
from importlib.abc import Loader
from importlib.machinery import ModuleSpec, PathFinder
from itertools import takewhile
from pathlib import Path
from threading import RLock
from types import ModuleType
from typing import Any

from pipeline.runtime.source_code import ROOT

NAME = "models"

_lock = RLock()


@cache
def finder_for(backend: Path) -> "OwnModels":
    """Returns the one finder for the package beside a back-end. `backend` is the absolute path of its file."""
    return OwnModels(backend.parent)


class OwnModels(Loader):
    """Finds and loads the package `models` of one back-end, as an entry of `sys.meta_path`."""

    def __init__(self, folder: Path) -> None:
        self._folders = [str(folder)]
        """The folders to search: those that the back-end has added to `sys.path`, then its own."""
        self._first: list[str] = []
        """The folders that the back-end has put at the start of `sys.path`."""
        self._theirs: dict[str, ModuleType] = {}
        self._ours: dict[str, ModuleType] = {}
        self._path: list[str] = []

    @contextmanager
    def importable(self) -> Iterator[None]:
        """Lets `import models` find the back-end's package, within the `with` block."""
        with _lock:
            importlib.import_module(NAME)
            self._ours, self._path = _take_modules(), list(sys.path)
            sys.modules.update(self._theirs)
            sys.path[:0] = [folder for folder in self._first if folder not in sys.path]
            sys.path += [folder for folder in self._folders if folder not in sys.path]  # they hide no library
            sys.meta_path.insert(0, self)
            try:
                yield
            finally:
                sys.meta_path.remove(self)
                self._restore()

    def _restore(self) -> None:
        if sys.modules.get(NAME) is not self._ours[NAME]:
            self._theirs = _take_modules()
            sys.modules.update(self._ours)
        self._folders = self._added_folders()
        self._first = list(takewhile(lambda folder: folder not in self._path, sys.path))
        # New processes inherit the path, and must find our package.
        others = [folder for folder in self._folders if folder not in self._path and not _has_models(folder)]
        sys.path[:] = [folder for folder in sys.path if folder in self._path or folder in others]

    def _added_folders(self) -> list[str]:
        return list(dict.fromkeys([*(folder for folder in sys.path if folder not in self._path), *self._folders]))

    def wrap_calls(self, function: Callable[..., Any]) -> Callable[..., Any]:
        """Returns a function that can import the package when it is called, or later if it is a generator."""

        def call(*arguments: Any, **keywords: Any) -> Any:
            with self.importable():
                result = function(*arguments, **keywords)
            return iter(self.wrap_calls(lambda: next(result, None)), None) if isinstance(result, Iterator) else result

        return call

    def find_spec(self, name: str, path: Any, target: ModuleType | None = None) -> ModuleSpec | None:
        if name != NAME:
            return None
        spec = PathFinder.find_spec(NAME, [*filter(_has_models, [*self._added_folders(), *sys.path])][:1])
        if spec and spec.submodule_search_locations:  # without an __init__.py, Python would search sys.path again
            spec.submodule_search_locations = list(spec.submodule_search_locations)
        return spec or ModuleSpec(NAME, self)

    def exec_module(self, module: ModuleType) -> None:
        """Gives our package to a back-end that has none of its own."""
        sys.modules.update(self._ours)


def _has_models(folder: str) -> bool:
    """Returns whether the folder has somebody else's module or package `models`. Weights alone are no package."""
    has_code = Path(folder, f"{NAME}.py").is_file() or any(Path(folder, NAME).rglob("*.py"))
    return has_code and Path(folder).resolve() != ROOT.resolve()


def _take_modules() -> dict[str, ModuleType]:
    return {name: sys.modules.pop(name) for name in list(sys.modules) if name.partition(".")[0] == NAME}
