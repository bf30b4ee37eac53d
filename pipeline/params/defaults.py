"""The defaults in the classes, as the top of params.yaml has them. `make params-yaml` rewrites that of the repository.

DVC needs each of these sections in the file, and `dvc exp run -S` only changes settings that are there.
"""

import re
from collections.abc import Iterator
from copy import deepcopy
from typing import Any, Literal, get_args, get_origin

from pipeline import params, paths
from pipeline.params.yaml_file import in_one_line

TOP_SECTIONS: dict[str, type[params.Section]] = {"machine": params.Machine} | {
    name: params.SECTIONS[name] for name in params.SHARED_SECTIONS
}
MOST_IN_ONE_LINE = 4
"""A nested section with more settings gets a line for each."""


def values(section: type[params.Section]) -> dict[str, Any]:
    """Returns the settings that have a default, as plain data."""
    defaults = {name: field.default for name, field in section.model_fields.items() if not field.is_required()}
    return {
        name: values(type(one)) if isinstance(one, params.Section) else deepcopy(one) for name, one in defaults.items()
    }


def text(**machine: Any) -> str:
    """Returns all top sections, each followed by an empty line. `machine` replaces defaults of that section."""
    lines = []
    for name, section in TOP_SECTIONS.items():
        lines += [f"{name}:", *_lines(section, values(section) | (machine if name == "machine" else {}), "  "), ""]
    return "\n".join(lines) + "\n"


def _lines(section: type[params.Section], settings: dict[str, Any], indent: str) -> Iterator[str]:
    for name, value in settings.items():
        field = section.model_fields[name]
        if isinstance(field.default, params.Section) and (
            len(value) > MOST_IN_ONE_LINE or _has_sections(value.values())
        ):
            yield f"{indent}{name}:"
            yield from _lines(type(field.default), value, f"{indent}  ")
        elif isinstance(value, list) and _has_sections(value):
            yield f"{indent}{name}:"
            yield from (f"{indent}  - {in_one_line(one)}" for one in value)
        else:
            choices = get_args(field.annotation) if get_origin(field.annotation) is Literal else ()
            comment = f"   # {' | '.join(map(str, choices))}" if choices else ""
            yield f"{indent}{in_one_line({name: value})[1:-1]}{comment}"


def _has_sections(items: Any) -> bool:
    return any(isinstance(one, dict) for one in items)


def repository_text() -> str:
    """Returns the repository's params.yaml with today's defaults. They end at the comment above `unchanged:`."""
    old = paths.release("params.yaml").read_text(encoding="utf-8")
    return re.sub(r"(?m)^machine:(?s:.*?)(?=^(#.*\n)*unchanged:)", lambda _: text(), old, count=1)


if __name__ == "__main__":
    paths.release("params.yaml").write_text(repository_text(), encoding="utf-8")
