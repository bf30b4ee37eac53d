"""Keeps the modules that a user's file imports apart from ours, and from those of other such files.

While the file's code runs, its own package `models` takes the place of ours in `sys.modules`. The modules of other
files are hidden then, because two cloned repositories may both have a package such as `utils`.
"""

import importlib
import site
import sys
import sysconfig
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

from pipeline import paths
from pipeline.runtime.source_code import OWN_PACKAGES, ROOT

NAME = "models"

_lock = RLock()
_finders: dict[Path, UserModules] = {}


def finder_for(file: Path) -> UserModules:
    """Returns the one finder for the imports of a user's file."""
    file = file.absolute()
    return _finders.get(file) or _finders.setdefault(file, UserModules(file.parent))


class UserModules(Loader):
    """Finds and loads the package `models` of one file, as an entry of `sys.meta_path`."""

    def __init__(self, folder: Path) -> None:
        self.folders = [str(paths.normalized(folder))]
        """The folders to search: those that the file has added to `sys.path`, then its own."""
        self._first: list[str] = []
        """The folders that the file has put at the start of `sys.path`."""
        self._theirs: dict[str, ModuleType] = {}
        self._ours: dict[str, ModuleType] = {}
        self._path: list[str] = []
        self._imported: dict[str, ModuleType] = {}
        """The modules that the file has imported, apart from installed ones."""

    @contextmanager
    def importable(self) -> Iterator[None]:
        """Lets `import models` find the file's package, within the `with` block."""
        others = {folder for finder in list(_finders.values()) for folder in finder.folders} - set(self.folders)
        with _lock, _hiding(set(filter(_is_of_user, others)) - {str(ROOT)}):
            importlib.import_module(NAME)
            self._ours, self._path = _take_modules(), list(sys.path)
            sys.modules.update(self._theirs)
            sys.path[:0] = [folder for folder in self._first if folder not in sys.path]
            sys.path += [folder for folder in self.folders if folder not in sys.path]  # they hide no library
            sys.meta_path.insert(0, self)
            before = set(sys.modules)
            try:
                yield
            finally:
                sys.meta_path.remove(self)
                if new := sys.modules.keys() - before:
                    self._imported |= {name: module for name, module in _modules_from().items() if name in new}
                self._restore()

    def _restore(self) -> None:
        if sys.modules.get(NAME) is not self._ours[NAME]:
            self._theirs = _take_modules()
            sys.modules.update(self._ours)
        sys.path[:] = [folder if folder in self._path else str(paths.normalized(folder)) for folder in sys.path]
        self.folders = self._added_folders()
        self._first = list(takewhile(lambda folder: folder not in self._path, sys.path))
        # New processes inherit the path, and must find our package.
        others = [folder for folder in self.folders if folder not in self._path and not _has_models(folder)]
        sys.path[:] = [folder for folder in sys.path if folder in self._path or folder in others]

    def _added_folders(self) -> list[str]:
        return list(dict.fromkeys([*(folder for folder in sys.path if folder not in self._path), *self.folders]))

    def imported_files(self) -> set[Path]:
        """Returns the files of the modules that the file has imported, also after `build`."""
        modules = self._imported | _modules_from(self.folders.__contains__)
        files = {paths.normalized(file) for module in modules.values() if (file := getattr(module, "__file__", None))}
        ours = [ROOT / package for package in (*OWN_PACKAGES, "flows", "vid2vid")]
        return {file for file in files if file.is_file() and not any(map(file.is_relative_to, ours))}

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
        folders = [*self._added_folders(), *filter(_is_of_user, sys.path)]  # ONNX Runtime adds one with `models`
        spec = PathFinder.find_spec(NAME, [*filter(_has_models, folders)][:1])
        if spec and spec.submodule_search_locations:  # without an __init__.py, Python would search sys.path again
            spec.submodule_search_locations = list(spec.submodule_search_locations)
        return spec or ModuleSpec(NAME, self)

    def exec_module(self, module: ModuleType) -> None:
        """Gives our package to a file that has none of its own."""
        sys.modules.update(self._ours)


def _has_models(folder: str) -> bool:
    """Returns whether the folder has somebody else's module or package `models`. Weights alone are no package."""
    has_code = Path(folder, f"{NAME}.py").is_file() or any(Path(folder, NAME).rglob("*.py"))
    return has_code and Path(folder).resolve() != ROOT.resolve()


@cache
def _is_of_user(folder: str) -> bool:
    """Returns False for the folders of installed packages, and for caches such as that of torch.hub."""
    libraries = [sysconfig.get_path("stdlib"), site.getusersitepackages(), *site.getsitepackages(), "~/.cache"]
    return not any(Path(folder).resolve().is_relative_to(Path(one).expanduser().resolve()) for one in libraries)


def _import_root(module: object) -> str | None:
    """Returns the folder of `sys.path` in which a top-level module or package was found."""
    spec = vars(module).get("__spec__") if isinstance(module, ModuleType) else None
    if not spec:
        return None
    location = next(iter(spec.submodule_search_locations or ()), spec.origin if spec.has_location else None)
    return str(paths.normalized(location).parent) if location else None


def _modules_from(is_wanted: Callable[[str], bool] = bool) -> dict[str, ModuleType]:
    """Returns the imported modules that are not installed, and whose package was found in a wanted folder."""
    modules = dict(sys.modules)
    roots = {name: _import_root(module) for name, module in modules.items() if "." not in name}
    packages = {name for name, root in roots.items() if root and is_wanted(root) and _is_of_user(root)}
    return {name: module for name, module in modules.items() if name.partition(".")[0] in packages}


@contextmanager
def _hiding(folders: set[str]) -> Iterator[None]:
    """Hides these folders and their modules in the block. Those whose names it has taken stay hidden."""
    hidden = {name: sys.modules.pop(name) for name in _modules_from(folders.__contains__)} if folders else {}
    entries = [(place, folder) for place, folder in enumerate(sys.path) if folder in folders]
    sys.path[:] = [folder for folder in sys.path if folder not in folders]
    try:
        yield
    finally:
        for place, folder in entries:
            if folder not in sys.path:
                sys.path.insert(place, folder)
        sys.modules.update({name: one for name, one in hidden.items() if name.partition(".")[0] not in sys.modules})


def _take_modules() -> dict[str, ModuleType]:
    return {name: sys.modules.pop(name) for name in list(sys.modules) if name.partition(".")[0] == NAME}
