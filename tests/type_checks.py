"""Checks the types and shapes of arguments and results in all functions of `models` and `pipeline`, while tests run.

jaxtyping's decorator prepares two checks for each function when it is defined, and checks the arguments twice in each
call.
Most functions get a faster decorator here. It prepares one check, at the first call.
"""

import inspect
from collections.abc import Callable
from functools import cache, partial, wraps
from typing import Any, get_type_hints

import jaxtyping
from jaxtyping import install_import_hook, jaxtyped

BEARTYPE = "beartype.beartype(conf=beartype.BeartypeConf(is_pep484_tower=True))"  # an int is a float


def install() -> None:
    """Applies to the modules that are imported afterwards."""
    # the hook decorates with this name
    jaxtyping.jaxtyped = lambda typechecker: partial(_checked, typechecker=typechecker)
    install_import_hook(["models", "pipeline"], BEARTYPE)


def _checked(function: Any, typechecker: Callable) -> Any:
    hints = _simple_hints(function)
    if hints is None:
        return jaxtyped(function, typechecker=typechecker)
    function.__annotations__ = hints
    with_checks = cache(lambda: typechecker(function))

    @wraps(function)
    def call(*args: Any, **kwargs: Any) -> Any:
        __tracebackhide__ = True
        with jaxtyped("context"):  # axes with the same name must have the same size
            return with_checks()(*args, **kwargs)

    return call


def _simple_hints(function: Any) -> dict[str, Any] | None:
    """Returns None for what needs jaxtyping's decorator: classes, generators, undefined names, and axes such as
    {channels}.
    """
    if (
        not inspect.isfunction(function)
        or inspect.isgeneratorfunction(function)
        or inspect.isasyncgenfunction(function)
    ):
        return None
    try:
        hints = get_type_hints(function, include_extras=True)
    except NameError:
        return None
    return None if "{" in repr(list(hints.values())) else hints
