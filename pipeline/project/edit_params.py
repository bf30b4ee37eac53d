"""Sets values in params.yaml. All other text stays: comments, quotes, anchors, indentation and line ends."""

import re
from collections.abc import Callable
from io import StringIO
from textwrap import indent
from typing import Any

from ruamel.yaml import YAML
from ruamel.yaml.anchor import Anchor
from ruamel.yaml.comments import Comment, CommentedMap, CommentedSeq, Format
from ruamel.yaml.nodes import MappingNode
from ruamel.yaml.representer import RoundTripRepresenter

from pipeline import paths
from pipeline.errors import InputError, one_line
from pipeline.io import outputs
from pipeline.io.store import Store
from pipeline.params import yaml_file


class _Representer(RoundTripRepresenter):
    """Writes null as `null`; ruamel.yaml leaves it out."""


_Representer.add_representer(type(None), lambda self, _: self.represent_scalar("tag:yaml.org,2002:null", "null"))


def edit(change: Callable[[str], str]) -> None:
    """Replaces the text of the file by `change(text)`.

    Several processes take turns. After an error, the file is as before.
    """
    try:
        with Store(paths.store()).locked(str(paths.PARAMS.resolve())):
            text, encoding = yaml_file.text_and_encoding(paths.PARAMS)
            with outputs.replacing(paths.PARAMS) as new:
                new.write_bytes(change(text).encode(encoding))
    except OSError as error:
        raise InputError(f"{paths.PARAMS} cannot be changed: {one_line(error)}") from None


def put(text: str, section: str, name: str, value: Any) -> str:
    """Sets `section.name`. A new name is written above the others, in their style."""
    before = yaml_file.values(text, paths.PARAMS)
    old = before.get(section) or {}
    try:
        changed = _replace(text, section, name, value) if name in old else _add(text, section, name, value)
        succeeded = yaml_file.values(changed, paths.PARAMS) == {**before, section: {**old, name: value}}
    except (InputError, KeyError):
        succeeded = False
    if not succeeded:  # for example, because the section is an alias
        raise InputError(
            f"{paths.PARAMS}: cannot set {section}.{name} alone, because of the form of `{section}`: edit the file"
        )
    return changed


def put_nested(text: str, parents: list[str], name: str, value: Any) -> str:
    """Sets a value in the mapping that `parents` lead to. It is written in one line."""
    expected = wanted = yaml_file.values(text, paths.PARAMS)
    try:
        node = _compose(text)
        for parent in parents:
            wanted[parent] = dict(wanted[parent])  # an alias must not change, too
            node, wanted = _nodes_by_name(node)[parent][1], wanted[parent]
        wanted[name] = value
        changed = _put_line(text, node, name, _format_in_one_line(name, value))
        if yaml_file.values(changed, paths.PARAMS) == expected:
            return changed
    except (InputError, KeyError):
        pass
    raise InputError(
        f"{paths.PARAMS}: cannot set {'.'.join([*parents, name])} alone, because of the form of that entry: "
        "edit the file"
    )


def _put_line(text: str, mapping: Any, name: str, line: str) -> str:
    """Replaces the entry `name` of a mapping's node by `line`, or adds the line after its last entry."""
    if name in _nodes_by_name(mapping):
        key, old = _nodes_by_name(mapping)[name]
        return text[: key.start_mark.index] + line + text[_end_index(old) :]
    if mapping.flow_style:
        end = _end_index(mapping.value[-1][1])
        return f"{text[:end]}, {line}{text[end:]}"
    line_end = re.compile(r"\r?\n|$").search(text, _end_index(mapping))
    assert line_end
    newline = line_end[0] or "\n"
    indentation = " " * mapping.value[0][0].start_mark.column
    return text[: line_end.start()] + newline + indentation + line + text[line_end.start() :]


def _end_index(node: Any) -> int:
    """Returns where a node ends in the text.

    The end mark of a block is of no use: it lies beyond the comments that follow it.
    """
    if isinstance(node.value, list) and not node.flow_style:
        return _end_index(node.value[-1][1] if isinstance(node, MappingNode) else node.value[-1])
    return int(node.end_mark.index)


def copy_entry(text: str, sections: list[str], name: str) -> CommentedMap:
    """Returns the settings called `name` with their comments, from the first section that has them.

    Aliases become their values.
    """
    top_level = _nodes_by_name(_compose(text))
    section = next(
        section for section in sections if section in top_level and name in _nodes_by_name(top_level[section][1])
    )
    end = _nodes_by_name(top_level[section][1])[name][1].end_mark.index
    without_next_comment = re.sub(r"(\n[ \r]*(#.*)?)+(\n *)$", r"\3", text[:end]) + text[end:]
    return _expand_aliases(YAML().load(without_next_comment)[section][name])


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
    setattr(copy, Comment.attrib, value.ca)
    setattr(copy, Format.attrib, value.fa)
    return copy


def _replace(text: str, section: str, name: str, value: str | int) -> str:
    _, old = _nodes_by_name(_nodes_by_name(_compose(text))[section][1])[name]
    return f"{text[: old.start_mark.index]}{value}{text[old.end_mark.index :]}"


def _add(text: str, section: str, name: str, value: Any) -> str:
    newline = "\r\n" if "\r\n" in text else "\n"
    root = _compose(text)
    if section not in _nodes_by_name(root):
        place = root.value[0][0].start_mark.index if root.flow_style else root.end_mark.index
        line_end = "" if text[:place].endswith("\n") else newline
        empty = f"{section}: {{}}, " if root.flow_style else f"{line_end}{newline}{section}: {{}}{newline}"
        text = text[:place] + empty + text[place:]
        root = _compose(text)

    key, old = _nodes_by_name(root)[section]
    before, after = text[: old.start_mark.index], text[old.end_mark.index :]
    others = old.value if isinstance(old, MappingNode) else []
    if others and old.flow_style:
        first = others[0][0].start_mark.index
        return f"{text[:first]}{_format_in_one_line(name, value)}, {text[first:]}"
    if root.flow_style:
        return f"{before.rstrip(' ')} {{{_format_in_one_line(name, value)}}}{after}"
    if not others:  # {} or null
        text = before.rstrip(" ") + after
    if "\n" not in text[key.end_mark.index :]:
        text += newline
    place = text.index("\n", key.end_mark.index) + 1
    lines = _format_as_block(name, value, _column(root, old), key.start_mark.column)
    if others:
        lines += "\n"
    return text[:place] + lines.replace("\n", newline) + text[place:]


def _column(root: MappingNode, section: Any) -> int:
    """Returns the column in which the names of the section begin. If it is empty, uses that of another section."""
    blocks = [
        node
        for node in (section, *(value for _, value in root.value))
        if isinstance(node, MappingNode) and not node.flow_style
    ]
    return blocks[0].value[0][0].start_mark.column if blocks else root.start_mark.column + 2


def _format_as_block(name: str, value: Any, column: int, outer: int) -> str:
    """Formats an entry on lines of its own that begin at this column. `outer` is the column of its section."""
    yaml, text, step = YAML(), StringIO(), column - outer
    yaml.Representer, yaml.width = _Representer, yaml_file.NO_WRAPPING
    yaml.indent(mapping=step, sequence=step + 2, offset=step)
    yaml.dump({"section": {name: value}}, text)
    return indent(text.getvalue().split("\n", 1)[1], " " * outer)


def _format_in_one_line(name: str, value: Any) -> str:
    plain = YAML(typ="safe").load(_format_as_block(name, value, 2, 0))
    return yaml_file.in_one_line(plain).removeprefix("{").removesuffix("}")


def _compose(text: str) -> MappingNode:
    """Returns the nodes of the file, which know their places in the text."""
    return YAML(typ="safe").compose(text)


def _nodes_by_name(node: Any) -> dict[str, tuple[Any, Any]]:
    """Returns name -> nodes of the name and of its value. A node that is no mapping has none."""
    return {key.value: (key, value) for key, value in node.value} if isinstance(node, MappingNode) else {}
