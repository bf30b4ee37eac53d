"""The real frames that a model holds, each with its maps and with what the generator makes of them."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

import numpy as np
from jaxtyping import Float32, UInt8

from pipeline.errors import as_input_error
from pipeline.io.images.pixels import Picture, decode_jpeg, encode_jpeg, fitting_size, resized
from vid2vid_apps.place.detail import motion
from vid2vid_apps.place.detail.guides import SIDE, GuideLayout, SmallPlaceFrame, squared_difference
from vid2vid_apps.place.detail.motion import MeanFlow


@dataclass(frozen=True)
class TrainingFrame:
    """A frame of the training."""

    picture: Picture
    """At the size of the footage."""
    frame: SmallPlaceFrame
    moving: UInt8[np.ndarray, "2 h w 3"]
    """Two successive real frames there, of any size."""


@dataclass(frozen=True)
class PlaceReferences:
    pictures: list[Picture]
    frames: list[SmallPlaceFrame]
    object_classes: list[int]
    """The ids of the classes that move on their own, such as cars."""
    motion: MeanFlow

    @classmethod
    def from_examples(cls, examples: Iterable[TrainingFrame], object_classes: Sequence[int]) -> PlaceReferences:
        pictures, frames, moving = [], [], []
        for example in examples:
            layout = GuideLayout.from_frame(
                example.frame, fitting_size(example.frame.label.shape[::-1], SIDE), object_classes
            )
            before, after = example.moving
            moving.append((layout, motion.measure_flow(after, before, layout.objects), after))
            pictures.append(example.picture)
            frames.append(example.frame)
        return cls(pictures, frames, list(object_classes), MeanFlow.from_examples(moving))

    @property
    def size(self) -> tuple[int, int]:
        """Width and height of the footage."""
        return self.pictures[0].shape[1], self.pictures[0].shape[0]

    @property
    def clip_size(self) -> tuple[int, int]:
        return self.frames[0].label.shape[1], self.frames[0].label.shape[0]

    @property
    def guide_size(self) -> tuple[int, int]:
        return fitting_size(self.clip_size, SIDE)

    @property
    def scale(self) -> Float32[np.ndarray, "2"]:
        """Large pixels for one of a guide, across and down."""
        return np.divide(self.size, self.guide_size, dtype=np.float32)

    def layout(self, frame: SmallPlaceFrame) -> GuideLayout:
        return GuideLayout.from_frame(frame, self.guide_size, self.object_classes)

    @cached_property
    def layouts(self) -> list[GuideLayout]:
        return [self.layout(frame) for frame in self.frames]

    @cached_property
    def colours(self) -> Float32[np.ndarray, "n h w 3"]:
        """The pictures at the size of the guides."""
        return np.stack([resized(picture, self.guide_size) for picture in self.pictures]).astype(np.float32)

    @cached_property
    def guides(self) -> Float32[np.ndarray, "n h w 11"]:
        return np.stack(list(map(GuideLayout.guide, self.layouts, self.colours)))

    @cached_property
    def generator_error(self) -> float:
        """The mean squared difference between generated and real colours.

        The larger it is, the more real pixels have to offer.
        """
        return float(squared_difference(np.stack([layout.rgb for layout in self.layouts]), self.colours).mean())

    def save(self, file: Path) -> None:
        values: dict[str, Any] = {
            "generated": np.stack([frame.rgb for frame in self.frames]),
            "label": np.stack([frame.label for frame in self.frames]),
            "instance": np.stack(
                [np.zeros_like(frame.label) if frame.instance is None else frame.instance for frame in self.frames]
            ),
            "object_classes": np.array(self.object_classes, np.uint8),
            "moving_classes": self.motion.classes,
            "usual_flows": self.motion.flows.astype(np.float16),
        }
        values |= {f"jpeg_{n}": encode_jpeg(picture) for n, picture in enumerate(self.pictures)}
        np.savez_compressed(file, **values)

    @classmethod
    def load(cls, file: Path) -> PlaceReferences:
        with as_input_error(f"{file} is damaged: retrain the model, or export it again"), np.load(file) as stored:
            frames = list(map(SmallPlaceFrame, stored["generated"], stored["label"], stored["instance"]))
            pictures = [decode_jpeg(stored[f"jpeg_{n}"]) for n in range(len(frames))]
            mean_flow = MeanFlow(stored["moving_classes"], stored["usual_flows"].astype(np.float32))
            return cls(pictures, frames, stored["object_classes"].tolist(), mean_flow)
