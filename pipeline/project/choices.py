"""The options of `vid2vid new --task` that say how footage is read and cut."""

import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

from pydantic import ValidationError

from pipeline import params
from pipeline.errors import InputError
from pipeline.params.own_files import checked_group_pattern
from pipeline.preprocessing.clips.planning import FEWEST
from pipeline.project.generator_choice import GeneratorChoice
from pipeline.project.raw_data.held_out_groups import GroupChoice
from pipeline.project.resolution import SMALLEST_SIDE
from pipeline.tasks import LOW, SOURCE

SHORTEST_CLIP = 3
"""The generator needs two past frames."""
MAX_GPUS = 1024
ALL_FRAMES = 1_000_000_000
"""`--max-frames all`: 11,000 hours at 25 frames per second."""


@dataclass(frozen=True)
class Choices:
    """What the user has asked for. A choice that is empty is found out from the files."""

    frames: str = ""
    labels: str = ""
    footage: list[str] = field(default_factory=list)
    maps: dict[str, list[str]] = field(default_factory=dict)
    """The patterns of --footage and --map."""
    ignore_splits: list[str] = field(default_factory=list)
    exr_layers: dict[str, str] = field(default_factory=dict)
    """The EXR layer of each map."""
    palette: str = ""
    packing: params.Packing | None = None
    few_sequences: bool = False
    keep_unlabelled: bool = False
    """Whether a model is to label the sequences that have no labels."""
    size: tuple[int, int] | None = None
    clip_frames: int | None = None
    frames_per_second: float | None = None
    trainer: str = ""
    caption: bool = False
    estimate_depth: bool = False
    resolution: str = ""
    gpus: int | None = None
    stills: bool = False
    edges: bool | None = None
    storage: str = ""
    """A value of `clips.storage`."""
    max_frames: int | None = None
    """The limit of the training frames. None = that of the recipe."""
    test_frames: int | None = None
    """The number of test frames. None = that of the recipe."""
    test_only: bool = False
    groups: GroupChoice = GroupChoice()  # noqa: RUF009  # it is frozen
    generator: GeneratorChoice | None = None
    reference: bool = False
    min_videos_to_sample: int | None = None
    """Long footage of at least this many videos is only sampled. None = it is read whole, as applications need."""

    def __post_init__(self) -> None:
        if self.clip_frames is not None and self.clip_frames < SHORTEST_CLIP:
            raise InputError(f"--clip-frames {self.clip_frames}: a clip has at least {SHORTEST_CLIP} frames")
        if self.resolution and self.clip_frames and self.clip_frames < FEWEST:
            raise InputError(f"--clip-frames {self.clip_frames}: to train here, a clip has at least {FEWEST} frames")
        if self.test_frames and self.keeps_all:
            raise InputError(
                "--test-frames: a dataset for other trainers keeps all its frames: hold some out with --group-by"
            )
        if self.gpus is not None and not 1 <= self.gpus <= MAX_GPUS:
            raise InputError(f"--gpus {self.gpus}: it must be 1 to {MAX_GPUS}")
        if self.frames_per_second is not None and not 0.01 <= self.frames_per_second <= 1000:
            raise InputError(f"--frames-per-second {self.frames_per_second:g}: it must be 0.01 to 1000")

    @property
    def for_diffusion(self) -> bool:
        return self.trainer == "diffusion"

    @property
    def has_patterns(self) -> bool:
        return bool(self.footage or self.maps)

    @property
    def keeps_all(self) -> bool:
        """Whether the clips are for another trainer.

        Then no footage is skipped to save time, or set aside for testing.
        """
        is_asked = self.size or self.clip_frames or self.frames_per_second or self.for_diffusion
        return bool(is_asked) and not self.resolution


def parse_pattern(option: str, text: str, path: Path | None) -> str:
    """Returns a pattern relative to `path`. A shell completes it with `path` in front."""
    sign, pattern = ("!", text[1:]) if text.startswith("!") else ("", text)
    if path and (path.is_absolute() or not (path / path).exists()):
        pattern = pattern.removeprefix(f"{path}/")
    try:
        return params.checked_pattern(sign + pattern)
    except ValueError as problem:
        raise InputError(f"{option} {text}: {problem}") from None


def parse_footage(texts: Sequence[str], path: Path | None) -> list[str]:
    return [parse_pattern("--footage", text, path) for text in texts]


def parse_maps(texts: Sequence[str], path: Path | None) -> dict[str, list[str]]:
    """Returns the patterns of each map, from the values of --map, such as `depth={name}_depth.npz`."""
    maps: dict[str, list[str]] = {}
    for text in texts:
        match = re.fullmatch(r"([a-z][a-z0-9_]{1,33})=(.+)", text, re.IGNORECASE)
        if not match:
            raise InputError(f"--map {text}: write the name of the map and its pattern, as in 'depth={{name}}.npz'")
        maps.setdefault(match[1].lower(), []).append(parse_pattern("--map", match[2], path))
    return maps


def parse_max_frames(text: str, option: str = "--max-frames") -> int | None:
    if text.strip().lower() in ("", "all"):
        return ALL_FRAMES if text.strip() else None
    if not re.fullmatch(r"\d+|\d{1,3}([,_]\d{3})+", text.strip()) or (count := int(re.sub("[,_]", "", text))) < FEWEST:
        raise InputError(f"{option} {text}: write a number of at least {FEWEST}, or all")
    return min(count, ALL_FRAMES)


def parse_test_frames(text: str) -> int | None:
    return parse_max_frames(text, "--test-frames")


def parse_groups(text: str, path: Path | None) -> GroupChoice:
    """Parses the value of --group-by. A shell completes it with `path` in front."""
    pattern = text.removeprefix(f"{path}/") if path and (path.is_absolute() or not (path / path).exists()) else text
    try:
        return GroupChoice(checked_group_pattern(pattern), least_groups=2) if pattern else GroupChoice()
    except ValueError as problem:
        raise InputError(f"--group-by {text}: {problem}") from None


def parse_size(text: str) -> tuple[int, int]:
    match = re.fullmatch(r"(\d+)\s*[xX×*]\s*(\d+)", text.strip())
    if not match or not all(16 <= int(side) <= 16_384 for side in match.groups()):
        raise InputError(f"--size {text}: write width and height, each 16 to 16384, as in 832x480")
    return int(match[1]), int(match[2])


def parse_resolution(text: str) -> str:
    """Returns `low`, `source`, a shorter side such as `720p`, or an empty string."""
    name = text.strip().lower()
    if name in ("", LOW, SOURCE):
        return name
    side = "2160" if name == "4k" else name.removesuffix("p")
    if not (side.isdecimal() and SMALLEST_SIDE <= int(side) <= 16_384):
        raise InputError(f"--resolution {text}: write the shorter side in pixels, as in 720p, or {SOURCE} or {LOW}")
    return f"{int(side)}p"


def parse_exr_layers(values: Sequence[str]) -> dict[str, str]:
    layers = {}
    for value in values:
        name, _, layer = value.partition("=")
        if not (name and layer):
            raise InputError(f"--exr-layer {value}: write NAME=LAYER, as in normals=ViewLayer.Normal")
        layers[name] = layer
    return layers


def parse_packing(text: str) -> params.Packing:
    """Parses the value of --packing, such as `red`, `red:green,blue` or `grey:1000`.

    It says where the classes are, and then gives the channels of the objects or a divisor.
    """
    classes, _, rest = text.lower().replace("gray", "grey").replace("color", "colour").partition(":")
    objects = {"divisor": int(rest)} if rest.isdecimal() else {"objects": rest.replace(",", " ").split()}
    try:
        return params.Packing.model_validate({"classes": classes, **objects})
    except ValidationError:
        raise InputError(
            f"--packing {text}: write grey, index, colour, mask or a channel; with objects, red:green,blue or grey:1000"
        ) from None
