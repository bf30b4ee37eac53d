"""The settings that folders of images and of videos share: file patterns, groups, and the version of the rules."""

import re
from typing import Annotated, Any

from pydantic import AfterValidator, BeforeValidator, Field, model_validator

from pipeline.params.section import CountOrZero, Section

READING = 4
"""What `vid2vid new` writes as `source.reading`."""
ALWAYS_RIGHT = ("accurate_colours", "ignore_flashes", "cut_at_gaps", "caption_tables", "use_numbers")
"""The settings that `reading: 1` turns on."""


def checked_pattern(pattern: str) -> str:
    if unknown := [word for word in re.findall(r"\{\w*\}", pattern) if word not in ("{name}", "{frame}")]:
        raise ValueError(f"{unknown[0]} is unknown: a pattern may have {{name}}, {{frame}} and *")
    return pattern


GROUP = "{group}"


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

    reading: Annotated[int, Field(ge=0, le=READING)] = 0
    """The version of the rules by which files are read. `vid2vid new` writes the newest.
    1 = duplicate files count once, stored video has colours that older readers understand, and `accurate_colours`,
    `ignore_flashes`, `cut_at_gaps`, `caption_tables` and `use_numbers` default to true.
    2 = also detects dissolves, wipes, dim cuts and rolling credits, and processes long videos in parallel chunks.
    3 = also keeps all frames of a video that is 1 to 5 % slower than `frames_per_second`, and gives that rate to a
    stream that stores none.
    4 = also takes no passing object, change of exposure or sudden motion for a transition, and measures the `motion` of
    dark footage."""
    footage: Patterns = []  # noqa: RUF012  # pydantic copies it
    """Patterns of the files in `path` that are footage, such as `'{name}_src.mp4'` or `'{name}/rgb/{frame}.png'`.
    One that begins with `!` leaves files out. Without any, all videos or images are footage."""
    maps: dict[str, Patterns] = {}  # noqa: RUF012
    """Patterns of the files of each given map, such as `{depth: '{name}_depth.npz'}`. `{name}` pairs them with their
    footage. They are never footage themselves, also if `extra_maps` does not use them."""
    last_frames: dict[str, CountOrZero] = {}  # noqa: RUF012
    """The last frame to use, counted from 0, by the name of a sequence. `vid2vid new` lists the targets that are a few
    frames longer than their input."""
    group_by: Annotated[str, AfterValidator(checked_group_pattern)] | None = None
    """The pattern that names the group of a sequence, such as its speaker. It matches the start of the path:
    `'{group}'` is the first folder, `'*/{group}'` the second, and `'{group}_*'` the text before the first `_`."""
    test_groups: list[str] = []  # noqa: RUF012
    """Groups that are never trained on. Their sequences are for testing, also those that you add later."""

    @model_validator(mode="before")
    @classmethod
    def _with_settings_of_reading(cls, values: Any) -> Any:
        if isinstance(values, dict) and values.get("reading"):
            return cls.newest_reading() | values
        return values

    @classmethod
    def newest_reading(cls) -> dict[str, Any]:
        """Returns `reading` for a new dataset, and the settings that it stands for."""
        return {"reading": READING} | {name: True for name in ALWAYS_RIGHT if name in cls.model_fields}

    @model_validator(mode="after")
    def _maps_have_footage(self) -> "OwnFiles":
        if self.maps and not self.footage:
            raise ValueError("maps needs the pattern of the footage, too, such as footage: '{name}.mp4'")
        return self

    @model_validator(mode="after")
    def _test_groups_have_a_pattern(self) -> "OwnFiles":
        if self.test_groups and not self.group_by:
            raise ValueError("test_groups needs the pattern of the groups, too, such as group_by: '{group}'")
        return self

    def as_settings(self) -> dict[str, Any]:
        """Returns the settings for params.yaml: without defaults, and without those that `reading` stands for."""
        implied = {name for name in ALWAYS_RIGHT if self.reading and getattr(self, name, False)}
        settings = self.model_dump(exclude_defaults=True, exclude=implied)
        return {name: settings[name] for name in ("kind", "path")} | settings
