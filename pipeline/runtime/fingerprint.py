"""Finds the code and the libraries that a stage runs, and tells whether that code has been edited.

Released code does not count in a key: each stage has a version, which rises when its results change (see
engine/stages.py). But if somebody has edited a module that the stage reaches, the hash of that module counts.
released.csv has the hashes of all modules that give the results of these versions; `make release-hashes` writes it.
Comments, docstrings and formatting do not matter. Nor does a module that declares `CHANGES_RESULTS = False`.
"""

import csv
import json
from collections.abc import Collection, Iterable
from contextlib import suppress
from dataclasses import asdict, dataclass
from functools import cache
from importlib.metadata import PackageNotFoundError, version
from importlib.util import cache_from_source, find_spec
from pathlib import Path

from pipeline.runtime.graphs import reachable
from pipeline.runtime.hashing import file_sha256, key_of
from pipeline.runtime.source_code import (
    OWN_PACKAGES,
    all_modules,
    imported_modules,
    module_file,
    read_constant,
    read_source,
    syntax_tree,
    tree_as_lists,
)

DATA_ENDINGS = (".css", ".csv", ".j2", ".js", ".yaml")
"""Extensions of data files that belong to a module: see `data_files`."""
NOT_INSTALLED = "not installed"

RELEASED = Path(__file__).with_name("released.csv")
"""The columns are module, hash, and the VERSION of a backend. engine/cache/release_hashes.py writes it."""


COMPUTING = {
    name: name for name in ("av", "numpy", "torch", "torchvision", "scipy", "ptlflow", "detectron2", "pyopenpose")
}
COMPUTING |= {"cv2": "opencv-python-headless", "dlib": "dlib-bin", "skimage": "scikit-image", "PIL": "pillow"}
COMPUTING |= {"densepose": "detectron2-densepose", "ai_edge_litert": "ai-edge-litert", "timm": "timm"}
COMPUTING |= {"scenedetect": "scenedetect-headless", "transformers": "transformers", "torchmetrics": "torchmetrics"}
COMPUTING |= {"sklearn": "scikit-learn", "torch_fidelity": "torch-fidelity"}
"""Import name -> package, for all libraries whose version can change a result."""


def reached_modules(*roots: str, skipped: Collection[str] = ()) -> list[str]:
    """Returns all modules of this project that `roots` import directly or indirectly, also inside functions.

    Modules that are imported by name, such as backends, must be among `roots`.
    """

    def own_imports(module: str) -> list[str]:
        return [name for name in _summary(module).imports if name.split(".")[0] in OWN_PACKAGES and name not in skipped]

    return sorted(reachable(roots, own_imports))


def edited_modules(modules: Iterable[str]) -> dict[str, str]:
    """Returns the modules that differ from the released ones, with their hashes."""
    released = _released()
    edited = (module for module in modules if module_hash(module) != released.get(module))
    return {module: module_hash(module) for module in edited if read_constant(module, "CHANGES_RESULTS", True)}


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
    key = key_of({"source": read_source(module), "data": data, "context": _context()})
    kept = Path(cache_from_source(str(module_file(module)))).with_suffix(".json")
    with suppress(OSError, ValueError, KeyError):  # missing, half written, or out of date
        return _ModuleSummary(**json.loads(kept.read_text())[key])
    code = tree_as_lists(syntax_tree(module))
    summary = _ModuleSummary(hash=key_of({"code": code, "data": data})[:16], imports=sorted(imported_modules(module)))
    with suppress(OSError):
        kept.parent.mkdir(exist_ok=True)
        kept.write_text(json.dumps({key: asdict(summary)}))
    return summary


@cache
def _context() -> str:
    """Returns a hash of what a summary depends on besides its module: this code, the list of modules, the settings."""
    modules = all_modules()
    settings = [read_source(module) for module in modules if module.startswith("pipeline.params.")]
    code = [read_source(module) for module in ("pipeline.runtime.fingerprint", "pipeline.runtime.source_code")]
    return key_of({"code": code, "modules": modules, "settings": settings})


@cache
def _released() -> dict[str, str]:
    with RELEASED.open(newline="", encoding="utf-8") as file:
        return {row["module"]: row["hash"] for row in csv.DictReader(file)}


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
