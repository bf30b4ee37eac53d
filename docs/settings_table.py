"""`python -m docs.settings_table` writes reference/all-settings.md from the classes in pipeline/params/."""

import ast
import inspect
import json
import textwrap
from collections.abc import Iterator
from functools import cache
from itertools import pairwise
from pathlib import Path
from typing import Any, get_args

from pipeline import params

PAGE = Path(__file__).parent / "reference" / "all-settings.md"
INTRODUCTION = """\
<!-- Do not edit: `make docs-pages` writes this page from pipeline/params/. -->

# Settings

The settings are in `params.yaml`. Its top sections are the defaults, and each entry of `datasets`
changes some of them. Let `vid2vid new` write an entry, or type one. In an empty folder, this is a
whole `params.yaml`:

```yaml
datasets:
  mine:
    source: {kind: videos, path: footage}
    clips: {width: 128, height: 64, frames: 20}
    edges: {backend: canny}
  labelled:
    source: {kind: frames, path: streets, frames: images, labels: labels, palette: streets/class_names.txt}
```

- An entry gets optical flow, and the maps whose sections it names. If its source has a `palette`,
  it also gets its labels.
- `vid2vid check mine` lists all problems. It and `vid2vid run mine` create the project around the
  file, and add the sections that DVC needs, so run either before you use `dvc`.
- If an entry has neither a size nor clips yet, both commands write `clips.width` and `clips.height`
  into it. They have the shape of the footage, and about as many pixels as 256x128, or fewer for
  smaller footage. Footage of the shape 2:1 keeps the default size.
- A setting that is neither in the entry nor at the top has the default in the tables below.
- Dictionaries are merged with the defaults. Lists are replaced as a whole.
- Variables such as `${FOOTAGE}` are not expanded.
- `machine` is one section for all datasets.

`vid2vid new` writes into the entry what follows from your footage, the task and the budget. Related
settings, such as `width` and `height`, share the meaning in the last of their rows.
"""
TYPES = {
    "integer": "integer",
    "number": "number",
    "string": "text",
    "boolean": "`true`, `false`",
    "null": "`null`",
    "object": "dictionary",
}
BOUNDS = {"minimum": "≥", "exclusiveMinimum": ">", "maximum": "≤", "exclusiveMaximum": "<"}
UNLIMITED = 1_000_000_000
SHORT_MEANING = 50
"""In characters. A longer one is not repeated."""


def page() -> str:
    sections: dict[str, type[params.Section]] = {"machine": params.Machine, **params.SECTIONS}
    tables = [_table(f"`{name}`", section) for name, section in sections.items()]
    tables.append(_table("`extra_maps.NAME`", params.ExtraMap))
    kind_of_row: dict[str, str] = {}
    for source in get_args(params.Source):
        (kind,) = get_args(source.model_fields["kind"].annotation)
        table = _table(f"`source` of the kind `{kind}`", source)
        shared: dict[str, list[str]] = {}
        for row in _rows(source):
            if (first := kind_of_row.setdefault(row, kind)) != kind:
                table = table.replace(f"{row}\n", "")
                shared.setdefault(first, []).append(row.split()[1])
        tables.append(table)
        for first, names in shared.items():
            tables.append(f"As for [`{first}`](#source-of-the-kind-{first}): {', '.join(names)}.\n")
    return "\n".join(_without_repeated_meanings("\n".join([INTRODUCTION, *tables]).split("\n")))


def _without_repeated_meanings(lines: list[str]) -> Iterator[str]:
    """Refers to the first setting with the same meaning, outside of the sources."""
    first_with: dict[str, str] = {}
    section = ""
    for line in lines:
        if line.startswith("## "):
            section = line.split("`")[1]
        elif line.startswith("| `") and section != "source":
            start, _, meaning = line.rpartition(" | ")
            name = f"{section}.{line.split('`')[1]}"
            if len(meaning) > SHORT_MEANING and (first := first_with.setdefault(meaning, name)) != name:
                yield f"{start} | As `{first}`. |"
                continue
        yield line


def _table(title: str, section: type[params.Section]) -> str:
    about = [textwrap.fill(_about(section), 100), ""] if section.__doc__ else []
    return "\n".join(
        [
            f"## {title}",
            "",
            *about,
            "| setting | default | values | meaning |",
            "|---|---|---|---|",
            *_rows(section),
            "",
        ]
    )


def _rows(section: type[params.Section], prefix: str = "") -> Iterator[str]:
    """Yields a row for each setting, and after a nested section the rows of its settings."""
    schemas = section.model_json_schema()["properties"]
    for name, field in section.model_fields.items():
        inner = next((one for one in (field.annotation, *get_args(field.annotation)) if _is_section(one)), None)
        default = "" if field.is_required() or isinstance(field.default, params.Section) else _code(field.default)
        is_collection = schemas[name].get("type") in ("array", "object")  # the class describes only one element
        about = _about(inner) if inner and not (is_collection and name in _meanings(section)) else None
        meaning = " ".join(filter(None, [about, _meanings(section).get(name)]))
        yield f"| `{prefix}{name}` | {default} | {_values(schemas[name])} | {meaning} |"
        # an earlier phase: the other settings have their rows already
        if inner and schemas[name].get("type") == "array":
            repeated = tuple(f"| `{name}[].{other}`" for other in section.model_fields)
            yield from (row for row in _rows(inner, f"{name}[].") if not row.startswith(repeated))
        elif inner and schemas[name].get("type") == "object":
            yield from _rows(inner, f"{name}.NAME.")
        elif inner:
            yield from _rows(inner, f"{prefix}{name}.")


def _is_section(annotation: object) -> bool:
    return type(annotation) is type(params.Section) and issubclass(annotation, params.Section)


def _values(schema: dict[str, Any]) -> str:
    """Describes what a JSON schema allows."""
    if "anyOf" in schema:
        return " or ".join(map(_values, schema["anyOf"]))
    if "$ref" in schema:
        return "section"
    if "enum" in schema or "const" in schema:
        return ", ".join(map(_code, schema.get("enum") or [schema["const"]]))
    if schema["type"] == "array":
        length = f" of {schema['maxItems']}" if "maxItems" in schema else ""
        return f"list{length} ({_values(schema['items'])})"
    bounds = [f"{sign} {schema[key]:g}" for key, sign in BOUNDS.items() if schema.get(key, UNLIMITED) != UNLIMITED]
    return f"{TYPES[schema['type']]} {', '.join(bounds)}".strip()


@cache
def _meanings(section: type[params.Section]) -> dict[str, str]:
    """Returns the docstring below each field, also of inherited ones."""
    found = {}
    for cls in filter(_is_section, reversed(section.__mro__)):
        (definition,) = ast.parse(inspect.getsource(cls)).body
        assert isinstance(definition, ast.ClassDef)
        for pair in pairwise(definition.body):
            match pair:
                case ast.AnnAssign(ast.Name(name)), ast.Expr(ast.Constant(str(text))):
                    found[name] = " ".join(text.split())
    return found


def _about(section: type[params.Section]) -> str:
    """Returns the first paragraph of the docstring."""
    return " ".join((section.__doc__ or "").split("\n\n")[0].split())


def _code(value: object) -> str:
    return "`" + json.dumps(value).replace('"', "") + "`"


if __name__ == "__main__":
    PAGE.write_text(page(), encoding="utf-8")
