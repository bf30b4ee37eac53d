"""The maps that a generator turns into frames: labels, instances, edges and poses. Most data sets have only some of them.

tensors.py turns them into the networks' input.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from typing import Any

import numpy as np
from jaxtyping import UInt8

from pipeline.extraction import pose_map
from pipeline.io import arrays
from pipeline.io.palettes import Palette

FACE_CHANNELS = 15
"""Edge channels of a face: its sketch and 14 distance maps."""


@dataclass(frozen=True)
class MapKind:
    """Describes the channels of the networks' input. They are in the order of the fields.

    A generator only accepts the kind of maps that it was trained on.
    """

    palette: Palette | None
    """One channel for each label. None: no label maps."""
    instances: bool
    """Whether there is one channel with the borders of instances."""
    edges: int
    """Number of edge channels: 1, FACE_CHANNELS for faces, or 0."""
    pose: int
    """Number of channels of `pose_map`, or 0."""

    @classmethod
    def from_attributes(cls, attributes: dict[str, Any]) -> "MapKind":
        palette = attributes["palette"]
        return cls(**{**attributes, "palette": palette and Palette(**palette)})

    def as_attributes(self) -> dict[str, Any]:
        """Returns JSON values, which `from_attributes` reads."""
        return {**vars(self), "palette": self.palette and self.palette.as_attributes()}

    @property
    def num_labels(self) -> int:
        return self.palette.num_labels if self.palette else 0

    @property
    def channels(self) -> int:
        return self.num_labels + self.instances + self.edges + self.pose

    @property
    def body_channels(self) -> int:
        """Number of channels that show people, if the maps are only poses. Otherwise 0."""
        return self.pose - pose_map.POSITION_CHANNELS if self.pose == self.channels else 0

    def names(self) -> list[str]:
        """Returns the names of the maps, for titles and captions."""
        channels = {"label maps": self.num_labels, self._edges: self.edges, "poses": self.pose}
        return [name for name, number in channels.items() if number]

    def __str__(self) -> str:
        """For error messages."""
        parts = (
            self.palette and f"labels of palette {self.palette.name} {'with' if self.instances else 'without'} instances",
            self.edges and self._edges,
            self.pose and f"poses of {self.pose} channels",
        )
        return " and ".join(str(part) for part in parts if part)

    @property
    def _edges(self) -> str:
        return "face sketches" if self.edges == FACE_CHANNELS else "edges"


def draw(maps: dict[str, np.ndarray], palette: Palette | None) -> UInt8[np.ndarray, "h w 3"]:
    """Draws the maps of one frame as a picture: coloured labels, the pose above them, white edges on top. See `Maps.read`."""
    layers = [palette.paint(maps["label"])] if palette else []
    layers += pose_map.pictures(maps["pose"]) if "pose" in maps else []
    layers += [np.repeat(maps["edge"][..., :1], 3, axis=-1)] if "edge" in maps else []  # a face's other channels are distances
    picture = np.zeros_like(layers[0])
    for layer in layers:
        picture = np.where(layer.any(axis=-1, keepdims=True), layer, picture)
    return picture


@dataclass(frozen=True)
class Maps:
    """The maps of a data set, or of one clip: the output folders of the stages. None: there are no such maps."""

    segmentation: Path | None = None
    instances: Path | None = None
    edges: Path | None = None
    pose: Path | None = None

    def of(self, clip: str) -> "Maps":
        return Maps(**{stage: folder and folder / clip for stage, folder in vars(self).items()})

    def files(self) -> dict[str, arrays.Clip]:
        """The files of a clip, by stage."""
        return {stage: arrays.reading(folder / f"{stage}.zip") for stage, folder in vars(self).items() if folder}

    @property
    def kind(self) -> MapKind:
        """Describes the maps of a clip."""
        files = self.files()
        return MapKind(
            Palette(**files["segmentation"].attributes["palette"]) if "segmentation" in files else None,
            "instances" in files,
            files["edges"]["edge"].shape[-1] if "edges" in files else 0,
            pose_map.channels(surface="iuv" in files["pose"], keypoints="keypoints" in files["pose"]) if "pose" in files else 0,
        )

    def __len__(self) -> int:
        """The number of frames of a clip."""
        file = next(iter(self.files().values()))
        return len(file[file.names()[0]])

    def read(self, frames: Sequence[int], dropped: pose_map.Dropped = pose_map.NOTHING) -> dict[str, np.ndarray]:
        """Returns the maps of these frames of a clip: `label` and `instance` (t h w), `edge` and `pose` (t h w channel)."""
        files = self.files()
        names = {"segmentation": "label", "instances": "instance", "edges": "edge"}
        found = {name: files[stage][name].take(frames) for stage, name in names.items() if stage in files}
        if "pose" in files:  # a repeated frame is drawn only once
            drawn = {t: pose_map.pose_map(files["pose"], t, dropped) for t in sorted(set(frames))}
            found["pose"] = np.stack([drawn[t] for t in frames])
        return found

    def picture(self, t: int) -> UInt8[np.ndarray, "h w 3"]:
        return draw({name: values[0] for name, values in self.read([t]).items()}, self.kind.palette)

    def usable_frames(self, num_frames: int) -> range:
        """Returns the longest run of frames without a missing face or person; the first one if several are equally long."""
        missing = {t for file in self.files().values() for t in file.attributes.get("missing", [])}
        borders = [-1, *sorted(missing), num_frames]  # each usable part lies between two of these frames
        return max((range(before + 1, after) for before, after in pairwise(borders)), key=len)
