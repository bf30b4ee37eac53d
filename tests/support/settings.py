"""The project's params.yaml with changes, for tests."""

import json
from functools import cache
from typing import Any

from pipeline.params import yaml_file
from pipeline.params.file import CATALOG, Params
from tests.conftest import REPOSITORY

PATH = REPOSITORY / "params.yaml"
REMOVED = object()


def changed(changes: dict[str, Any]) -> Params:
    """`{"datasets.smoke.train.steps": 5}` sets one value. The catalog's datasets can be used like the others."""
    values = json.loads(_as_json())
    for place, value in changes.items():
        *folders, name = place.split(".")
        section = values
        for folder in folders:
            section = section.setdefault(folder, {})
        section[name] = value
        if value is REMOVED:
            del section[name]
    return Params(values, PATH.relative_to(REPOSITORY))


@cache
def _as_json() -> str:
    """JSON has no aliases, so each place can change alone."""
    return json.dumps({**yaml_file.read(PATH), "catalog": yaml_file.read(CATALOG)["catalog"]})
