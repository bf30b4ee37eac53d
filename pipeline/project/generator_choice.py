"""`vid2vid new --generator`: tries a custom generator, to find its settings and its recipe."""

import ast
import inspect
import json
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from textwrap import dedent
from typing import Any

from pipeline import paths
from pipeline.engine.checks import custom_networks
from pipeline.engine.checks.expected_maps import expected_kind
from pipeline.engine.stages import STAGES
from pipeline.errors import InputError
from pipeline.maps.conditions.maps import MapKind
from pipeline.params.file import load
from pipeline.project.recipes import Sections, Tag
from pipeline.runtime import user_code
from pipeline.runtime.progress import notice


@dataclass(frozen=True)
class GeneratorChoice:
    file: Path

    @classmethod
    def read(cls, file: Path) -> GeneratorChoice:
        file = paths.as_setting(file)
        if not (file.is_file() and file.suffix == ".py"):
            raise InputError(f"--generator {file}: there is no such Python file; {user_code.GUIDE} shows one")
        return cls(file)

    def recipe(self, dataset: str, settings: Sections) -> tuple[Tag, dict[str, Any]]:
        """Returns its tag, and `train.generator` for a new dataset with these settings."""
        kind, size = None, (settings["clips"]["width"], settings["clips"]["height"])
        with suppress(InputError):  # the settings are not complete yet, so they may be refused
            kind = expected_kind(dataset, load(paths.PARAMS).with_dataset(dataset, settings), STAGES)
        takes_reference = settings["train"].get("generator", {}).get("reference", False)
        try:
            return custom_networks.in_own_process(self.file, _inspect, self.file, kind, size, takes_reference)
        except InputError as error:
            if kind:
                raise
            raise InputError(
                f"{error}. Its maps are not known yet, so it got 3 channels, and then 1: if it needs others, leave out "
                f"--generator, run `vid2vid run {dataset} --stage dataset`, and then set train.generator.file"
            ) from None


def _inspect(file: Path, kind: MapKind | None, size: tuple[int, int], reference: bool) -> tuple[Tag, dict[str, Any]]:
    """Lists the default options, too, because `dvc exp run -S` changes only those that are listed."""
    import torch  # it takes seconds

    from pipeline.inference.custom_generator import CustomGenerator
    from pipeline.inference.size_multiple import find_multiple

    options = literal_options(file)
    generator = custom_networks.with_possible_maps(
        lambda maps: CustomGenerator(file, maps.channels, options, reference=reference), kind
    )
    generator.multiple = multiple = find_multiple(generator, size) or 1
    if generator.has_objective:
        with suppress(InputError), torch.no_grad():  # it may import further files; the check reports its errors
            generator.loss(*(torch.rand(1, 2, c, *size[::-1]) for c in (generator.arguments["map_channels"], 3)))
    code = [paths.as_setting(imported).as_posix() for imported in user_code.imported_files(file)]
    settings = {"file": str(file), "options": options, "code": code, "multiple": multiple}
    return "own_objective" if generator.has_objective else "own_network", settings


def literal_options(file: Path) -> dict[str, Any]:
    """Returns the defaults of `build` that are literals in its source. A computed one may be a secret."""
    build = user_code.import_file(file).build
    literals, options = _literal_defaults(build), {}
    for name, option in [*user_code.signature_of(build).parameters.items()][1:]:
        if name in literals and _is_plain(option.default) and literals[name] == option.default:
            options[name] = option.default
        elif name.endswith("weights") and isinstance(option.default, str | Path):
            notice(f"warning: {file}: the default of {name} is computed: to export its file, set it in the options")
    return options


def _literal_defaults(build: Callable[..., Any]) -> dict[str, Any]:
    function = getattr(build, "func", build)  # of a functools.partial
    try:
        tree = ast.parse(dedent(inspect.getsource(function.__init__ if inspect.isclass(function) else function)))
        arguments = next(node for node in ast.walk(tree) if isinstance(node, ast.arguments))
    except OSError, TypeError, SyntaxError, StopIteration:  # it has no source
        return {}
    positional = zip(reversed(arguments.args), reversed(arguments.defaults), strict=False)
    literals = {}
    for argument, default in (*positional, *zip(arguments.kwonlyargs, arguments.kw_defaults, strict=True)):
        with suppress(ValueError, TypeError):
            literals[argument.arg] = ast.literal_eval(default)  # type: ignore[arg-type]
    return literals


def _is_plain(value: object) -> bool:
    """Returns whether params.yaml would give the same value back. A tuple would become a list."""
    try:
        return bool(json.loads(json.dumps(value, allow_nan=False)) == value)
    except TypeError, ValueError:
        return False
