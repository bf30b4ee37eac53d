"""Reads YAML files. Raises InputError for files that are not valid."""

import re
from collections.abc import Iterable, Iterator
from copy import deepcopy
from dataclasses import dataclass
from functools import lru_cache, reduce
from io import StringIO
from operator import getitem
from pathlib import Path
from typing import Any

from ruamel.yaml import YAML
from ruamel.yaml.error import MarkedYAMLError, YAMLError
from ruamel.yaml.events import AliasEvent, CollectionEndEvent, CollectionStartEvent, ScalarEvent

from pipeline.errors import InputError, one_line
from pipeline.runtime.text import read_text

MAX_BYTES = 10_000_000
MAX_DEPTH = 50
MAX_VALUES = 1_000_000
"""Limits, far above what settings need. The values of an alias count each time that it is used."""
NO_WRAPPING = 1_000_000
"""The width of lines that are written."""
NO_COMMA = "write numbers without a comma, such as 0.5 or 10000"


def read(path: Path, *place: str) -> Any:
    """Returns the content of a file, or only the value that the names in `place` lead to."""
    return deepcopy(reduce(getitem, place, _parse_cached(text(path), path)))


def text(path: Path) -> str:
    if path.is_file() and path.stat().st_size > MAX_BYTES:
        raise InputError(f"{path} has more than {MAX_BYTES:,} bytes, which is too much for settings")
    return read_text(path)


def values(text: str, path: Path) -> Any:
    """Parses YAML. `path` is used in error messages."""
    return deepcopy(_parse_cached(text, path))  # the caller may change it


@lru_cache(maxsize=32)
def _parse_cached(text: str, path: Path) -> Any:
    _refuse_merge_conflict(text, path)
    try:
        events = YAML(typ="safe").parse(text)
        _check_limits(_without_decimal_commas(events, text, path), path)
        return YAML(typ="safe").load(text)
    except InputError:
        raise
    except (ValueError, YAMLError) as error:
        raise InputError(f"{path} is not valid YAML: {_describe_error(error, text)}") from None


def _refuse_merge_conflict(text: str, path: Path) -> None:
    if marker := re.search(r"^<{7} ", text, re.MULTILINE):
        line = text.count("\n", 0, marker.start()) + 1
        remedy = "keep one version of the lines that git has marked"
        if path.suffix == ".lock":
            remedy = "delete the file and run again; cached results are not recomputed"
        raise InputError(f"{path} has a merge conflict in line {line}: {remedy}")


def _without_decimal_commas(events: Iterable[Any], text: str, path: Path) -> Iterator[Any]:
    """Yields the events of the parser. Refuses `{a: 0,5}`, which YAML reads as `{a: 0, 5: null}`."""
    for event in events:
        if isinstance(event, ScalarEvent) and not (event.value or event.style):
            end, line = event.start_mark.index, event.start_mark.line + 1
            if number := re.search(r": +(-?\d+,\d+) *$", text[max(0, end - 50) : end]):
                raise InputError(f"{path}: line {line} has {number[1]}: {NO_COMMA}")
        yield event


def _describe_error(error: Exception, text: str) -> str:
    if not isinstance(error, MarkedYAMLError) or error.problem_mark is None:
        return one_line(error)
    number = error.problem_mark.line
    if re.match(r" *\t", "".join(text.split("\n")[number : number + 1])):
        return f"line {number + 1}: indent with spaces, not tabs"
    # the values of a duplicate key can be long
    problem = str(error.problem or error.context).partition(" with value ")[0]
    return f"line {number + 1}: {one_line(problem)}"


@dataclass
class _Node:
    """A value, counted with everything in it."""

    anchor: str | None = None
    values: int = 1
    levels: int = 1


def _check_limits(events: Iterable[Any], path: Path) -> None:
    """Refuses files that would crash the parser, or fill the memory with the values of aliases."""
    parents, anchors = [_Node()], dict[str, _Node]()
    scalar = _Node()
    for event in events:
        if isinstance(event, CollectionStartEvent):
            parents.append(_Node(event.anchor))
        elif isinstance(event, CollectionEndEvent | AliasEvent | ScalarEvent):
            node = parents.pop() if isinstance(event, CollectionEndEvent) else scalar
            if node.anchor:
                anchors[node.anchor] = node
            if isinstance(event, AliasEvent):
                if event.anchor in (parent.anchor for parent in parents):
                    raise InputError(f"{path}: line {event.start_mark.line + 1}: *{event.anchor} contains itself")
                node = anchors.get(event.anchor, node)
            parents[-1].values += node.values
            parents[-1].levels = max(parents[-1].levels, 1 + node.levels)
        if len(parents) + parents[-1].levels > MAX_DEPTH:
            raise InputError(f"{path} has settings in more than {MAX_DEPTH} levels: line {event.start_mark.line + 1}")
        if parents[-1].values > MAX_VALUES:
            raise InputError(
                f"{path} has more than {MAX_VALUES:,} values, with those of aliases: line {event.start_mark.line + 1}"
            )


def in_one_line(value: Any) -> str:
    """Formats a mapping or a list as YAML, such as `{score: 0.5, rest: components}`."""
    return dumps(value, flow_style=True).strip()


def dumps(value: Any, *, flow_style: bool = False) -> str:
    yaml, text = YAML(typ="safe", pure=True), StringIO()
    yaml.default_flow_style, yaml.width = flow_style, NO_WRAPPING
    yaml.sort_base_mapping_type_on_output = False  # type: ignore[assignment]  # ruamel's types are too narrow
    yaml.dump(value, text)
    return text.getvalue()
