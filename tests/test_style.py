"""Rules of CONTRIBUTING.md that ruff does not check."""

import ast
import re
import subprocess
from collections import Counter
from functools import cache

from pipeline.runtime import source_code
from pipeline.runtime.source_code import syntax_tree
from tests.conftest import REPOSITORY

CHECKED = ast.ClassDef, ast.IfExp
COPIED_TO_USERS = "pipeline.inference.onnx.run_model"


@cache
def checked_nodes():
    trees = ((module, syntax_tree(module)) for module in source_code.all_modules())
    return [(module, node) for module, tree in trees for node in ast.walk(tree) if type(node) in CHECKED]


def nodes(kind):
    assert kind in CHECKED
    return [(module, node) for module, node in checked_nodes() if isinstance(node, kind)]


def test_a_class_name_occurs_once():
    names = Counter(node.name.lstrip("_") for module, node in nodes(ast.ClassDef) if module != COPIED_TO_USERS)
    assert [name for name, count in names.items() if count > 1] == []


def test_packages_define_no_functions():
    packages = [module for module in source_code.all_modules() if source_code.module_file(module).name == "__init__.py"]
    assert [
        name for name in packages if any(isinstance(node, ast.FunctionDef) for node in syntax_tree(name).body)
    ] == []


def test_conditional_expressions_are_not_nested():
    def is_nested(outer):
        return any(isinstance(node, ast.IfExp) and node is not outer for node in ast.walk(outer))

    assert [f"{module}:{node.lineno}" for module, node in nodes(ast.IfExp) if is_nested(node)] == []


def test_no_file_imports_from_a_test_module():
    """Shared helpers belong in tests/support/."""
    files = [file for folder in ("tests", "benchmarks", "docs") for file in (source_code.ROOT / folder).rglob("*.py")]
    imports = [
        f"{file}:{node.lineno}"
        for file in files
        if re.search(r"(?<!def )\btest_", file.read_text())
        for node in ast.walk(ast.parse(file.read_bytes()))
        if isinstance(node, ast.Import | ast.ImportFrom) and re.search(r"\btest_", ast.unparse(node))
    ]
    assert imports == []


def test_a_checkout_is_small():
    tracked = subprocess.check_output(["git", "ls-files", "-z"], cwd=REPOSITORY, text=True).split("\0")
    assert sum(file.stat().st_size for name in tracked if (file := REPOSITORY / name).is_file()) < 45_000_000
