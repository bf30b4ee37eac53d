"""Loads a back-end or a loss that is a file of the user's project."""

import ast
import hashlib
import sys
import traceback
from functools import cache
from pathlib import Path
from types import ModuleType

from pipeline.errors import InputError, one_line
from pipeline.preprocessing.backends import _own_models

GUIDE = "docs/guide/own-backends.md"


def sha256(file: Path) -> str:
    return hashlib.sha256(_read(file)).hexdigest()


def import_file(file: Path) -> ModuleType:
    return _execute(file, file.absolute(), _read(file))


def has_argument(file: Path, argument: str) -> bool:
    """Returns whether a function in the file has this argument.

    The file is not run, because its libraries may take seconds.
    """
    return any(isinstance(node, ast.arg) and node.arg == argument for node in ast.walk(_parse(file, _read(file))))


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
            f"the backend {file} cannot be read ({error.strerror}): give its path from the folder of params.yaml"
        ) from None


def _parse(file: Path, source: bytes) -> ast.Module:
    try:
        return ast.parse(source)
    except (SyntaxError, ValueError) as error:
        raise InputError(
            f"{file}, line {getattr(error, 'lineno', 1) or 1}: {error.args[0]}: correct the backend"
        ) from None


@cache
def _execute(file: Path, absolute: Path, source: bytes) -> ModuleType:
    """Runs the source as a new module, and returns that. Raises InputError if it fails or has no `build`.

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
    if not callable(getattr(module, "build", None)):
        raise InputError(f"{file} has no function `build`: {GUIDE} shows one")
    return module
