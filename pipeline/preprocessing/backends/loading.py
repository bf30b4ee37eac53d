"""Finds the backend that params.yaml names, checks its options, and builds it. `__init__.py` explains backends."""

import ast
import importlib
import inspect
import json
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from pydantic import ConfigDict, ValidationError, create_model

from pipeline import params
from pipeline.errors import InputError
from pipeline.params.file import format_error
from pipeline.runtime import fingerprint, source_code, user_code

PACKAGE = "pipeline.preprocessing.backends"
FOLDER = Path(__file__).parent

PASSED_BY_STAGE = {
    "segmentation": ("segmentation_model",),
    "instances": ("palette", "min_pixels"),
    "extra_maps": ("given", "bar", "carried"),
}
"""Besides `clips` and `device`."""

NEEDS_MORE_THAN_PIP = ("detectron2", "detectron2-densepose", "ptlflow", "pyopenpose")
"""ptlflow declares an older Python, and the others have no packages."""


def load(section: params.Backend, **passed: Any) -> Any:
    """Calls `build` of the chosen backend with its options, and with those `passed` arguments that it accepts."""
    build = _import_build(section)
    accepted = user_code.signature_of(build).parameters
    options = check_options(section) if section.own_file else section.options
    arguments = options | {name: value for name, value in passed.items() if name in accepted}
    if not section.own_file:
        return build(**arguments)
    # It is imported by name, so that the contracts of other kinds do not count as code of a stage.
    contracts = importlib.import_module(f"{PACKAGE}._contracts")
    contract = contracts.Contract(params.section_name(type(section)), section.own_file)
    calling = partial(user_code.with_imports, section.own_file)
    built = getattr(contract, contract.kind)(calling(build)(**arguments))
    if callable(built):
        return calling(built)
    return replace(built, **{name: calling(value) for name, value in vars(built).items() if callable(value)})


def _import_build(section: params.Backend) -> Any:
    module = (
        user_code.import_file(section.own_file)
        if section.own_file
        else importlib.import_module(backend_module(section))
    )
    return module.build


def own_hash(section: params.Backend) -> str | None:
    """Returns the hash of a user's backend, and of the files that it imports."""
    file = section.own_file
    return user_code.sha256_with(file, user_code.tracked_imports(file).values()) if file else None


def uses_segmentation_model(section: params.Segmentation) -> bool:
    """Returns whether the stage segmentation_model is needed. With given labels, it only scores generated videos."""
    if section.backend in (None, "given"):
        return section.backend == "given"
    file = section.own_file or FOLDER / "segmentation" / f"{section.backend}.py"
    is_misspelled = not (section.own_file or file.is_file())  # `backend_module` reports that
    return is_misspelled or user_code.has_argument(file, "segmentation_model")


def built_in_modules() -> dict[str, str]:
    """Returns the module of each backend, by a name such as `edges_canny`."""
    files = sorted(FOLDER.glob("*/[!_]*.py"))
    return {f"{file.parent.name}_{file.stem}": f"{PACKAGE}.{file.parent.name}.{file.stem}" for file in files}


def raised_versions() -> dict[str, int]:
    """Returns the versions above 1, by the name of the backend, as `versions` in params.yaml has them."""
    return {
        name: version
        for name, module in built_in_modules().items()
        if (version := source_code.read_constant(module, "VERSION", 1)) > 1
    }


def chosen(entry: params.Entry) -> list[params.Backend]:
    """Returns the sections of a dataset that have a backend."""
    sections = [*dict(entry).values(), *entry.extra_maps.values()]
    return [section for section in sections if isinstance(section, params.Backend) and section.backend]


def backend_module(section: params.Backend) -> str:
    """Returns the name of the backend's module; for a user's file, that of its contract.

    Raises InputError if there is none.
    """
    modality = params.section_name(type(section))
    if section.own_file:
        return f"{PACKAGE}.{modality}"
    names = sorted(file.stem for file in (FOLDER / modality).glob("[!_]*.py"))
    if section.backend not in names:
        raise InputError(
            f"{modality}.backend is {section.backend!r}: there are {', '.join(names)}; a custom one ends in .py"
        )
    return f"{PACKAGE}.{modality}.{section.backend}"


def missing_libraries(section: params.Backend) -> list[str]:
    """Returns the missing libraries of the backend, with how to install them."""
    versions = fingerprint.library_versions(fingerprint.reached_modules(backend_module(section)))
    missing = [name for name, version in versions.items() if version == fingerprint.NOT_INSTALLED]
    return [
        f"{name}: {'see docs/reference/backends.md' if name in NEEDS_MORE_THAN_PIP else f'pip install {name}'}"
        for name in missing
    ]


def has_options(section: params.Backend) -> bool:
    """Returns whether options are given or required. `check_options` imports the backend, which may take seconds."""
    if section.options or section.own_file:
        return True
    definitions = source_code.syntax_tree(backend_module(section)).body
    build = next(node.args for node in definitions if isinstance(node, ast.FunctionDef) and node.name == "build")
    required = build.args[: len(build.args) - len(build.defaults)]
    required += [keyword for keyword, default in zip(build.kwonlyargs, build.kw_defaults, strict=True) if not default]
    return any(argument.arg not in _passed_arguments(section) for argument in required)


def _passed_arguments(section: params.Backend) -> tuple[str, ...]:
    """Returns the arguments of `build` that are no options."""
    return "clips", "device", *PASSED_BY_STAGE.get(params.section_name(type(section)), ())


def check_options(section: params.Backend) -> dict[str, Any]:
    """Returns the options with the types that `build` names, or raises InputError.

    The libraries of the backend must be installed.
    """
    passed = _passed_arguments(section)
    try:
        parameters = inspect.signature(_import_build(section), eval_str=True).parameters.values()
    except NameError as error:
        raise InputError(f"{section.backend}: in the annotations of `build`, {error}: import it") from None
    fields: dict[str, Any] = {
        parameter.name: (
            Any if parameter.annotation is parameter.empty else parameter.annotation,
            ... if parameter.default is parameter.empty else parameter.default,
        )
        for parameter in parameters
        if parameter.name not in passed and parameter.kind not in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD)
    }
    takes_any = any(parameter.kind is parameter.VAR_KEYWORD for parameter in parameters)
    config = ConfigDict(
        extra="allow" if takes_any else "forbid", strict=True, allow_inf_nan=False, arbitrary_types_allowed=True
    )
    options = create_model("Options", __config__=config, **fields)
    try:
        if section.own_file:  # from JSON, text can become a Path, and a list a tuple
            checked = options.model_validate_json(json.dumps(section.options, default=str))
        else:
            checked = options(**section.options)
    except ValidationError as error:
        where = f"{params.section_name(type(section))}.options"
        raise InputError("; ".join(format_error(where, problem, list(fields)) for problem in error.errors())) from None
    return {name: value for name, value in checked if name in section.options}
