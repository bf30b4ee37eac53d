"""`vid2vid new --generator`: reads from a custom generator what its recipe depends on."""

import inspect
import json
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pipeline import paths
from pipeline.engine.checks.generator_file import STAND_IN_CHANNELS
from pipeline.errors import InputError
from pipeline.preprocessing.backends import _own_files
from pipeline.project.recipes import Tag


@dataclass(frozen=True)
class GeneratorChoice:
    settings: dict[str, Any]
    """Those of `train.generator`. They list the default options, because `dvc exp run -S` needs that."""
    tags: set[Tag]

    @classmethod
    def read(cls, file: Path) -> "GeneratorChoice":
        from pipeline.inference.custom_generator import CustomGenerator  # it imports torch

        file = paths.as_setting(file)
        if not (file.is_file() and file.suffix == ".py"):
            raise InputError(f"--generator {file}: there is no such Python file; {_own_files.GUIDE} shows one")
        signature = inspect.signature(_own_files.import_file(file).build)
        after_channels = [*signature.parameters.values()][1:]
        options = {option.name: option.default for option in after_channels if _is_plain(option.default)}
        has_objective = CustomGenerator(file, STAND_IN_CHANNELS, options).has_objective
        return cls({"file": str(file), "options": options}, {"own_objective" if has_objective else "own_network"})


def _is_plain(value: object) -> bool:
    """Returns whether params.yaml would give the same value back. A tuple would become a list."""
    try:
        return bool(json.loads(json.dumps(value, allow_nan=False)) == value)
    except (TypeError, ValueError):
        return False
