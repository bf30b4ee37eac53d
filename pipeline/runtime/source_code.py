"""Reads and parses the source of this project without importing it: its modules, their imports and constants."""

import ast
import sys
from collections.abc import Iterable
from contextlib import suppress
from functools import cache, lru_cache
from pathlib import Path

from pipeline import paths

ROOT = paths.CHECKOUT

OWN_PACKAGES = ("pipeline", "models", "vid2vid_apps")

SETTINGS_READERS = {"pipeline.params", "pipeline.params.entry_fields", "pipeline.params.file"}
"""They read the settings, whose values are in the key. The modules that define the settings of a stage do count."""


def all_modules() -> list[str]:
    files = (file.relative_to(ROOT) for package in OWN_PACKAGES for file in (ROOT / package).rglob("*.py"))
    return sorted(".".join(file.with_suffix("").parts).removesuffix(".__init__") for file in files)


def module_file(module: str) -> Path | None:
    """Returns the source file of a module of this project, or None if there is no such module."""
    path = ROOT.joinpath(*module.split("."))
    return next((file for file in (path.with_suffix(".py"), path / "__init__.py") if file.is_file()), None)


@cache
def read_source(module: str) -> str:
    path = module_file(module)
    assert path is not None, module
    return path.read_text(encoding="utf-8")


def edited_since_read(modules: Iterable[str]) -> list[str]:
    """Returns the modules whose files now have other code than when this process has read them."""

    def is_edited(module: str) -> bool:
        file = module_file(module)
        text = file.read_text() if file else ""
        with suppress(SyntaxError):
            is_same = text == read_source(module)
            return not is_same and tree_as_lists(ast.parse(text)) != tree_as_lists(syntax_tree(module))
        return True

    return list(filter(is_edited, modules))


def remember_imported_code() -> None:
    """Reads the source of each module when it is imported.

    From now on, `module_hash` is that of the code which this process has imported, whatever is edited later.
    """
    for module in list(sys.modules):
        _ImportWatcher.find_spec(module)
    sys.meta_path.insert(0, _ImportWatcher)


class _ImportWatcher:
    """An entry of `sys.meta_path`. It reads a module just before Python does, and finds none itself."""

    @staticmethod
    def find_spec(module: str, *_: object) -> None:
        if module.partition(".")[0] in OWN_PACKAGES and module_file(module):
            read_source(module)


@lru_cache(maxsize=32)  # the trees of all modules would slow down the garbage collector by seconds
def syntax_tree(module: str) -> ast.Module:
    return ast.parse(read_source(module))


def read_constant[T](module: str, name: str, default: T) -> T:
    """Returns the value of a line `NAME = ...`.

    The module is not imported, because its libraries may be slow or missing.
    """
    lines = (
        node
        for node in syntax_tree(module).body
        if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == name
    )
    return next((ast.literal_eval(line.value) for line in lines), default)


def imported_modules(module: str) -> frozenset[str]:
    """Returns the modules that a module imports, and those that define the `params.X` that it uses.

    `grimp` does not see these attributes, so an edited setting would count in all stages or in none.
    """
    names, settings = set[str](), set[str]()
    for node in ast.walk(syntax_tree(module)):
        if isinstance(node, ast.Import):
            names.update(alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module == "pipeline.params":
            settings.update(alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module:
            names.update(_imported_from(node.module, [alias.name for alias in node.names]))
        elif isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name) and node.value.id == "params":
            settings.add(node.attr)
    names.update(defining for name in settings if (defining := _modules_of_settings().get(name)))
    return frozenset(names - SETTINGS_READERS)


@cache
def _modules_of_settings() -> dict[str, str]:
    """Maps each name in `pipeline.params` to its module, so that an edited setting counts only in its own stages."""
    modules: dict[str, str] = {}
    for file in (ROOT / "pipeline" / "params").glob("[!_]*.py"):
        module = f"pipeline.params.{file.stem}"
        for node in syntax_tree(module).body:
            if isinstance(node, ast.ClassDef | ast.FunctionDef):
                modules[node.name] = module
            elif isinstance(node, ast.Assign | ast.AnnAssign):
                targets = node.targets if isinstance(node, ast.Assign) else [node.target]
                modules |= {target.id: module for target in targets if isinstance(target, ast.Name)}
    return modules


def _imported_from(module: str, names: list[str]) -> set[str]:
    """Returns the modules that `from module import names` imports.

    Both `from pipeline.io import arrays` and `from pipeline.io.arrays import reading` import pipeline.io.arrays.
    """
    if module.split(".")[0] not in OWN_PACKAGES:
        return {module}
    return {f"{module}.{name}" if module_file(f"{module}.{name}") else module for name in names}


def tree_as_lists(node: object) -> object:
    """Converts a syntax tree to lists, without docstrings and empty fields, which newer Pythons add."""
    if isinstance(node, list):
        return [tree_as_lists(child) for child in node if not _is_docstring(child)]
    if isinstance(node, ast.AST):
        fields = [
            [name, tree_as_lists(value)] for name, value in ast.iter_fields(node) if value is not None and value != []
        ]
        return [type(node).__name__, *fields]
    return node if isinstance(node, str | int) else repr(node)


def _is_docstring(node: object) -> bool:
    return isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)
