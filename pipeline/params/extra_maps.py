"""`datasets.NAME.extra_maps`: depth, and any other map that has no stage of its own."""

import re
from typing import Annotated, Any, Literal

from pydantic import AfterValidator, Field, model_validator

from pipeline.params.preprocessing import Backend
from pipeline.params.section import Count

DEPTH_ANYTHING = "depth-anything/Depth-Anything-V2-Small-hf@5426e4f0f36572d16453bbda7a8389317b1bef99"
DEPTH_MAPS = ("depth", "disparity")
SYMMETRIC_MAPS = (*DEPTH_MAPS, "albedo")
INPUT = "input_video"
"""The name of the map that `vid2vid new --task pairs` writes."""

Meaning = Literal["distance", "disparity", "relative_distance", "mask", "picture"]

TAKEN_NAMES = re.compile(
    r"rgb|frames.*|images|video|control_video|caption|prompt|picture|"  # of frames
    r"segmentation.*|labels?|instances?|edges?|landmarks|(open|dense)?pose|keypoints|iuv|person|"  # of other maps
    r"(optical_flow|coarse_flow|confidence|appearance|past_|things_).*|"
    r"before|real|seen|faces|looks|still|given|fitted|predicted|inst|img|clip|split|self"
)
"""Batches, exports and the folders of models have arrays or files of these names."""


def checked_map_name(name: str) -> str:
    if not re.fullmatch(r"[a-z][a-z0-9_]{1,39}", name):
        raise ValueError("the name of a map has 2 to 40 small letters, digits and _")
    if TAKEN_NAMES.fullmatch(name):
        raise ValueError(f"this name is taken: choose another, such as my_{name}")
    return name


MapName = Annotated[str, AfterValidator(checked_map_name)]


class ExtraMap(Backend):
    """A map with any number of channels: see docs/guide/tasks.md. Only a dataset has this section."""

    batch_size: Count = 4
    """Frames per batch."""
    input: bool = True
    """Whether the generator sees the map. With false, adding it retrains nothing."""
    mirror: bool | None = None
    """Whether the mirrored map is right for the mirrored frame, as `train.augmentation.flip` needs. For normals, it is
    not. null = true for depth, disparity and albedo."""
    range: Annotated[list[float], Field(min_length=2, max_length=2)] | None = None
    """The smallest and the largest value that the generator and control videos tell apart.
    null = 0 to 255 for a map of 8 bits; for others, it is found in the training clips."""
    meaning: Meaning | None = None
    """What the values mean, so that the generator and control videos get near things bright. `distance` is shown as
    its inverse, and 0 is unknown. `disparity` is larger where things are near, at any scale. `relative_distance` is
    larger where they are far, with any scale and shift. A `mask` is white at its largest value. A `picture` is shown
    as it is. null = `distance` for given depth of more than 8 bits, unless it is a video in colours."""
    inverse: bool | None = None
    """Whether the values are distances. If it is set, it overrules `meaning`."""
    stretch: bool = False
    """In exports for diffusion models, each clip's control video goes from black to white, unless `range` is set."""

    def use(self) -> str:
        """Returns, as JSON, the settings that change what the generator sees, but not the stored values."""
        names = {"input", "range", "inverse"}
        return self.model_dump_json(include=names | {"meaning"} if self.meaning else names)

    def key_fields(self) -> dict[str, Any]:
        """Returns the settings that change the stored values. The others only say how these are used."""
        return self.model_dump(include={"backend", "options", "batch_size"}, exclude_defaults=True)

    def may_be_mirrored(self, name: str) -> bool:
        return name in SYMMETRIC_MAPS if self.mirror is None else self.mirror

    def scaled_smoothly(self) -> ExtraMap:
        """Returns the settings by which predicted depth is scaled smoothly, and smooth given maps in one step."""
        if self.backend == "given" and self.options.get("smooth"):
            return self.with_options(direct=True)
        return self.with_options(smooth=True) if self.backend == "transformers" else self

    @model_validator(mode="before")
    @classmethod
    def _with_default_weights(cls, values: Any) -> Any:
        """Names the default weights in `options`, so that they count in keys and are fetched before a run."""
        is_model = isinstance(values, dict) and values.get("backend") == "transformers"
        if is_model and isinstance(options := values.get("options", {}), dict):
            return {**values, "options": {"weights": DEPTH_ANYTHING, **options}}
        return values

    @model_validator(mode="after")
    def _range_is_not_empty(self) -> ExtraMap:
        if self.range and self.range[0] >= self.range[1]:
            raise ValueError(f"range is {self.range}: the smaller value must come first")
        return self
