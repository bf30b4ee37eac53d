"""Makes a new entry easy to maintain: it names only what differs from the defaults, and explains its numbers."""

import re
from collections.abc import Callable
from copy import deepcopy
from fnmatch import fnmatch
from typing import Any

from ruamel.yaml.comments import CommentedMap

from pipeline import params
from pipeline.errors import InputError
from pipeline.params.file import Params
from pipeline.project.recipes import COMMENTS

ALWAYS_WRITTEN = ("kind", "path", "weights_from")
"""DVC looks up `weights_from`, and a reader the others."""
COMMENT_COLUMN = 32


def drop_defaults(entry: CommentedMap, name: str, all_params: Params) -> None:
    """Removes each value without which the dataset has the same settings, unless it has a comment.

    `all_params` has `entry` under this `name`. Sections stay, because DVC looks them up.
    """
    values = {section: deepcopy(all_params.as_written(section, name)[1]) for section in entry}
    wanted = all_params.entry(name).model_dump()

    def is_unchanged() -> bool:
        try:
            return all_params.with_dataset(name, values).entry(name).model_dump() == wanted
        except InputError:
            return False

    for section in params.SECTION_NAMES:
        _drop(entry[section], values[section], is_unchanged)


def _drop(written: dict[str, Any], values: dict[str, Any], is_unchanged: Callable[[], bool]) -> None:
    """`values` are those of `written`, as plain data. `is_unchanged` looks at them."""
    for key in list(written):
        if key in ALWAYS_WRITTEN or _has_comment(written, key):
            continue
        if isinstance(written[key], dict) and written[key]:
            _drop(written[key], values[key], is_unchanged)
            if written[key]:
                continue
        value = values.pop(key)
        if is_unchanged():
            del written[key]
        else:
            values[key] = value
    if isinstance(written, CommentedMap) and not written:
        written.fa.set_flow_style()


def explain_derived(written: CommentedMap, copied: dict[str, Any], prefix: str = "") -> bool:
    """Adds the comments of recipes.yaml, except to the values that were `copied`. Returns whether it added any."""
    has_added = False
    for key, value in written.items():
        comment = next((text for pattern, text in COMMENTS.items() if fnmatch(f"{prefix}{key}", pattern)), None)
        if comment and (key not in copied or copied[key] != value) and not _has_comment(written, key):
            _add_comment(written, key, comment)
            has_added = True
        elif isinstance(value, CommentedMap) and explain_derived(value, copied.get(key) or {}, f"{prefix}{key}."):
            written.fa.set_block_style()
            has_added = True
    return has_added


def explain_steps(written: CommentedMap, train: params.Train) -> None:
    """Writes the total beside `steps`, which looks like the length of the training, but is that of one phase."""
    if train.total_steps == train.steps or written.keys().isdisjoint({"steps", "earlier_phases", "refiner"}):
        return
    written.setdefault("steps", train.steps)
    total = f"`new` planned {train.total_steps:,} steps in all phases"
    if not _has_comment(written, "steps"):
        _add_comment(written, "steps", f"of one phase; {total}")
    else:
        token = written.ca.items["steps"][2]
        token.value = re.sub(r"(; `new` planned .*)?\n", f"; {total}\n", token.value, count=1)


def _has_comment(mapping: dict[str, Any], key: str) -> bool:
    tokens = mapping.ca.items.get(key) if isinstance(mapping, CommentedMap) else None
    return bool(tokens and tokens[2] and "#" in tokens[2].value)


def _add_comment(mapping: CommentedMap, key: str, text: str) -> None:
    mapping.fa.set_block_style()
    mapping.yaml_add_eol_comment(text, key, COMMENT_COLUMN)
