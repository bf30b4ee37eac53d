"""Changes params.yaml. Comments, quotes, anchors and line ends stay; the indentation becomes that of the release."""

import shutil
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from copy import deepcopy
from functools import reduce
from io import StringIO
from operator import getitem
from pathlib import Path
from tempfile import TemporaryDirectory
from types import NoneType
from typing import Any

from ruamel.yaml import YAML
from ruamel.yaml.anchor import Anchor
from ruamel.yaml.comments import Comment, CommentedMap, CommentedSeq, Format
from ruamel.yaml.error import CommentMark
from ruamel.yaml.representer import RoundTripRepresenter
from ruamel.yaml.tokens import CommentToken

from pipeline import paths
from pipeline.errors import InputError, one_line
from pipeline.io import outputs
from pipeline.io.store import Store
from pipeline.params import yaml_file
from pipeline.params.file import Params


class _Representer(RoundTripRepresenter):
    """Writes null as `null`; ruamel.yaml leaves it out."""


_Representer.add_representer(type(None), lambda self, _: self.represent_scalar("tag:yaml.org,2002:null", "null"))


@contextmanager
def editing(then: Callable[[], None] = lambda: None) -> Iterator[CommentedMap]:
    """Yields the content of the file, and writes it at the end of the block if it has changed.

    `then` is called after that, to change what depends on the file.
    Several processes take turns. After an error, also in `then`, the file is as before.
    """
    try:
        with Store(paths.store()).locked(str(paths.PARAMS.resolve())):
            text = yaml_file.text(paths.PARAMS)
            values = yaml_file.values(text, paths.PARAMS)
            content = loads(text)
            before = _dump(content)
            yield content
            if (after := _dump(content)) == before:
                return
            if yaml_file.values(before, paths.PARAMS) != values:
                raise InputError(f"{paths.PARAMS} cannot be changed without changing other values: edit the file")
            with _restored_after_error(paths.PARAMS):
                with outputs.replacing(paths.PARAMS) as new:
                    new.write_text(after, "utf-8", newline="\r\n" if b"\r\n" in paths.PARAMS.read_bytes() else "\n")
                then()
    except OSError as error:
        raise InputError(f"{paths.PARAMS} cannot be changed: {one_line(error)}") from None


@contextmanager
def _restored_after_error(file: Path) -> Iterator[None]:
    """Keeps a copy during the block, because a full disk may allow only a rename afterwards."""
    with TemporaryDirectory(dir=file.absolute().parent, prefix=outputs.UNFINISHED) as folder:
        before = Path(shutil.copy(file, folder))
        try:
            yield
        except BaseException:
            if file.read_bytes() != before.read_bytes():
                shutil.move(before, file.resolve())
            raise


def parsed(content: CommentedMap) -> Params:
    """Returns the settings that the file will have, to check them before it is written."""
    return Params(_plain(content), paths.PARAMS)


def _plain(value: Any) -> Any:
    """Converts ruamel's round-trip types to plain values. Dumping and parsing the file is much slower."""
    if isinstance(value, CommentedMap):  # `items()` returns stale values after an anchor is edited
        merged = [item for other in reversed([*value.merge]) for item in _plain(other).items()]
        value = dict([*merged, *value.non_merged_items()])
    if isinstance(value, dict):
        return {_plain(key): _plain(item) for key, item in value.items()}
    if isinstance(value, list):
        return [*map(_plain, value)]
    if isinstance(value, float):
        return float(value)
    if type(value) in (str, int, bool, NoneType):
        return value
    return yaml_file.values(_dump(CommentedMap(value=value)), paths.PARAMS)["value"]


def read() -> CommentedMap:
    """Returns the content of the file, with its comments."""
    return loads(yaml_file.text(paths.PARAMS))


def put(
    content: CommentedMap,
    place: list[str],
    value: Any,
    *,
    first: bool = False,
    inherited: bool = False,
    comment: str = "",
) -> None:
    """Sets the value that the names in `place` lead to, and no other: a mapping that an alias shares is copied.

    Missing mappings are created. A plain dict or list is written in one line.
    `first`: a new name stands above the others, not below them.
    `inherited`: mappings that merge one on the way by `<<` get the value, too.
    """
    mapping = content
    for name in place[:-1]:
        if not (isinstance(mapping.get(name), dict) and mapping[name]):
            _set(mapping, name, CommentedMap())
        elif name not in dict(mapping.non_merged_items()) or _is_shared(mapping[name], content, merges=not inherited):
            mapping[name] = _expand_aliases(mapping[name])
        mapping = mapping[name]
    if first and mapping and place[-1] not in mapping:
        mapping.insert(0, place[-1], value)
        _add_lines_after(mapping, place[-1], "\n")
    else:
        _set(mapping, place[-1], value)
    if comment:
        for depth in range(1, len(place)):  # a comment cannot stand in brackets
            _as_block(reduce(getitem, place[: depth - 1], content), place[depth - 1])
        lines = _take_lines_after(mapping, place[-1])
        mapping.yaml_add_eol_comment(f"{comment}\n{lines}", place[-1], column=0)


def _as_block(parent: CommentedMap, name: str) -> None:
    if parent[name].fa.flow_style():
        lines = _take_lines_after(parent, name)
        parent.ca.items.pop(name, None)
        parent[name].fa.set_block_style()
        _add_lines_after(parent, name, lines)


def remove(mapping: CommentedMap, name: str) -> None:
    """Removes a setting with the comment in its line. The comment above the next setting stays."""
    own = [key for key, _ in mapping.non_merged_items()]
    if name in own:
        lines, before = _take_lines_after(mapping, name), own[: own.index(name)]
        del mapping[name]
        mapping.ca.items.pop(name, None)
        if before:
            _add_lines_after(mapping, before[-1], lines)


def _set(mapping: CommentedMap, name: str, value: Any) -> None:
    """Sets a value. The comment above the next setting stays there."""
    own = [key for key, _ in mapping.non_merged_items()]
    last = name if name in own else next(reversed(own), None)
    lines = _take_lines_after(mapping, last) if last else ""
    mapping[name] = loads(yaml_file.in_one_line(value)) if type(value) in (dict, list) else value
    _add_lines_after(mapping, name, lines)


def copy_entry(text: str, sections: list[str], name: str) -> CommentedMap:
    """Returns the settings called `name` with their comments, from the first section that has them.

    Aliases become their values.
    """
    content = loads(text)
    entries = next(content[section] for section in sections if name in (content.get(section) or {}))
    _take_lines_after(entries, name)
    return _expand_aliases(entries[name])


def loads(text: str) -> Any:
    yaml = YAML()
    yaml.preserve_quotes = True
    content = yaml.load(text)
    for collection in _collections(content):
        collection.anchor.always_dump = bool(collection.anchor.value)  # otherwise, an unused anchor is dropped
    return content


def _dump(content: CommentedMap) -> str:
    yaml, text = YAML(), StringIO()
    yaml.Representer, yaml.width = _Representer, yaml_file.NO_WRAPPING
    yaml.indent(mapping=2, sequence=4, offset=2)
    yaml.dump(content, text)
    return text.getvalue()


def _is_shared(mapping: CommentedMap, content: CommentedMap, *, merges: bool) -> bool:
    return sum(other is mapping for other in _collections(content, merges=merges)) > 1


def _collections(value: Any, *, merges: bool = True) -> Iterator[CommentedMap | CommentedSeq]:
    """Yields all mappings and lists in `value`, once for each use. `merges`: also those behind `<<`."""
    if isinstance(value, CommentedMap | CommentedSeq):
        yield value
        children: Any = value
        if isinstance(value, CommentedMap):
            children = [*(value.merge if merges else ()), *dict(value.non_merged_items()).values()]
        for child in children:
            yield from _collections(child, merges=merges)


def _end_comment(parent: Any, key: Any) -> tuple[list[Any], int]:
    """Returns the list and the index at which ruamel.yaml keeps the comment after the last line of `parent[key]`."""
    value = parent[key]
    if isinstance(value, CommentedMap | CommentedSeq) and not value.fa.flow_style():
        keys = list(dict(value.non_merged_items()) if isinstance(value, dict) else range(len(value)))
        if keys:
            return _end_comment(value, keys[-1])
    return parent.ca.items.setdefault(key, [None] * 4), 2 if isinstance(parent, dict) else 0


def _take_lines_after(mapping: CommentedMap, name: str) -> str:
    """Removes and returns the comments and empty lines below a value. They are about what follows."""
    comments, index = _end_comment(mapping, name)
    if not comments[index]:
        return ""
    in_line, _, below = comments[index].value.partition("\n")
    comments[index] = CommentToken(f"{in_line}\n", comments[index].start_mark) if in_line else None
    return str(below)


def _add_lines_after(mapping: CommentedMap, name: str, lines: str) -> None:
    if lines:
        comments, index = _end_comment(mapping, name)
        old = comments[index] or CommentToken("\n", CommentMark(0))
        comments[index] = CommentToken(old.value + lines, old.start_mark)


def _expand_aliases(value: Any) -> Any:
    if not isinstance(value, CommentedMap | CommentedSeq):
        if hasattr(value, Anchor.attrib):
            delattr(value, Anchor.attrib)
        return value
    copy: CommentedMap | CommentedSeq
    if isinstance(value, CommentedMap):
        copy = CommentedMap({key: _expand_aliases(item) for key, item in value.items()})
    else:
        copy = CommentedSeq(map(_expand_aliases, value))
    setattr(copy, Comment.attrib, deepcopy(value.ca))
    setattr(copy, Format.attrib, deepcopy(value.fa))
    return copy
