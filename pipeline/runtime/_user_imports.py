"""Finds the user's modules that a file imports. It runs no code, because a cache key is needed before the libraries."""

import ast
import os
from collections.abc import Iterator
from pathlib import Path

from pipeline.runtime.graphs import reachable
from pipeline.runtime.source_code import OWN_PACKAGES, ROOT


def find_imports(file: Path) -> list[Path]:
    """Returns the files that it imports, also indirectly, from its folder and from those that it adds to `sys.path`."""
    folders, ours = [file.parent], [ROOT / package for package in (*OWN_PACKAGES, "flows", "vid2vid")]

    def imported_by(module: Path) -> list[Path]:
        nodes = _nodes(module)
        if any(isinstance(node, ast.Attribute) and ast.unparse(node) == "sys.path" for node in nodes):
            folders.extend(_named_folders(module, nodes))
        found = (Path(os.path.normpath(one)) for node in nodes for one in _candidates(node, module, folders))
        return [one for one in found if one.is_file() and not any(map(one.absolute().is_relative_to, ours))]

    return sorted(set(reachable([file], imported_by)) - {file})


def _nodes(file: Path) -> list[ast.AST]:
    try:
        return [*ast.walk(ast.parse(file.read_bytes()))]
    except OSError, SyntaxError, ValueError:  # the import reports it
        return []


def _named_folders(file: Path, nodes: list[ast.AST]) -> list[Path]:
    """Returns the folders that a file may add to `sys.path`: those that its strings name, alone or in pairs."""
    texts = {node.value for node in nodes if isinstance(node, ast.Constant) and isinstance(node.value, str)}
    folders = {Path(), file.parent, file.parent.parent}
    for _ in range(2):
        folders |= set(filter(os.path.isdir, [folder / text for folder in folders for text in texts]))
    return sorted(folders)


def _candidates(node: ast.AST, module: Path, folders: list[Path]) -> Iterator[Path]:
    """Yields the files that an import statement would run, if they exist."""
    names = []
    if isinstance(node, ast.Import):
        names = [alias.name for alias in node.names]
    elif isinstance(node, ast.ImportFrom):
        names = [f"{node.module or ''}.{alias.name}".strip(".") for alias in node.names]
        folders = [module.parent.joinpath(*[".."] * (node.level - 1))] if node.level else folders
    for name in names:
        for path in folders:
            for part in name.split("."):
                path /= part
                yield from (path.with_suffix(".py"), path / "__init__.py")
