"""Loads and augments the frames, maps and optical flow of one training sequence. windows.py chooses the sequences."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, partial
from pathlib import Path

import numpy as np
import torch
from torch import Tensor

from models.discriminator import temporal_groups
from pipeline.io import arrays
from pipeline.io.images.pixels import Region
from pipeline.maps.conditions.condition import Condition
from pipeline.maps.conditions.maps import MapKind
from pipeline.maps.conditions.transform import Frames, Transform
from pipeline.maps.keypoints.pose_map import NOTHING, DroppedBodyParts
from pipeline.training.added_objects import AddedObject, paste_objects
from pipeline.training.augmentation import (
    Recolouring,
    without_edges,
)
from pipeline.training.frame_cache import CACHE
from pipeline.training.schedule import TrainingStep

Loaded = dict[str, Frames]
"""The arrays of one sequence before augmentation, named as in a window. `real` begins with the frames of `before`."""


@dataclass(frozen=True)
class Excerpt:
    """A training sequence: successive frames of a clip, and their random augmentation."""

    clip: str
    start: int
    """The clip's frame at position 0 of the sequence."""
    spacing: int
    """Distance between successive frames of the sequence, in frames of the clip."""
    past_frames: int
    """Number of real frames before position 0 that the generator sees; 0 = the sequence starts from nothing."""
    past_maps: int
    """Number of maps before position 0 that the generator sees."""
    transform: Transform
    dropped: DroppedBodyParts
    """Body parts that are left out of the poses."""
    edgeless: list[int]
    """Classes that are shown without edges."""
    added: list[AddedObject]
    regions: Sequence[Region] = ()
    """If only crops of the frames are used: where these are in the clip."""
    reference: int | None = None
    """The frame of the clip that the generator gets."""
    recolour: Recolouring = Recolouring()  # noqa: RUF009  # it is frozen
    clip_size: tuple[int, int] = (0, 0)
    """The clip's height and width, if known."""

    @cached_property
    def downscaling(self) -> Transform | None:
        """The part of `transform` that is applied before frames are cached, because all sequences share it."""
        is_shared = self.transform.area_interpolation and self.transform.keeps_all(*self.clip_size)
        return replace(self.transform, flipped=False) if is_shared else None

    @cached_property
    def after_loading(self) -> Transform:
        """The rest of `transform`."""
        return Transform.whole(self.transform.size, self.transform.flipped) if self.downscaling else self.transform

    def frames(self, positions: Iterable[int]) -> list[int]:
        """Returns the clip's frames at these positions of the sequence."""
        return [self.start + position * self.spacing for position in positions]

    def frames_of(self, step: TrainingStep) -> list[int]:
        """Returns the clip's frames that this step generates."""
        return self.frames(range(step.first_frame, step.first_frame + step.phase.window_frames))

    def map_frames(self, positions: Iterable[int]) -> list[int]:
        """Returns the frames as `frames` does, but repeats the first map where there are no earlier ones."""
        return self.frames(max(position, -self.past_maps) for position in positions)

    def load(self, file: Path, name: str, frames: list[int], downscale: Callable[..., np.ndarray]) -> Frames:
        """Returns frames of a stored array. `downscale` is the method of Transform for such an array.

        Compact storage skips the pixels that would be averaged, and those outside `regions` if nothing is cached.
        """

        def decode(missing: list[int], regions: Sequence[Region] = ()) -> np.ndarray:
            stored = arrays.reading(file)[name]
            if self.downscaling:
                return downscale(self.downscaling, stored.take_for_size(missing, self.downscaling.size[::-1]))
            return stored.take_for_regions(missing, regions)

        decode_part = partial(decode, regions=self.regions)
        return CACHE.read(file, (name, self.downscaling), frames, decode, decode_part=decode_part)

    def load_group_flow(self, file: Path, stride: int, frames: list[int]) -> Frames:
        """Returns the optical flow from these frames to those `stride` positions earlier."""
        distance = stride * self.spacing

        def decode(missing: list[int]) -> np.ndarray:
            flow = arrays.read_flow(arrays.reading(file), distance, missing)
            return self.downscaling.optical_flow(flow) if self.downscaling else flow

        # With the key of `load`, both share the frames. Downscaled ones may differ, because `load` skips pixels.
        key = (distance, self.downscaling) if self.downscaling else (f"optical_flow_{distance}", None)
        return CACHE.read(file, key, frames, decode)

    def load_maps(self, file: Path, condition: Condition, frames: list[int]) -> Frames:
        """Returns the maps of one condition. Poses with dropped parts are not cached, because they rarely recur."""

        def decode(missing: list[int]) -> np.ndarray:
            maps = condition.read(arrays.reading(file), missing, self.dropped)
            return condition.augment(maps, self.downscaling) if self.downscaling else maps

        if self.dropped != NOTHING:
            return decode(frames)
        return CACHE.read(file, (condition.cache_key, self.downscaling), frames, decode)

    def load_flow(self, file: Path, step: TrainingStep, strides: Sequence[int]) -> Loaded:
        """Gets the optical flow between successive frames, and within the groups of the video discriminators."""
        frames = self.frames_of(step)
        loaded = {
            "optical_flow": self.load(file, f"optical_flow_{self.spacing}", frames, Transform.optical_flow),
            "confidence": self.load(file, f"confidence_{self.spacing}", frames, Transform.maps),
        }
        end = step.first_frame + step.phase.window_frames
        for stride in strides:
            if groups := frame_groups(step, stride):
                # the flow leads back from these frames
                frames = self.frames(end + n for group in groups for n in group[1:])
                loaded[f"group_flow/{stride}"] = self.load_group_flow(file, stride, frames)
        return loaded

    def augment_rgb(self, rgb: Frames) -> Tensor:
        return torch.from_numpy(paste_objects(self.recolour(self.after_loading.rgb(rgb)), "rgb", self.added))

    def augment_maps(self, loaded: Loaded, kind: MapKind) -> dict[str, np.ndarray]:
        maps = {condition.name: condition.augment(loaded[condition.name], self.after_loading) for condition in kind}
        if self.edgeless:
            maps["edge"] = without_edges(maps["edge"], maps["label"], self.edgeless)
        return {name: paste_objects(values, name, self.added) for name, values in maps.items()}

    def augment_flow(self, loaded: Loaded, step: TrainingStep) -> dict[str, Tensor]:
        transform = self.after_loading
        optical_flow = transform.optical_flow(loaded["optical_flow"])
        confidence = transform.confidence(loaded["confidence"], optical_flow)
        optical_flow = paste_objects(optical_flow, "flow", self.added)
        confidence = paste_objects(confidence, "confidence", self.added)
        if step.starts_sequence and not self.past_frames:
            confidence = np.concatenate([np.zeros_like(confidence[:1]), confidence[1:]])
        window = {"optical_flow": torch.from_numpy(optical_flow), "confidence": torch.from_numpy(confidence)}
        for name in loaded:
            if name.startswith("group_flow/"):
                flow = paste_objects(transform.optical_flow(loaded[name]), "flow", self.added)
                window[name] = torch.from_numpy(flow.reshape(-1, 2, *flow.shape[1:]))
        return window


def frame_groups(step: TrainingStep, stride: int) -> list[tuple[int, ...]]:
    """Returns the groups of three frames that the video discriminator of this stride sees in this step.

    Frames are counted from the end: -1 is the last frame of the step.
    Groups may start in earlier steps of the sequence.
    """
    num_frames = min(step.first_frame, 2 * stride) + step.phase.window_frames
    return [tuple(n - num_frames for n in group) for group in temporal_groups(num_frames, stride)]
