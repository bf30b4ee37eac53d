"""An entry of `extra_maps`, such as depth: its unscaled values, as float32 `h w c`. NaN means unknown."""

import json
from collections.abc import Sequence
from dataclasses import asdict, dataclass, field, replace
from functools import cached_property
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from pipeline import params
from pipeline.errors import InputError, as_input_error
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture
from pipeline.maps.conditions.condition import Condition, FileFormat
from pipeline.maps.conditions.transform import Frames, Transform
from pipeline.maps.keypoints.pose_map import NOTHING, DroppedBodyParts
from pipeline.params.extra_maps import INPUT

FILE = "map.json"
"""Beside the clips of a map: the fields of `ExtraMapCondition`."""


@dataclass(frozen=True)
class ExtraMapCondition(Condition):
    """A model keeps the range of its training, so it takes any map with the same name and number of channels."""

    encoding = "values"

    name: str = ""
    num_channels: int = 1
    dtype: str = field(default="float32", compare=False)
    """Of the stored values."""
    low: float = field(default=0.0, compare=False)
    high: float = field(default=1.0, compare=False)
    inverse: bool = field(default=False, compare=False)
    input: bool = field(default=True, compare=False)
    stretch: bool = field(default=False, compare=False)
    """See params.ExtraMap."""
    reverse: bool = field(default=False, compare=False)
    """Whether `low` is white and `high` black, as for a relative distance."""

    def __post_init__(self) -> None:
        params.checked_map_name(self.name)  # it names files, and may come from anybody's model

    @cached_property
    def stage(self) -> str:  # type: ignore[override]
        return self.name

    @cached_property
    def title(self) -> str:  # type: ignore[override]
        return "input frames" if self.name == INPUT else f"{self.name} maps"

    @property
    def channels(self) -> int:
        return self.num_channels

    @property
    def cache_key(self) -> str:
        return repr(self)  # the range is not in the clip's file

    def __str__(self) -> str:
        return f"{self.title} with {self.channels} channel{'s' if self.channels > 1 else ''}"

    @classmethod
    def from_clips(
        cls, name: str, p: params.ExtraMap, clips: Sequence[Path], training: Sequence[Path]
    ) -> ExtraMapCondition:
        """Returns the condition for the files of all `clips`, with the range of those for `training`.

        Raises InputError if they differ in their channels or type.
        """
        views = ((file.parent.name, arrays.reading(file)[name]) for file in clips)
        forms = {(view.shape[-1], view.dtype.name): clip for clip, view in views}
        if len(forms) > 1:
            differences = ", but ".join(f"{clip} has {c} x {dtype}" for (c, dtype), clip in forms.items())
            raise InputError(f"extra_maps.{name}: all clips need the same channels and type: {differences}")
        ((channels, dtype),) = forms
        is_distance = dtype != "uint8" and arrays.reading(clips[0]).attributes.get("is_distance", False)
        meaning = p.meaning or ("distance" if is_distance else "picture")
        inverse = meaning == "distance" if p.inverse is None else p.inverse
        is_picture = dtype == "uint8" and not inverse
        low, high = p.range or ((0.0, 255.0) if is_picture else _stored_range(training, inverse=inverse))
        if meaning == "mask" and channels == 1 and not (p.range or inverse):
            low, high = 0.0, _stored_range(training, inverse=False, including=[0.0])[1]
        if inverse and low <= 0:
            raise InputError(f"extra_maps.{name}.range must begin above 0 for distances; or set meaning to disparity")
        reverse = meaning == "relative_distance" and not inverse
        return cls(name, channels, dtype, low, high, inverse, p.input, p.stretch and not p.range, reverse)

    def stretched(self, file: Path) -> ExtraMapCondition:
        """Returns this map with the range of one clip, if `stretch` is set."""
        if not self.stretch:
            return self
        low, high = _stored_range([file], inverse=self.inverse)
        return replace(self, low=low, high=high)

    def save(self, folder: Path) -> None:
        (folder / FILE).write_text(json.dumps(asdict(self), indent=1))

    @classmethod
    def load(cls, folder: Path) -> ExtraMapCondition:
        with as_input_error(f"{folder / FILE} is damaged or missing: run the stage extra_maps again"):
            return cls(**json.loads((folder / FILE).read_bytes()))

    @classmethod
    def of_clip(cls, name: str, folder: Path) -> ExtraMapCondition:
        """Returns the condition for the folder of a clip. Outside a dataset, a map has the range of its own values."""
        if folder.parent.parts[-2:] == ("extra_maps", name):
            return cls.load(folder.parent)
        file = folder / f"{name}.zip"
        return cls.from_clips(name, params.ExtraMap(backend="given"), [file], [file])

    def description(self) -> dict[str, Any]:
        return {f"extra_maps/{self.name}": asdict(replace(self, stretch=False))}

    @classmethod
    def all_from_description(cls, description: dict[str, Any]) -> list[ExtraMapCondition]:
        return [cls(**description[key]) for key in sorted(description) if key.startswith("extra_maps/")]

    def read(self, file: arrays.ArrayFile, frames: Sequence[int], dropped: DroppedBodyParts = NOTHING) -> np.ndarray:
        return self.as_read(file[self.name].take(frames))

    def as_read(self, stored: np.ndarray) -> np.ndarray:
        """Converts the stored values of some frames."""
        values = stored.astype(np.float32, copy=False)
        if self.reverse:  # a frame without a map may be stored as zeros, which would be white
            return np.where(values.any(axis=(1, 2, 3), keepdims=True), values, np.nan)
        return values

    def augment(self, maps: Frames, transform: Transform) -> np.ndarray:
        if transform.area_interpolation:  # a model averages levels, which are known everywhere
            return self.values(transform.maps(self.levels(np.asarray(maps))))
        return transform.maps(maps)

    def blank(self, height: int, width: int) -> np.ndarray:
        return np.zeros((height, width, self.channels), np.float32)

    def levels(self, values: Any, where: Any = np.where) -> Any:
        """Scales values to 0..1. Unknown ones become 0. For tensors, `where` is that of torch."""
        if self.inverse:
            values = 1 / where(values > 0, values, self.high)
        dark, bright = self._ends
        is_brighter = values < dark if self.reverse else values > dark
        return ((where(is_brighter, values, dark) - dark) / (bright - dark)).clip(0, 1)

    def values(self, levels: np.ndarray) -> np.ndarray:
        """Turns levels from 0 to 1 back into values: the reverse of `levels`."""
        dark, bright = self._ends
        scaled = (dark + levels * (bright - dark)).astype(np.float32)
        return 1 / scaled if self.inverse else scaled

    @property
    def _ends(self) -> tuple[float, float]:
        if self.reverse:
            return self.high, self.low
        return (1 / self.high, 1 / self.low) if self.inverse else (self.low, self.high)

    def draw(self, frame_map: np.ndarray) -> list[Picture]:
        """Draws one channel in grey. Of more channels, the first three are red, green and blue."""
        picture = np.rint(255 * self.levels(frame_map[..., :3])).astype(np.uint8)
        if self.channels == 1:
            return [cv2.cvtColor(picture, cv2.COLOR_GRAY2RGB)]
        return [np.pad(picture, ((0, 0), (0, 0), (0, 3 - picture.shape[-1])))]

    def file_formats(self) -> dict[str, FileFormat]:
        return {self.name: FileFormat(self.name, ".npy", np.save)}

    def stages(self, entry: params.Entry) -> dict[str, params.Backend]:
        return {self.name: entry.extra_maps.get(self.name, params.ExtraMap(backend="given"))}


def _stored_range(files: Sequence[Path], *, inverse: bool, including: Sequence[float] = ()) -> tuple[float, float]:
    """Returns the lowest and the highest value in the files, from the attributes of preprocessing/extra_maps.py."""
    ends = [end for file in files for end in arrays.reading(file).attributes["distances" if inverse else "range"]]
    ends += including
    low, high = min(ends, default=1.0), max(ends, default=1.0)
    return low, high if high > low else low + 1
