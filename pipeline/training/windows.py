"""Reads training windows: the frames, maps and optical flow that a training step needs.

A window depends only on the seed and the number of the step, so a resumed training sees the same windows.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from typing import Any, ClassVar

import numpy as np
import pandas as pd
import torch
from jaxtyping import Int16, UInt8
from torch import Tensor
from torch.utils.data import Dataset

from pipeline import params, paths
from pipeline.errors import InputError
from pipeline.inference import provenance
from pipeline.inference.references import GUIDANCE, blank_unwarped, unwarped
from pipeline.io import arrays
from pipeline.maps.conditions import objects, reference
from pipeline.maps.conditions.appearance_ids import appearance_ids
from pipeline.maps.conditions.face import FaceCondition
from pipeline.maps.conditions.instances import InstanceCondition
from pipeline.maps.conditions.maps import Maps
from pipeline.maps.conditions.tensors import maps_as_tensors
from pipeline.maps.conditions.transform import Transform
from pipeline.maps.keypoints import eyes
from pipeline.training.added_objects import CutOut, crop_objects, random_objects
from pipeline.training.augmentation import (
    random_dropped_parts,
    random_edgeless_classes,
    random_recolouring,
    random_spacing,
    random_transform,
)
from pipeline.training.excerpt import Excerpt, Loaded
from pipeline.training.face_position import face_positions
from pipeline.training.frame_cache import CACHE
from pipeline.training.schedule import Schedule, TrainingStep
from pipeline.weights import path_of

COARSE_MAPS = "coarse/maps"
BLINK_ATTEMPTS = 8
"""The number of clips that are searched for a blink. People blink every few seconds, and a clip lasts about one."""
Window = dict[str, Tensor]
"""A batch with the data types of the stored files. `batch.py` converts it to floats on the training device.

real                       uint8 b t h w 3     the frames to generate
before                     uint8 b _ h w 3     real frames before `real`, as far as needed and available
optical_flow               float16 b t h w 2   from each frame to the one before, in pixels
confidence                 uint8 b t h w       0 to 255; 0 for a first frame without past frames
                           Both are missing in steps that do not use them.
group_flow/STRIDE          float16 b groups 2 h w 2   between the three frames of each group, see `frame_groups`
label, edge, ...           maps of `real` and of the past frames that the generator sees, see `maps_as_tensors`
coarse/maps                float32 b _ h w c   the result of `coarse_input`, in place of these maps
seen, appearance_id        real frames (uint8 b _ h w 3) and instance ids (int32 b _ h w) of all maps; only for
                           the encoder of `train.appearance`
faces                      int16 b t 2         (x, y) of the main person's face, -1 if there is none
base                       uint8 b t h w 3     the refiner's base frames, unless these are its input
reference/guidance         uint8 b t h w 5     the warped reference frame: see models/reference_generator.py
reference/image, ...       the unwarped reference and its maps, for a custom generator: see `unwarped`
extra/NAME                 a further argument of the generator
"""
Clip = dict[Any, Any]
"""A row of the table of clips."""


class Windows(Dataset[Window]):
    """`windows[number]` is the batch of the step with this number, or this process's share of it.

    With `train.accumulate`, it joins all batches of the step.
    """

    reads_test_clips: ClassVar[bool] = True
    """Whether the training can measure a test loss on such windows."""

    def __init__(
        self,
        clips: Path,
        optical_flow: Path | None,
        maps: Maps,
        index: pd.DataFrame,
        p: params.Train,
        *,
        past_frames: int,
        rank: int = 0,
        world_size: int = 1,
        dataset: Path = Path(),
    ) -> None:
        """Raises InputError if a clip is too short for a window.

        `index` lists the clips, and the first frame (`start`) and length (`num_frames`) of the part to use.

        `optical_flow` is None if the training uses none. `past_frames`: number of past frames that the generator sees.
        `rank` of `world_size`: this process, if several train together.
        `dataset`: the output of that stage, for `train.generator.reference`.
        """
        self.clips, self.optical_flow, self.maps = clips, optical_flow, maps
        self.p, self.past_frames, self.dataset = p, past_frames, dataset
        self.rank, self.world_size = rank, world_size
        self.index, self.num_frames = index, index["num_frames"].to_numpy()
        longest_window = max(phase.window_frames for phase in p.phases())
        spacing = min(p.augmentation.spacing)
        if len(index) == 0 or self.num_frames.min() <= (longest_window + past_frames - 1) * spacing:
            raise InputError(
                f"train.window_frames {longest_window} and generator.past_frames {past_frames} do not fit into the "
                f"{len(index)} training "
                f"clips: the shortest has {self.num_frames.min() if len(index) else 0} frames"
            )
        self.median_frames = int(np.sort(self.num_frames)[len(index) // 2])
        max_frames = (self.median_frames - 1) // spacing + 1 - past_frames
        self.schedule = Schedule(p.phases(), max_frames, p.stop_at)
        self.kind = maps.for_clip(index["clip"].iloc[0]).kind

    def with_clips(self, index: pd.DataFrame, p: params.Train, *, is_split: bool = False) -> Windows:
        """Returns the windows of other clips. `is_split`: they hold this process's share of a batch, not all of it."""
        share: dict[str, Any] = {"rank": self.rank, "world_size": self.world_size} if is_split else {}
        folders = self.clips, self.optical_flow, self.maps
        return type(self)(*folders, index, p, past_frames=self.past_frames, dataset=self.dataset, **share)

    def __getitem__(self, number: int) -> Window:
        step = self.schedule[number]
        random = np.random.Generator(np.random.Philox(key=[self.p.seed, step.sequence_start]))
        from_nothing = random.random() < self.p.start_from_nothing
        num_sequences = step.phase.batch_size * self.p.accumulate
        excerpts = [self._random_excerpt(random, step, from_nothing=from_nothing) for _ in range(num_sequences)]
        samples = [sample for excerpt in self.own_share(excerpts) for sample in self._samples(excerpt, step)]
        if len(samples) == 1:
            return {name: x[None] for name, x in samples[0].items()}  # without a copy
        return {name: torch.from_numpy(np.stack([sample[name].numpy() for sample in samples])) for name in samples[0]}

    def own_share[T](self, batch: list[T]) -> list[T]:
        """Returns what this process takes of a batch."""
        return batch[self.rank * len(batch) // self.world_size : (self.rank + 1) * len(batch) // self.world_size]

    def _random_excerpt(self, random: np.random.Generator, step: TrainingStep, *, from_nothing: bool) -> Excerpt:
        """Chooses a sequence and its augmentation."""
        needed, augmentation = self.past_frames + step.sequence_frames, self.p.augmentation
        spacing = random_spacing(random, augmentation, self.median_frames, needed)
        is_blink = augmentation.blinks and random.random() < augmentation.blinks
        can_show_blinks = FaceCondition(irises=True) in self.kind
        choose = self._random_blink if is_blink and can_show_blinks else self._random_start
        clip, start = choose(random, step.sequence_frames, spacing)
        size = int(clip["height"]), int(clip["width"])
        transform = random_transform(random, augmentation, *size)
        dropped = random_dropped_parts(random, augmentation)
        past_frames = past_maps = 0 if from_nothing else self.past_frames
        # Train single frames both with the maps of earlier frames, which a later frame of a video has, and without
        # them, as for the first.
        if step.sequence_frames == 1 and random.random() < 0.5:
            past_maps = self.past_frames
        edgeless = random_edgeless_classes(random, augmentation, self.kind.num_labels)
        added = random_objects(random, self._objects, augmentation.add_things, transform.size) if self._objects else []
        excerpt = Excerpt(
            clip["clip"], start, spacing, past_frames, past_maps, transform, dropped, edgeless, added, clip_size=size
        )
        if self.p.generator.kind.takes_reference and random.random() >= augmentation.drop_reference:
            return replace(excerpt, reference=0, recolour=random_recolouring(random, augmentation))
        return excerpt

    def _random_start(self, random: np.random.Generator, length: int, spacing: int) -> tuple[Clip, int]:
        """Returns a clip and the first frame of a sequence. All are equally likely, apart from `_clip_weights`."""
        possible_starts = np.maximum(self.num_frames - (self.past_frames + length - 1) * spacing, 0)
        possible_starts = possible_starts * self._clip_weights
        ends = possible_starts.cumsum()
        chosen = int(random.integers(ends[-1]))  # counts through the possible first frames of all clips
        number = int(np.searchsorted(ends, chosen, side="right"))
        clip = self._rows[number]
        offset_in_clip = (chosen - int(ends[number] - possible_starts[number])) // int(self._clip_weights[number])
        return clip, int(clip["start"]) + offset_in_clip + self.past_frames * spacing

    @cached_property
    def _clip_weights(self) -> np.ndarray:
        """See `train.new_clip_weight`."""
        if self.p.new_clip_weight == 1 or not self.p.initial_weights:
            return np.ones(len(self.index), int)
        learned = provenance.trained_on(path_of(self.p.initial_weights))
        files = (arrays.reading(self.clips / clip / "frames.zip") for clip in self.index["clip"])
        is_old = [provenance.overlap(provenance.clip_spans(file.attributes), learned) for file in files]
        return np.where(is_old, 1, self.p.new_clip_weight)

    def _random_blink(self, random: np.random.Generator, length: int, spacing: int) -> tuple[Clip, int]:
        """Like `_random_start`, but the sequence shows closed eyes, if one of a few random clips has any."""
        for _ in range(BLINK_ATTEMPTS):
            clip, start = self._random_start(random, length, spacing)
            frames = range(clip["start"], clip["start"] + clip["num_frames"])
            points = self._landmarks(clip["clip"], frames)
            if len(closed := np.flatnonzero(eyes.is_blinking(points))):
                offset = random.choice(closed) - random.integers(length) * spacing
                last_offset = len(frames) - 1 - (length - 1) * spacing
                return clip, frames[np.clip(offset, self.past_frames * spacing, last_offset)]
        return clip, start

    def _landmarks(self, clip: str, frames: range) -> np.ndarray:
        file = self._map_file(clip, FaceCondition.stage)
        return np.asarray(CACHE.read(file, "landmarks", [*frames], lambda t: arrays.reading(file)["landmarks"].take(t)))

    def _map_file(self, clip: str, stage: str) -> Path:
        return self.maps.folders[stage] / f"{clip}/{stage}.zip"

    @cached_property
    def _rows(self) -> list[Clip]:
        """The rows of `index`, which pandas would build again for each window."""
        return self.index.to_dict("records")

    @cached_property
    def _objects(self) -> list[CutOut]:
        """The objects that are added."""
        if not (self.p.augmentation.add_things and self.kind.palette and self.kind.has(InstanceCondition)):
            return []
        return crop_objects(
            objects.find_in_clips(self.clips, list(self.index["clip"]), self.maps.for_clip, self.kind.palette)
        )

    def _guidance(self, excerpt: Excerpt, frames: list[int]) -> Tensor:
        if excerpt.reference is None:
            return torch.from_numpy(np.stack([reference.without_reference(*excerpt.transform.size)] * len(frames)))
        warped, transform = self._warped(excerpt, frames)
        rgb, others = (transform.rgb(part) for part in np.split(warped, [3], axis=-1))  # OpenCV takes up to 4
        return torch.from_numpy(np.concatenate([excerpt.recolour(rgb), others], axis=-1))

    def _warped(self, excerpt: Excerpt, frames: list[int]) -> tuple[UInt8[np.ndarray, "t _ _ 5"], Transform]:
        """Returns the guidance and its transform. It is not cropped yet, so a crop also gets what has moved into it."""

        def warp(missing: list[int]) -> np.ndarray:
            return np.stack([*stored_guidance(self.clips, self.dataset, excerpt.clip, missing)])

        key = GUIDANCE, arrays.file_version(self.clips / excerpt.clip / "frames.zip")
        warped = CACHE.read(paths.map_motion(self.dataset, excerpt.clip), key, frames, warp)
        return np.asarray(warped), excerpt.transform

    def _unwarped(self, excerpt: Excerpt) -> Window:
        """Returns the whole reference and its maps, flipped and recoloured as the window is, but not cropped."""
        stored = arrays.reading(self.clips / excerpt.clip / "frames.zip")["rgb"]
        height, width = stored.shape[1:3]
        if excerpt.reference is None:
            return maps_as_tensors(blank_unwarped(self.kind, height, width))
        whole = Transform.whole((height, width), excerpt.transform.flipped)
        maps = self.maps.for_clip(excerpt.clip).read([excerpt.reference])
        maps = {condition.name: condition.augment(maps[condition.name], whole)[0] for condition in self.kind}
        return maps_as_tensors(unwarped(excerpt.recolour(whole.rgb(stored.take([excerpt.reference])))[0], maps))

    def _samples(self, excerpt: Excerpt, step: TrainingStep) -> list[Window]:
        """Returns what a sequence adds to the batch."""
        return [self._read(excerpt, step)]

    def _read(self, excerpt: Excerpt, step: TrainingStep) -> Window:
        """Reads the window of one sequence, without the batch axis."""
        return self._references(excerpt, step) | self._augment(self._load(excerpt, step), excerpt, step)

    def _references(self, excerpt: Excerpt, step: TrainingStep) -> Window:
        """Returns what the generator sees of the reference frame, if it takes one."""
        kind = self.p.generator.kind
        if not kind.takes_reference:
            return {}
        guidance = self._guidance(excerpt, excerpt.frames_of(step))
        return {GUIDANCE: guidance, **(self._unwarped(excerpt) if kind.runs_user_code else {})}

    def _load(self, excerpt: Excerpt, step: TrainingStep) -> Loaded:
        """Gets the frames, maps and optical flow of a step from the cache or from the files."""
        first, end = step.first_frame, step.first_frame + step.phase.window_frames
        strides = self.p.group_strides if step.phase.discriminators else []
        for_discriminators = min(first, 2 * max(strides, default=0))  # their groups start up to two strides earlier
        available = first + excerpt.past_frames
        before = min(max(self.past_frames, for_discriminators), available)
        rgb_file = self.clips / f"{excerpt.clip}/frames.zip"
        loaded = {"real": excerpt.load(rgb_file, "rgb", excerpt.frames(range(first - before, end)), Transform.rgb)}
        map_frames = excerpt.map_frames(range(first - self.past_frames, end))
        for condition in self.kind:
            file = self._map_file(excerpt.clip, condition.stage)
            loaded[condition.name] = excerpt.load_maps(file, condition, map_frames)
        if self.p.encoder:
            loaded["seen"] = excerpt.load(rgb_file, "rgb", map_frames, Transform.rgb)
        if self.optical_flow and self._uses_flow(excerpt, step):
            loaded |= excerpt.load_flow(self.optical_flow / f"{excerpt.clip}/optical_flow.zip", step, strides)
        return loaded

    def _augment(self, loaded: Loaded, excerpt: Excerpt, step: TrainingStep) -> Window:
        """Makes a window of loaded arrays. It shares no memory with the cache."""
        rgb = excerpt.augment_rgb(loaded["real"])
        return {
            "before": rgb[: -step.phase.window_frames],
            "real": rgb[-step.phase.window_frames :],
            "faces": self._faces(excerpt, excerpt.frames_of(step)),
            **self._augment_maps(loaded, excerpt),
            **(excerpt.augment_flow(loaded, step) if "optical_flow" in loaded else {}),
        }

    def _uses_flow(self, excerpt: Excerpt, step: TrainingStep) -> bool:
        """Only custom code gets the optical flow of a single frame without a past."""
        has_past = step.first_frame > 0 or excerpt.past_frames > 0
        return has_past or step.phase.window_frames > 1 or self.p.has_custom_objective

    def _augment_maps(self, loaded: Loaded, excerpt: Excerpt) -> Window:
        maps = excerpt.augment_maps(loaded, self.kind)
        window = maps_as_tensors(maps)
        if self.p.encoder:
            window["seen"] = excerpt.augment_rgb(loaded["seen"])
            window["appearance_id"] = torch.from_numpy(appearance_ids(maps["label"], maps["instance"]))
        return window

    def _faces(self, excerpt: Excerpt, frames: list[int]) -> Int16[Tensor, "t 2"]:
        """Returns (x, y) of the main person's face; -1 if there is none, or if no discriminator needs it."""
        if self.p.face_discriminator is None:
            return torch.full((len(frames), 2), -1, dtype=torch.int16)
        pose = self.maps.for_clip(excerpt.clip).files()["pose"]
        positions = excerpt.transform.points(face_positions(pose, frames))
        return torch.from_numpy(np.where(np.isnan(positions), -1, np.rint(positions)).astype(np.int16))


def stored_guidance(clips: Path, dataset: Path, clip: str, frames: Iterable[int]) -> Iterator[reference.Guidance]:
    """Yields the guidance of these frames of a clip, whose first frame is the reference."""
    first = arrays.reading(clips / clip / "frames.zip")["rgb"][0]
    for t in frames:
        yield reference.guidance(first, reference.read_motion(paths.map_motion(dataset, clip), t))


def window_size(p: params.Train, clips: pd.DataFrame) -> tuple[int, int]:
    """Returns the width and height of the windows of these clips."""
    width, height = p.augmentation.crop or (int(clips["width"].iloc[0]), int(clips["height"].iloc[0]))
    return width, height


def single_frames(window: Window) -> Window:
    """Adds what a window has beside `real` and the maps, for frames without a past."""
    real = window["real"]
    return window | {"before": real[:, :0], "faces": torch.full((len(real), 1, 2), -1, dtype=torch.int16)}
