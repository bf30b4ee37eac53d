"""Back-ends compute the maps: segmentation, instances, optical flow, poses and edges.

Each is one file, `<modality>/<backend>.py`. params.yaml chooses it by its name, for example `edges.backend: canny`.

A back-end has one function, `build`. The `__init__.py` of its folder defines what `build` returns.
If `build` has one of these arguments, the stage passes it. All other arguments are options in params.yaml.

clips               folder of the clip: frames.zip, and the maps of the raw data
segmentation_model  folder of the stage segmentation_model (segmentation only)
palette             palette of the labels (instances only)
min_pixels          smaller objects are left out (instances only)
device              "cpu" or "cuda"
"""

import importlib
import inspect
from pathlib import Path
from typing import Any

from pydantic import ConfigDict, ValidationError, create_model

from pipeline import fingerprint, params
from pipeline.errors import InputError
from pipeline.params.file import format_error

FOLDER = Path(__file__).parent

PASSED_BY_STAGE = ("clips", "segmentation_model", "palette", "min_pixels", "device")

BUILT_FROM_SOURCE = ("detectron2", "detectron2-densepose", "pyopenpose")
"""Libraries that have no packages."""


def load(section: params.Backend, **passed: Any) -> Any:
    """Calls `build` of the chosen back-end with its options, and with those `passed` arguments that it accepts."""
    build = importlib.import_module(module_of(section)).build
    accepted = inspect.signature(build).parameters
    return build(**section.options, **{name: value for name, value in passed.items() if name in accepted})


def chosen(entry: params.Entry) -> list[params.Backend]:
    """Returns the sections of a data set that have a back-end."""
    return [section for _, section in entry if isinstance(section, params.Backend) and section.backend]


def module_of(section: params.Backend) -> str:
    """Returns the name of the back-end's module. Raises InputError if there is no such back-end."""
    modality = params.section_name(type(section))
    names = sorted(file.stem for file in (FOLDER / modality).glob("[!_]*.py"))
    if section.backend not in names:
        raise InputError(f"{modality}.backend is {section.backend!r}: there are {', '.join(names)}")
    return f"pipeline.extraction.backends.{modality}.{section.backend}"


def missing_libraries(section: params.Backend) -> list[str]:
    """Returns the missing libraries of the back-end, with how to install them."""
    versions = fingerprint.library_versions(fingerprint.reached_modules(module_of(section)))
    missing = [name for name, version in versions.items() if version == fingerprint.NOT_INSTALLED]
    return [f"{name}: {'see docs/reference/backends.md' if name in BUILT_FROM_SOURCE else f'pip install {name}'}" for name in missing]


def check_options(section: params.Backend) -> None:
    """Raises InputError if the options do not fit the signature of `build`. The libraries of the back-end must be installed."""
    fields: dict[str, Any] = {
        name: (parameter.annotation, ... if parameter.default is parameter.empty else parameter.default)
        for name, parameter in inspect.signature(importlib.import_module(module_of(section)).build).parameters.items()
        if name not in PASSED_BY_STAGE
    }
    options = create_model("Options", __config__=ConfigDict(extra="forbid", strict=True, allow_inf_nan=False), **fields)
    try:
        options.model_validate(section.options)
    except ValidationError as error:
        where = f"{params.section_name(type(section))}.options"
        raise InputError("; ".join(format_error(where, problem, list(fields)) for problem in error.errors())) from None
