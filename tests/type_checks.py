"""Checks the types and shapes of arguments and results in the models, pipeline and applications, while tests run.

jaxtyping's decorator prepares two checks for each function when it is defined, and checks the arguments twice in each
call. Most functions get a faster decorator here. It prepares one check, at the first call.
"""

import inspect
from annotationlib import Format, get_annotations
from collections.abc import Callable, Collection
from dataclasses import is_dataclass
from functools import cache, partial, wraps
from importlib.machinery import SourceFileLoader
from types import CellType, FunctionType
from typing import Any, get_type_hints
from unittest.mock import patch

import jaxtyping
from jaxtyping import _import_hook, install_import_hook, jaxtyped

BEARTYPE = "beartype.beartype(conf=beartype.BeartypeConf(is_pep484_tower=True))"  # an int is a float
MOST_REMEMBERED, LONGEST_DESCRIBED = 200, 16

_checks: dict[tuple, Callable] = {}
"""By code and hints. A local function is defined again and again, but its check is prepared only once."""


class _Loader(_import_hook._JaxtypingLoader):
    """Renames only the .pyc files of our modules.

    jaxtyping's loader also renames those of the libraries that they import, which are then compiled twice.
    """

    exec_module = SourceFileLoader.exec_module

    def get_code(self, fullname: str) -> Any:
        renamed = partial(_import_hook._optimized_cache_from_source, self._typechecker.get_hash())
        with patch("importlib._bootstrap_external.cache_from_source", renamed):
            return super().get_code(fullname)


def install() -> None:
    """Applies to the modules that are imported afterwards."""
    # the hook uses these names
    jaxtyping.jaxtyped = lambda typechecker: partial(_checked, typechecker=typechecker)
    _import_hook._JaxtypingLoader = _Loader
    install_import_hook(["models", "pipeline", "vid2vid_apps"], BEARTYPE)


def _checked(function: Any, typechecker: Callable) -> Any:
    if is_dataclass(function):
        function.__init__ = _checked(function.__init__, typechecker)
        return function
    hints = _simple_hints(function)
    if hints is None:
        return jaxtyped(function, typechecker=typechecker)
    if all(hint is object for hint in hints.values()):  # nothing to check
        return function
    function.__annotations__ = hints
    with_checks = cache(partial(_with_checks, function, typechecker))
    has_arrays = "jaxtyping" in repr(hints)
    passed: dict[Any, set] = {}  # descriptions of arguments, each with those of its results

    @wraps(function)
    def call(*args: Any, **kwargs: Any) -> Any:
        __tracebackhide__ = True
        if not has_arrays:
            return with_checks()(*args, **kwargs)
        arguments, check = (*map(_describe, args), _describe(kwargs) if kwargs else None), with_checks()
        if check is not function and arguments in passed:
            result = function(*args, **kwargs)
            if _describe(result) in passed.get(arguments, ()):
                return result
            check = partial(check, __beartype_func=lambda *_, **__: result)
        with jaxtyped("context"):  # axes with the same name must have the same size
            checked = check(*args, **kwargs)
        if max(len(passed), len(passed.get(arguments, ()))) > MOST_REMEMBERED:
            passed.clear()
        passed.setdefault(arguments, set()).add(_describe(checked))
        return checked

    call.__annotations__ = hints  # `wraps` copies only lazy annotations
    return call


def _describe(value: Any) -> Any:
    """Returns all that a check can see of a value. Checks of arrays are slow, so equal calls are checked once."""
    kind = type(value)
    if kind.__name__ in ("ndarray", "Tensor"):
        return value.shape, value.dtype
    if kind in (str, int, bool, range):  # they may be literals
        return kind, value
    if isinstance(value, tuple | list | dict) and len(value) <= LONGEST_DESCRIBED:
        return kind, *map(_describe, value.items() if isinstance(value, dict) else value)
    return object() if isinstance(value, Collection | type) else kind  # a new object equals no other description


def _with_checks(function: Any, typechecker: Callable) -> Callable:
    key = (function.__code__, function.__qualname__, *function.__annotations__.items())
    if key not in _checks:
        cells = tuple(CellType() for _ in function.__closure__ or ())  # empty, so that no variable is kept alive
        copy = FunctionType(function.__code__, function.__globals__, closure=cells)
        copy.__qualname__ = function.__qualname__
        # beartype would check the arguments of a generator only at its first item
        plain = wraps(copy)(lambda *args, **kwargs: None)
        plain.__annotations__ = copy.__annotations__ = function.__annotations__
        _checks[key] = typechecker(plain)
    if _checks[key].__code__.co_name == "<lambda>":  # beartype has found nothing to check
        return function
    return partial(_checks[key], __beartype_func=function)  # the function that beartype's wrapper calls


def _simple_hints(function: Any) -> dict[str, Any] | None:
    """Returns None for what needs jaxtyping's decorator: classes, undefined names, and axes such as {channels}."""
    if not inspect.isfunction(function) or inspect.isasyncgenfunction(function):
        return None
    try:
        hints = get_type_hints(function, include_extras=True)
    except NameError:  # it is defined only later, and jaxtyping would evaluate it now
        function.__annotations__ = get_annotations(function, format=Format.FORWARDREF)
        return None
    return None if "{" in repr(list(hints.values())) else hints
