"""Hashes and loads a backend, a loss or a generator that is a file of the user's project."""

import ast
import hashlib
import importlib
import inspect
import os
import shlex
import sys
import traceback
from annotationlib import Format
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import chdir, contextmanager
from contextvars import ContextVar
from functools import cache, partial
from pathlib import Path
from types import ModuleType
from typing import Any

from pipeline import paths
from pipeline.errors import InputError, exceeds_cuda_index, is_out_of_memory, one_line, prefix_name
from pipeline.runtime._user_imports import find_imports
from pipeline.runtime._user_modules import finder_for
from pipeline.runtime.hashing import key_of

GUIDE = "docs/guide/custom-code.md"
MAX_FILES, MAX_BYTES = 10_000, 1_000_000_000
"""The limits of a folder of code. Each run hashes it, and each model holds a copy."""

_expected_hashes = ContextVar[Mapping[str, str]]("expected_hashes")


class OwnCodeFailed(InputError):
    """A custom loss or generator has raised an error."""


def sha256(file: Path) -> str:
    return hashlib.sha256(_read(file)).hexdigest()


def list_files(path: Path) -> list[Path]:
    """Returns the files in a folder of code, without hidden and compiled ones. Any other path stands for itself."""
    if not path.is_dir():
        return [path]
    files, size = [], 0
    for folder, inner, names in os.walk(path, followlinks=True):
        inner[:] = [name for name in inner if not name.startswith(".") and name != "__pycache__"]
        for file in filter(Path.is_file, (Path(folder, name) for name in names if not name.startswith("."))):
            files.append(file)
            size += file.stat().st_size
            if len(files) > MAX_FILES or size > MAX_BYTES:
                raise InputError(
                    f"{path} has more than {MAX_FILES:,} files or {MAX_BYTES / 1e9:g} GB: list only its folders of code"
                )
    return sorted(files)


def hashes(files: Mapping[str, Path]) -> dict[str, str]:
    return {name: sha256(file) for name, file in files.items()}


def tracked_imports(file: Path) -> dict[str, Path]:
    """Returns the user's files that a loss or backend imports, by their paths. They count in cache keys."""
    return {path.as_posix(): path for path in find_imports(file)}


def sha256_with(file: Path, imports: Iterable[Path]) -> str:
    """Returns one hash for a file and its imports. Without any, it is that of the file."""
    imported = [*map(sha256, imports)]
    return key_of({"file": sha256(file), "imports": imported}) if imported else sha256(file)


@contextmanager
def expecting(expected: Mapping[str, str]) -> Iterator[None]:
    """Sets the hashes for `require_unedited` in the block. An edit after the import does no harm."""
    token = _expected_hashes.set(expected)
    try:
        yield
    finally:
        _expected_hashes.reset(token)


def require_unedited(files: Mapping[str, Path]) -> None:
    """Raises InputError if a file differs from what `expecting` has named."""
    for name, file in files.items():
        expected = _expected_hashes.get({}).get(name)
        if expected and expected != sha256(file):
            raise InputError(f"{name} was edited during the run: run again")


def import_file(file: Path) -> ModuleType:
    """Raises InputError if the file fails, or has no `build`."""
    module = _execute(file, file.absolute(), _read(file))
    if not callable(getattr(module, "build", None)):
        raise InputError(f"{file} has no function `build`: {GUIDE} shows one")
    return module


def signature_of(function: Callable[..., Any]) -> inspect.Signature:
    """Returns the signature, also if an annotation has a name that is imported only for type checkers."""
    return inspect.signature(function, annotation_format=Format.FORWARDREF)


def bind_build(file: Path, *arguments: Any, options: dict[str, Any], where: str) -> Callable[[], Any]:
    """Returns `build` with its arguments, or raises InputError. `where` is the section that has the options."""
    build = import_file(file).build
    signature = signature_of(build)
    try:
        signature.bind(*arguments, **options)
    except TypeError as error:
        raise InputError(f"{file}: build{signature} does not fit its options in {where}: {error}") from None
    return partial(with_imports(file, build), *arguments, **options)


def with_imports(file: Path, function: Callable[..., Any]) -> Callable[..., Any]:
    """Returns a function that can import the modules of the user's file when it is called."""
    return finder_for(file).wrap_calls(function)


def imported_files(file: Path) -> list[Path]:
    """Returns the files that the user's file has imported so far, apart from installed packages."""
    return sorted(finder_for(file).imported_files() - {paths.normalized(file)})


@contextmanager
def in_copied_project(folder: Path, file: Path) -> Iterator[None]:
    """Makes `folder` the working directory in the block, and lets `file` import from it. Both paths are absolute."""
    finder = finder_for(file)
    finder.folders = list(dict.fromkeys([*finder.folders, str(folder)]))
    with chdir(folder):
        importlib.invalidate_caches()  # relative entries of sys.path now mean other folders
        yield


@contextmanager
def naming_the_line(file: Path) -> Iterator[None]:
    """Turns the errors of the block into OwnCodeFailed, except those that have their own message."""
    try:
        yield
    except Exception as error:
        if isinstance(error, InputError) or is_out_of_memory(error) or exceeds_cuda_index(error):
            raise
        raise OwnCodeFailed(prefix_name(str(file), describe_error(error, file))) from None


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
        advice = "give its path from the folder of params.yaml"
        examples = paths.release("examples")
        if file.parts[:1] == (examples.name,) and (examples.parent / file).is_file():
            advice = f"copy the examples into your project with `cp -r {shlex.quote(str(examples))} .`"
        raise InputError(f"{file} cannot be read ({error.strerror}): {advice}") from None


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
        with finder_for(absolute).importable():
            exec(code, vars(module))
    except Exception as error:
        raise InputError(describe_error(error, file)) from None
    return module
