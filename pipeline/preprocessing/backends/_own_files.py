"""Loads a backend, a loss or a generator that is a file of the user's project."""

import ast
import hashlib
import inspect
import sys
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cache, partial
from pathlib import Path
from types import ModuleType
from typing import Any

from pipeline.errors import InputError, is_out_of_memory, one_line, prefix_name
from pipeline.preprocessing.backends import _own_models

GUIDE = "docs/guide/custom-code.md"


class OwnCodeFailed(InputError):
    """A custom loss or generator has raised an error."""


def sha256(file: Path) -> str:
    return hashlib.sha256(_read(file)).hexdigest()


def import_file(file: Path) -> ModuleType:
    """Raises InputError if the file fails, or has no `build`."""
    module = _execute(file, file.absolute(), _read(file))
    if not callable(getattr(module, "build", None)):
        raise InputError(f"{file} has no function `build`: {GUIDE} shows one")
    return module


def bind_build(file: Path, *arguments: Any, options: dict[str, Any], where: str) -> Callable[[], Any]:
    """Returns `build` with its arguments, or raises InputError. `where` is the section that has the options."""
    build = import_file(file).build
    signature = inspect.signature(build)
    try:
        signature.bind(*arguments, **options)
    except TypeError as error:
        raise InputError(f"{file}: build{signature} does not fit its options in {where}: {error}") from None
    return partial(_own_models.finder_for(file.absolute()).wrap_calls(build), *arguments, **options)


@contextmanager
def naming_the_line(file: Path) -> Iterator[None]:
    """Turns the errors of the block into OwnCodeFailed, except a lack of memory."""
    try:
        yield
    except Exception as error:
        if is_out_of_memory(error):
            raise
        raise OwnCodeFailed(prefix_name(str(file), describe_error(error, file))) from None


def has_argument(file: Path, argument: str) -> bool:
    """Returns whether a function in the file has this argument.

    The file is not run, because its libraries may take seconds.
    """
    return any(isinstance(node, ast.arg) and node.arg == argument for node in ast.walk(_parse(file, _read(file))))


def imported_siblings(file: Path) -> list[str]:
    """Returns the modules and packages beside the file that it imports. They count in no cache key."""
    names = set[str]()
    for node in ast.walk(_parse(file, _read(file))):
        if isinstance(node, ast.Import | ast.ImportFrom):
            modules = [alias.name for alias in node.names] if isinstance(node, ast.Import) else [node.module or ""]
            names.update(module.partition(".")[0] for module in modules)
    return sorted(name for name in names if (file.parent / f"{name}.py").is_file() or (file.parent / name).is_dir())


def describe_error(error: Exception, file: Path) -> str:
    """Describes an error, with the last line of the file that led to it."""
    lines = [
        frame.lineno for frame in traceback.extract_tb(error.__traceback__) if frame.filename == str(file.absolute())
    ]
    return (f"{file}, line {lines[-1]}: " if lines else "") + f"{type(error).__name__}: {one_line(error)}"


def _read(file: Path) -> bytes:
    try:
        return file.read_bytes()
    except OSError as error:
        raise InputError(
            f"{file} cannot be read ({error.strerror}): give its path from the folder of params.yaml"
        ) from None


def _parse(file: Path, source: bytes) -> ast.Module:
    try:
        return ast.parse(source)
    except (SyntaxError, ValueError) as error:
        raise InputError(
            f"{file}, line {getattr(error, 'lineno', 1) or 1}: {error.args[0]}: correct the file"
        ) from None


@cache
def _execute(file: Path, absolute: Path, source: bytes) -> ModuleType:
    """Runs the source as a new module, and returns that. Raises InputError if it fails.

    Python's own import could take an older version from __pycache__, if an edit keeps the size and the second of the
    file.
    """
    code = compile(_parse(file, source), absolute, "exec")
    module = ModuleType(f"own_backend_{hashlib.sha256(source).hexdigest()[:16]}")
    module.__file__ = str(absolute)
    sys.modules[module.__name__] = module
    try:
        with _own_models.finder_for(absolute).importable():
            exec(code, vars(module))
    except Exception as error:
        raise InputError(describe_error(error, file)) from None
    return module
