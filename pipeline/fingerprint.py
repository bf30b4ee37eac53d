"""Finds the code and the libraries that a stage runs, and tells whether that code has been edited.

Released code does not count in a key: each stage has a version, which rises when its results change (see
engine/stages.py). But if somebody has edited a module that the stage reaches, the hash of that module counts.
released.csv has the hashes of all modules that give the results of these versions; `make release-hashes` writes it.
Comments, docstrings and formatting do not matter.
"""

import ast
import csv
import hashlib
import json
import runpy
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from dataclasses import asdict, dataclass
from functools import cache
from importlib.metadata import PackageNotFoundError, version
from importlib.util import cache_from_source, find_spec
from pathlib import Path
from typing import Any, TypeVar

T = TypeVar("T")
Node = TypeVar("Node")

ROOT = Path(__file__).parents[1]
OWN_PACKAGES = ("pipeline", "models")
DATA_ENDINGS = (".css", ".csv", ".j2", ".js", ".yaml")
"""Extensions of data files that belong to a module: see `data_files`."""
NOT_INSTALLED = "not installed"

RELEASED = Path(__file__).with_name("released.csv")
"""The columns are module, hash, and the VERSION of a back-end. engine/release_hashes.py writes it."""

SETTINGS_READERS = {"pipeline.params", "pipeline.params.entry", "pipeline.params.file"}
"""They read the settings, whose values are in the key. The modules that define the settings of a stage do count."""

COMPUTING = {
    name: name for name in ("av", "numpy", "torch", "torchvision", "scipy", "ptlflow", "detectron2", "pyopenpose")
}
COMPUTING |= {"cv2": "opencv-python-headless", "dlib": "dlib-bin", "skimage": "scikit-image", "PIL": "pillow"}
COMPUTING |= {"densepose": "detectron2-densepose", "ai_edge_litert": "ai-edge-litert", "timm": "timm"}
COMPUTING |= {"scenedetect": "scenedetect-headless", "transformers": "transformers", "torchmetrics": "torchmetrics"}
"""Import name -> package, for all libraries whose version can change a result."""


def key_of(fields: dict[str, Any]) -> str:
    """Returns the sha256 of the fields as JSON."""
    return hashlib.sha256(_as_json(fields)).hexdigest()


def keys_with(fields: dict[str, Any], name: str, numbers: Iterable[int]) -> Iterator[str]:
    """Yields `key_of({**fields, name: number})` for each number. The text before the number is hashed only once."""
    marker = "\0number"
    before, _, after = _as_json({**fields, name: marker}).rpartition(_as_json(marker))
    start = hashlib.sha256(before)
    for number in numbers:
        whole = start.copy()
        whole.update(b"%d%s" % (number, after))
        yield whole.hexdigest()


def _as_json(value: Any) -> bytes:
    return json.dumps(value, sort_keys=True, separators=(",", ":")).encode()


def file_sha256(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def reached(starts: Iterable[Node], neighbours: Callable[[Node], Iterable[Node]]) -> set[Node]:
    """Returns all nodes of a graph that can be reached from `starts`, including `starts`."""
    visited: set[Node] = set()
    todo = list(starts)
    while todo:
        node = todo.pop()
        if node not in visited:
            visited.add(node)
            todo += neighbours(node)
    return visited


def reached_modules(*roots: str) -> list[str]:
    """Returns all modules of this project that `roots` import directly or indirectly, also inside functions.

    Modules that are imported by name, such as back-ends, must be among `roots`.
    """

    def own_imports(module: str) -> list[str]:
        return [name for name in _summary(module).imports if name.split(".")[0] in OWN_PACKAGES]

    return sorted(reached(roots, own_imports))


def edited(modules: Iterable[str]) -> dict[str, str]:
    """Returns the modules that differ from the released ones, with their hashes."""
    released = _released()
    return {module: code_hash for module in modules if (code_hash := module_hash(module)) != released.get(module)}


def module_hash(module: str) -> str:
    """Returns a hash of the module and its data files."""
    return _summary(module).hash


@dataclass(frozen=True)
class _ModuleSummary:
    hash: str
    imports: list[str]


@cache
def _summary(module: str) -> _ModuleSummary:
    """Returns the hash and the imports of a module.

    Parsing a hundred modules would take a second in each stage, so this is cached in __pycache__, if possible.
    """
    data = {file.name: file_sha256(file) for file in data_files(module)}
    key = key_of({"source": _source(module), "data": data, "context": _context()})
    kept = Path(cache_from_source(str(module_file(module)))).with_suffix(".json")
    with suppress(OSError, ValueError, KeyError):  # missing, half written, or out of date
        return _ModuleSummary(**json.loads(kept.read_text())[key])
    code = _without_comments(syntax_tree(module))
    summary = _ModuleSummary(hash=key_of({"code": code, "data": data})[:16], imports=sorted(_imports(module)))
    with suppress(OSError):
        kept.parent.mkdir(exist_ok=True)
        kept.write_text(json.dumps({key: asdict(summary)}))
    return summary


@cache
def _context() -> str:
    """Returns a hash of what a summary depends on besides its module: this code, the list of modules, the settings."""
    modules = all_modules()
    settings = [_source(module) for module in modules if module.startswith("pipeline.params.")]
    code = [_source(module) for module in ("pipeline.fingerprint", "pipeline.source_code")]
    return key_of({"code": code, "modules": modules, "settings": settings})


@cache
def _released() -> dict[str, str]:
    with RELEASED.open(newline="", encoding="utf-8") as file:
        return {row["module"]: row["hash"] for row in csv.DictReader(file)}


def all_modules() -> list[str]:
    files = (file.relative_to(ROOT) for package in OWN_PACKAGES for file in (ROOT / package).rglob("*.py"))
    return sorted(".".join(file.with_suffix("").parts).removesuffix(".__init__") for file in files)


def data_files(module: str) -> list[Path]:
    """Returns files with the same name as the module but another extension, such as page.html.j2 for page.py."""
    path = module_file(module)
    assert path is not None, module
    return sorted(file for file in path.parent.glob(f"{module.rpartition('.')[2]}.*") if file.suffix in DATA_ENDINGS)


def library_versions(modules: list[str]) -> dict[str, str]:
    """Returns the versions of the libraries in COMPUTING that the modules import."""
    imported = {name.split(".")[0] for module in modules for name in _summary(module).imports}
    return versions_of(imported & COMPUTING.keys())


def versions_of(imported: Iterable[str]) -> dict[str, str]:
    return {COMPUTING[name]: _version(name) for name in sorted(imported)}


@cache
def _version(name: str) -> str:
    try:
        return version(COMPUTING[name])
    except PackageNotFoundError:  # built from source, without a package
        return "unknown" if find_spec(name) else NOT_INSTALLED


def module_file(module: str) -> Path | None:
    """Returns the source file of a module of this project, or None if there is no such module."""
    path = ROOT.joinpath(*module.split("."))
    return next((file for file in (path.with_suffix(".py"), path / "__init__.py") if file.is_file()), None)


@cache
def _source(module: str) -> str:
    path = module_file(module)
    assert path is not None, module
    return path.read_text()


def edited_since_read(modules: Iterable[str]) -> list[str]:
    """Returns the modules whose files now have other code than when this process has read them."""

    def is_edited(module: str) -> bool:
        file = module_file(module)
        text = file.read_text() if file else ""
        with suppress(SyntaxError):
            is_same = text == _source(module)
            return not is_same and _without_comments(ast.parse(text)) != _without_comments(syntax_tree(module))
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
            _source(module)


@cache
def syntax_tree(module: str) -> ast.Module:
    return ast.parse(_source(module))


def constant(module: str, name: str, default: T) -> T:
    """Returns the value of a line `NAME = ...`.

    The module is not imported, because its libraries may be slow or missing.
    """
    lines = (
        node
        for node in syntax_tree(module).body
        if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == name
    )
    return next((ast.literal_eval(line.value) for line in lines), default)


def _imports(module: str) -> frozenset[str]:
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
    names.update(defining for name in settings if (defining := _settings().get(name)))
    return frozenset(names - SETTINGS_READERS)


@cache
def _settings() -> dict[str, str]:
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
    submodules = {f"{module}.{name}" for name in names if module_file(f"{module}.{name}") is not None}
    return submodules if len(submodules) == len(names) else submodules | {module}


def _without_comments(node: object) -> object:
    """Converts a syntax tree to lists, without docstrings and empty fields, which newer Pythons add."""
    if isinstance(node, list):
        return [_without_comments(child) for child in node if not _is_docstring(child)]
    if isinstance(node, ast.AST):
        fields = [
            [name, _without_comments(value)]
            for name, value in ast.iter_fields(node)
            if value is not None and value != []
        ]
        return [type(node).__name__, *fields]
    return node if isinstance(node, str | int) else repr(node)


def _is_docstring(node: object) -> bool:
    return isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)


if __name__ == "__main__":
    runpy.run_module("pipeline.engine.release_hashes", run_name="__main__")
