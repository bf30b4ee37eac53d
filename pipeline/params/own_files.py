"""The settings that folders of images and of videos share: file patterns and groups."""

import re
from collections.abc import Iterable
from typing import Annotated, Any

from pydantic import AfterValidator, BeforeValidator, model_validator

from pipeline.params.section import CountOrZero, Section


def checked_pattern(pattern: str) -> str:
    if unknown := [word for word in re.findall(r"\{\w*\}", pattern) if word not in ("{name}", "{frame}")]:
        raise ValueError(f"{unknown[0]} is unknown: a pattern may have {{name}}, {{frame}} and *")
    return pattern


GROUP = "{group}"
ALL_FILES = ["{name}.*"]


def checked_group_pattern(pattern: str) -> str:
    if set(re.findall(r"\{\w*\}", pattern)) != {GROUP}:
        raise ValueError("it must have {group}, and may have *, as in '*/{group}' for the second folder")
    return pattern


Patterns = Annotated[
    list[Annotated[str, AfterValidator(checked_pattern)]],
    BeforeValidator(lambda value: [value] if isinstance(value, str) else value),
]


class OwnFiles(Section):
    """Settings that all sources share whose files may lie anywhere in a folder."""

    footage: Patterns = []  # noqa: RUF012  # pydantic copies it
    """Patterns of the files in `path` that are footage, such as `'{name}_src.mp4'` or `'{name}/rgb/{frame}.png'`.
    One that begins with `!` leaves files out. Without any, all videos or images are footage, except those that are
    named like maps of others, such as X_depth.mp4 or pose/X.mp4 beside X.mp4."""
    maps: dict[str, Patterns] = {}  # noqa: RUF012
    """Patterns of the files of each given map, such as `{depth: '{name}_depth.npz'}`. `{name}` pairs them with their
    footage. They are never footage themselves, also if `extra_maps` does not use them."""
    last_frames: dict[str, CountOrZero] = {}  # noqa: RUF012
    """The last frame to use, counted from 0, by the name of a sequence. `vid2vid new` lists the targets that are a few
    frames longer than their input."""
    offsets: dict[str, int] = {}  # noqa: RUF012
    """For pairs, by the name of a sequence: the number of frames by which its input starts later than its target.
    Negative = earlier. The stage `clips` measures those of other sequences."""
    group_by: Annotated[str, AfterValidator(checked_group_pattern)] | None = None
    """The pattern that names the group of a sequence, such as its speaker. It matches the start of the path:
    `'{group}'` is the first folder, `'*/{group}'` the second, and `'{group}_*'` the text before the first `_`."""
    test_groups: list[str] = []  # noqa: RUF012
    """Groups that are never trained on. Their sequences are for testing, also those that you add later."""
    test_only: bool = False
    """All sequences are for testing. The dataset trains no model, and scores others with `vid2vid compare --on`."""
    ignore_splits: list[str] = []  # noqa: RUF012
    """Tables and lists in `path` whose split is not used, such as `[folds.csv]`. Their captions are still read."""

    @model_validator(mode="after")
    def _maps_have_footage(self) -> OwnFiles:
        if self.maps and not self.footage:
            raise ValueError("maps needs the pattern of the footage, too, such as footage: '{name}.mp4'")
        return self

    @model_validator(mode="after")
    def _test_groups_have_a_pattern(self) -> OwnFiles:
        if self.test_groups and not self.group_by:
            raise ValueError("test_groups needs the pattern of the groups, too, such as group_by: '{group}'")
        return self

    def without_ignored_splits(self, files: Iterable[str]) -> list[str]:
        return [file for file in files if file not in self.ignore_splits]

    def as_settings(self) -> dict[str, Any]:
        """Returns the settings for params.yaml, without defaults."""
        settings = self.model_dump(exclude_defaults=True)
        return {name: settings[name] for name in ("kind", "path")} | settings
