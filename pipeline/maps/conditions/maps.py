"""The conditions of a model together, and their stored maps. tensors.py turns them into the networks' input."""

import re
import unicodedata
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from typing import Any

import numpy as np

from pipeline import paths
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture
from pipeline.io.palettes import Palette
from pipeline.maps.conditions import KINDS
from pipeline.maps.conditions.condition import Condition
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.labels import LabelCondition
from pipeline.maps.keypoints.pose_map import NOTHING, DroppedBodyParts

ABSENT = {"palette": None, "instances": False, "edges": 0, "pose": 0}
"""Every generator.json has these keys."""

ChannelName = tuple[str, int]
"""A class or a map, and the number of the channel among those with this name."""


@dataclass(frozen=True, init=False)
class MapKind:
    """The conditions that a generator sees. It only accepts those that it was trained on."""

    conditions: tuple[Condition, ...]

    def __init__(self, *conditions: Condition | None) -> None:
        object.__setattr__(self, "conditions", tuple(filter(None, conditions)))

    @classmethod
    def from_attributes(cls, attributes: dict[str, Any]) -> MapKind:
        return cls(
            *(kind.from_description(attributes) for kind in KINDS), *ExtraMapCondition.all_from_description(attributes)
        )

    def as_attributes(self) -> dict[str, Any]:
        """Returns JSON values, which `from_attributes` reads."""
        return ABSENT | {key: value for condition in self for key, value in condition.description().items()}

    def __iter__(self) -> Iterator[Condition]:
        return iter(self.conditions)

    def has(self, kind: type[Condition]) -> bool:
        return any(isinstance(condition, kind) for condition in self)

    @property
    def only(self) -> Condition | None:
        """The condition, if there are no others."""
        return self.conditions[0] if len(self.conditions) == 1 else None

    @property
    def palette(self) -> Palette | None:
        return next((condition.palette for condition in self if isinstance(condition, LabelCondition)), None)

    @property
    def num_labels(self) -> int:
        return self.palette.num_labels if self.palette else 0

    @property
    def channels(self) -> int:
        return sum(condition.channels for condition in self)

    @property
    def body_channels(self) -> int:
        """Number of channels that show people, if the maps are only poses and extra maps. Otherwise 0."""
        built_in = [condition for condition in self if not isinstance(condition, ExtraMapCondition)]
        return built_in[0].body_channels if len(built_in) == 1 else 0

    @property
    def is_averaged(self) -> bool:
        """Whether all channels are downscaled like an image. This holds for edges and extra maps."""
        return all(condition.averaged_channels == condition.channels for condition in self)

    def without_labels(self) -> MapKind:
        return MapKind(*(condition for condition in self if not isinstance(condition, LabelCondition)))

    @property
    def distance_channels(self) -> list[int]:
        is_distance = [n in condition.distance_channels for condition in self for n in range(condition.channels)]
        return np.flatnonzero(is_distance).tolist()

    @property
    def shows_person(self) -> bool:
        return any(condition.shows_person for condition in self)

    def names(self) -> list[str]:
        """Returns the titles of the conditions, for captions and messages."""
        return [condition.title for condition in self if condition.title]

    def channel_names(self) -> list[ChannelName]:
        """Returns a name for each channel of the networks' input. `Traffic_Light` and `traffic light` are one class."""
        names: list[str] = []
        for condition in self:
            if isinstance(condition, LabelCondition):
                classes = (condition.palette.names().get(id_, "no class") for id_ in range(condition.channels))
                classes = (unicodedata.normalize("NFC", name) for name in classes)
                names += (re.sub(r"[\s_-]+", " ", name).strip().casefold() for name in classes)
            else:
                names += [condition.channel_name] * condition.channels
        return [(name, names[:number].count(name)) for number, name in enumerate(names)]

    def __str__(self) -> str:
        return " and ".join(map(str, self))

    def blank(self, height: int, width: int) -> dict[str, np.ndarray]:
        return {condition.name: condition.blank(height, width) for condition in self}

    def draw(self, maps: dict[str, np.ndarray]) -> Picture:
        """Draws the maps of one frame.

        Those with fewer channels, such as edges, are on top, but labels are the background.
        """
        given = [condition for condition in self if condition.name in maps]
        ordered = sorted(
            given,
            key=lambda condition: (
                condition.encoding != "classes",
                condition.encoding != "values",
                -condition.channels,
            ),
        )
        # extra maps fill the picture, so they are only drawn as the background
        ordered = [ordered[0], *(condition for condition in ordered[1:] if condition.encoding != "values")]
        picture, *layers = (layer for condition in ordered for layer in condition.draw(maps[condition.name]))
        for layer in layers:
            picture = np.where(layer.any(axis=-1, keepdims=True), layer, picture)
        return picture


@dataclass(frozen=True, init=False)
class Maps:
    """The maps of a dataset, or of one clip."""

    folders: dict[str, Path]
    """The output folder of each stage that has made maps, and the folder of each extra map by its name."""

    def __init__(self, **folders: Path | None) -> None:
        object.__setattr__(self, "folders", {stage: folder for stage, folder in folders.items() if folder})

    @classmethod
    def in_folder(cls, folder: Path, extra: Iterable[str] = ()) -> Maps:
        """Returns the maps of a clip, if all stages have written to one folder."""
        stages = [*(kind.stage for kind in KINDS), *extra]
        return cls(**{stage: folder for stage in stages if (folder / f"{stage}.zip").is_file()})

    @classmethod
    def of_clip(cls, dataset: str, clip: str) -> Maps:
        """Returns the maps that the stages of a dataset have made for its generator."""
        folders = {kind.stage: paths.stage(dataset, kind.stage) / clip for kind in KINDS}
        extra = paths.stage(dataset, "extra_maps").glob("[a-z]*/")
        folders |= {folder.name: folder / clip for folder in extra if ExtraMapCondition.load(folder).input}
        return cls(**{stage: folder for stage, folder in folders.items() if (folder / f"{stage}.zip").is_file()})

    def for_clip(self, clip: str) -> Maps:
        """Returns the maps of one clip of the dataset."""
        return Maps(**{stage: folder / clip for stage, folder in self.folders.items()})

    def files(self) -> dict[str, arrays.ArrayFile]:
        """Returns the files of a clip, by stage."""
        return {stage: arrays.reading(folder / f"{stage}.zip") for stage, folder in self.folders.items()}

    @property
    def kind(self) -> MapKind:
        """Describes the maps of a clip."""
        files = self.files()
        built_in = [kind.from_file(files[kind.stage]) for kind in KINDS if kind.stage in files]
        extra = sorted(files.keys() - {kind.stage for kind in KINDS})
        return MapKind(*built_in, *(ExtraMapCondition.of_clip(name, self.folders[name]) for name in extra))

    def __len__(self) -> int:
        """Returns the number of frames of a clip."""
        file = next(iter(self.files().values()))
        return len(file[file.names()[0]])

    def read(self, frames: Sequence[int], dropped: DroppedBodyParts = NOTHING) -> dict[str, np.ndarray]:
        """Returns the maps of these frames of a clip by name. Their first axis is the time."""
        files = self.files()
        return {condition.name: condition.read(files[condition.stage], frames, dropped) for condition in self.kind}

    def read_each_frame(
        self, frames: range, held: dict[str, np.ndarray] | None = None
    ) -> Iterator[dict[str, np.ndarray]]:
        """Yields the maps of each frame.

        A missing face or person is taken from the last frame that has it, or else from the first.
        `held` keeps the last maps for the next segment of a video.
        """
        files, kind = self.files(), self.kind
        length = len(self)
        missing = {stage: set(file.attributes.get("missing", [])) for stage, file in files.items()}
        held = {} if held is None else held
        for t in frames:
            for condition in kind:
                gaps = missing[condition.stage]
                if t not in gaps or condition.name not in held:
                    shown = next((later for later in range(t, length) if later not in gaps), t)
                    held[condition.name] = condition.read(files[condition.stage], [shown], NOTHING)[0]
            yield dict(held)

    def picture(self, t: int) -> Picture:
        return self.kind.draw({name: values[0] for name, values in self.read([t]).items()})

    def missing(self) -> list[int]:
        """Returns the frames of a clip without a face or person."""
        return sorted({t for file in self.files().values() for t in file.attributes.get("missing", [])})

    def usable_frames(self, num_frames: int) -> range:
        """Returns the longest run of frames without a missing face or person; of equally long ones, the first."""
        borders = [-1, *self.missing(), num_frames]  # each usable part lies between two of these frames
        return max((range(before + 1, after) for before, after in pairwise(borders)), key=len)
