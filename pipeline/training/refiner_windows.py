"""Training windows for high resolution: downscaled whole frames for the generator, and crops for the refiner."""

from collections.abc import Callable, Iterator, Sequence
from copy import deepcopy
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from math import ceil
from pathlib import Path
from threading import Lock
from typing import Any

import cv2
import numpy as np
import pandas as pd
import torch
from jaxtyping import Bool, Float16, Int, UInt8
from torch import Tensor

from models.refiner import RefinedGenerator, downscaling_factor, subsample
from pipeline import params
from pipeline.inference.frame_maker import FrameMaker
from pipeline.inference.generate import generate
from pipeline.inference.references import GUIDANCE
from pipeline.io import arrays, outputs
from pipeline.maps.conditions.condition import Condition
from pipeline.maps.conditions.maps import Maps
from pipeline.maps.conditions.tensors import (
    coarse_input,
)
from pipeline.maps.conditions.transform import Frames, Transform
from pipeline.runtime.progress import track
from pipeline.training.augmentation import random_transform
from pipeline.training.excerpt import Excerpt
from pipeline.training.frame_cache import CACHE
from pipeline.training.schedule import TrainingStep
from pipeline.training.trainer import Trainer
from pipeline.training.windows import COARSE_MAPS, Window, Windows
from pipeline.vision import warping

SALIENCE_STRIDE = 4
"""Salient pixels are looked for in every n-th row and column."""
BEND_PIXELS = 0.6
BLUR_PIXELS = 0.5
GRAIN_LEVELS = 1.5
"""The standard deviations of the errors that `degrade` adds at the generator's resolution.
With more grain, the refiner would remove faint road markings as noise."""
BEND_CELL = 5
"""The spacing of the random offsets that bend a frame, in pixels."""


def coarse_size(size: Sequence[int], coarse_side: int) -> tuple[int, int]:
    """Returns the size of the generator's frames, for clips of this size."""
    factor = downscaling_factor(tuple(size), coarse_side)
    return ceil(size[0] / factor), ceil(size[1] / factor)


class CoarseWindows(Windows):
    """Whole frames, downscaled to `train.refiner.coarse_side`.

    Edges and extra maps are downscaled while they are read. Other maps are augmented at their full size first.
    """

    def _random_excerpt(self, random: np.random.Generator, step: TrainingStep, *, from_nothing: bool) -> Excerpt:
        assert self.p.refiner and self.p.refiner.coarse_side
        excerpt = super()._random_excerpt(random, step, from_nothing=from_nothing)
        if not self.kind.is_averaged:
            return excerpt
        size = coarse_size(excerpt.transform.size, self.p.refiner.coarse_side)
        return replace(excerpt, transform=replace(excerpt.transform, size=size, area_interpolation=True))

    def _samples(self, excerpt: Excerpt, step: TrainingStep) -> list[Window]:
        assert self.p.refiner and self.p.refiner.coarse_side
        window = self._read(excerpt, step)
        if self.kind.is_averaged:
            return [window]
        factor = downscaling_factor(excerpt.transform.size, self.p.refiner.coarse_side)
        maps = {condition.name: window.pop(condition.name) for condition in self.kind}
        small = {COARSE_MAPS: coarse_input(maps, self.kind, factor).movedim(1, -1)}
        small["faces"] = window.pop("faces") // factor
        if "confidence" in window:
            small["confidence"] = subsample(window.pop("confidence"), factor)
        for name in window.keys() & {"before", "real", GUIDANCE}:
            small[name] = torch.from_numpy(_downscale_frames(window.pop(name).numpy(), factor))
        for name, flow in window.items():
            small[name] = _downscale_flow(flow, factor)
        return [small]

    def _uses_flow(self, excerpt: Excerpt, step: TrainingStep) -> bool:
        return step.sequence_frames > 1 or excerpt.past_frames > 0


@dataclass
class BaseFrames:
    """The frames that the trained coarse generator makes from the maps of each clip. Each clip is generated once.

    They are kept in files, which the processes of a training share. A resumed training generates them again.
    """

    folder: Path
    trainer: Trainer
    """Trains the coarse generator. Its phases must have ended before the first frame is read."""
    maps: Maps
    coarse_side: int
    own_clips: list[str]
    """This process generates them at the first read. Others are generated when they are needed and missing."""
    guidance: Callable[[str, range], Iterator[np.ndarray]] | None = None
    """Yields the guidance for some frames of a clip, if the generator takes a reference."""
    _lock: Lock = field(default_factory=Lock)

    def read(self, clip: str, frames: list[int], size: tuple[int, int]) -> UInt8[np.ndarray, "t h w 3"]:
        """Returns these frames, upscaled to this height and width as RefinedGenerator upscales them."""
        small = arrays.reading(self.file(clip))["rgb"].take(frames)
        return _upscale_frames(small, downscaling_factor(size, self.coarse_side), size)

    def file(self, clip: str) -> Path:
        """Returns the file with the frames of a clip, after generating them if they are missing."""
        with self._lock:
            if self.own_clips:
                self.generate_own()
            return self._write_if_missing(clip)

    def generate_own(self) -> None:
        for own in track(self.own_clips, "generating the refiner's base frames", len(self.own_clips)):
            self._write_if_missing(own)
        self.own_clips = []

    def _write_if_missing(self, clip: str) -> Path:
        file = self.folder / f"{clip}.zip"
        if not file.is_file():
            with outputs.replacing(file) as new:
                arrays.write(new, {}, rgb=self._generate(clip))
        return file

    @cached_property
    def _maker(self) -> FrameMaker:
        coarse = deepcopy(self.trainer.result())  # batch norms would change their running statistics
        network = RefinedGenerator(coarse, None, coarse_side=self.coarse_side)
        network.upscales = False
        return FrameMaker(network, self.trainer.kind, str(next(coarse.parameters()).device))

    def _generate(self, clip: str) -> Iterator[UInt8[np.ndarray, "h w 3"]]:
        frames = range(len(maps := self.maps.for_clip(clip)))
        stored = maps.read_each_frame(frames)
        if self.guidance:
            stored = (one | {GUIDANCE: guide} for one, guide in zip(stored, self.guidance(clip, frames), strict=True))
        return generate(self._maker, stored)


class RefinerWindows(Windows):
    """Crops at the full resolution. Each sequence gives several, because reading a frame costs more than a crop."""

    def __init__(self, *arguments: Any, base_frames: BaseFrames | None = None, **named: Any) -> None:
        """Sets up the refiner's windows from the arguments of Windows, with `refiner_settings`.

        Without `base_frames`, the base is the degraded real frame, or the input if there is no coarse generator.
        """
        super().__init__(*arguments, **named)
        self.base_frames = base_frames

    def with_clips(self, index: pd.DataFrame, p: params.Train, *, is_split: bool = False) -> Windows:
        windows = super().with_clips(index, p, is_split=is_split)
        assert isinstance(windows, RefinerWindows)
        windows.base_frames = self.base_frames
        return windows

    def _samples(self, excerpt: Excerpt, step: TrainingStep) -> list[Window]:
        assert self.p.refiner
        # All steps of a sequence must draw the same crops, in any process.
        random = np.random.default_rng([self.p.seed, step.sequence_start, excerpt.start, *excerpt.clip.encode()])
        if not self.base_frames and self.p.refiner.coarse_side and self.p.refiner.base_frames == "degraded":
            whole = self._read(excerpt, step)
            factor = downscaling_factor(excerpt.transform.size, self.p.refiner.coarse_side)
            whole["base"] = torch.from_numpy(degrade(whole["real"].numpy(), factor, random))
            return [_cropped(whole, crop) for crop in self._random_crops(excerpt, step, random)]
        crops = self._random_crops(excerpt, step, random)
        transforms = [*map(excerpt.transform.then, crops)]
        loaded = self._load(replace(excerpt, regions=[(part.rows, part.columns) for part in transforms]), step)
        references, base = self._references(excerpt, step), self._load_base(excerpt, step)
        samples = []
        for crop, transform in zip(crops, transforms, strict=True):
            sample = self._augment(loaded, replace(excerpt, transform=transform), step) | _cropped(references, crop)
            if base is not None:
                sample["base"] = torch.from_numpy(transform.rgb(base))
            samples.append(sample)
        return samples

    def _load_base(self, excerpt: Excerpt, step: TrainingStep) -> Frames | None:
        if not self.base_frames:
            return None
        upscale = partial(self.base_frames.read, excerpt.clip, size=excerpt.transform.size)
        key = excerpt.transform.size, self.base_frames.coarse_side
        return CACHE.read(self.base_frames.file(excerpt.clip), key, excerpt.frames_of(step), upscale)

    @cached_property
    def _cropping(self) -> params.Augmentation:
        assert self.p.refiner
        return self.p.augmentation.off().model_copy(update={"crop": [self.p.refiner.crop] * 2})

    def _random_crops(self, excerpt: Excerpt, step: TrainingStep, random: np.random.Generator) -> list[Transform]:
        assert self.p.refiner
        size = excerpt.transform.size
        transforms = [random_transform(random, self._cropping, *size) for _ in range(self.p.refiner.crops)]
        focused = np.flatnonzero(random.random(len(transforms)) < self.p.refiner.focus)
        if len(focused) and len(points := self._salient_points(excerpt, step)):
            for number in focused:
                transforms[number] = _moved_to(transforms[number], random.choice(points), excerpt, random)
        return transforms

    def _salient_points(self, excerpt: Excerpt, step: TrainingStep) -> Int[np.ndarray, "n 2"]:
        """Returns the rows and columns of salient pixels in the middle frame of the sequence."""
        (middle,) = excerpt.frames([step.sequence_frames // 2])
        masks = [self._salient_pixels(excerpt, condition, middle) for condition in self.kind]
        return np.argwhere(np.any(masks, axis=0)) * SALIENCE_STRIDE

    def _salient_pixels(self, excerpt: Excerpt, condition: Condition, t: int) -> Bool[np.ndarray, "_ _"]:
        file = self._map_file(excerpt.clip, condition.stage)

        def find(frames: list[int]) -> np.ndarray:
            (frame_map,) = condition.augment(excerpt.load_maps(file, condition, frames), excerpt.transform)
            return condition.salient_pixels(frame_map[::SALIENCE_STRIDE, ::SALIENCE_STRIDE])[None]

        (mask,) = CACHE.read(file, ("salient", condition.cache_key, excerpt.transform), [t], find)
        return mask

    def _uses_flow(self, excerpt: Excerpt, step: TrainingStep) -> bool:
        return step.sequence_frames > 1 and bool(self.p.weights.temporal_warp or self.p.has_custom_objective)


def _moved_to(
    crop: Transform, point: Int[np.ndarray, " 2"], excerpt: Excerpt, random: np.random.Generator
) -> Transform:
    """Moves a crop so that the point lies in its central half, as far as the frame allows."""
    side = crop.size[0]
    corner = point - random.integers(side // 4, side - side // 4, size=2)
    top, left = corner.clip(0, np.subtract(excerpt.transform.size, side)).tolist()
    return replace(crop, rows=slice(top, top + side), columns=slice(left, left + side))


def degrade(
    frames: UInt8[np.ndarray, "t h w 3"], factor: int, random: np.random.Generator
) -> UInt8[np.ndarray, "t h w 3"]:
    """Imitates base frames: downscales real frames, blurs and bends them, adds noise, and upscales them again.

    From clean frames, the refiner would learn to ignore the outlines in the maps.
    """
    small = _downscale_frames(frames, factor)
    height, width = small.shape[1:3]
    offsets = random.standard_normal((ceil(height / BEND_CELL), ceil(width / BEND_CELL), 2), np.float32)
    bend = BEND_PIXELS * cv2.resize(offsets, (width, height), interpolation=cv2.INTER_CUBIC)
    noise = GRAIN_LEVELS * random.standard_normal((height, width, 3), np.float32)
    blurred = [cv2.GaussianBlur(rgb, (0, 0), BLUR_PIXELS) for rgb in small]
    degraded = np.stack([warping.warped(rgb, bend, cv2.INTER_LINEAR) + noise for rgb in blurred])
    return _upscale_frames(degraded.round().clip(0, 255).astype(np.uint8), factor, frames.shape[1:3])


def _upscale_frames(
    small: UInt8[np.ndarray, "t _ _ 3"], factor: int, size: Sequence[int]
) -> UInt8[np.ndarray, "t h w 3"]:
    large = [cv2.resize(frame, None, fx=factor, fy=factor, interpolation=cv2.INTER_CUBIC) for frame in small]
    return np.stack(large)[:, : size[0], : size[1]]


def _downscale_frames(frames: UInt8[np.ndarray, "t h w c"], factor: int) -> UInt8[np.ndarray, "t _ _ c"]:
    """Averages the same squares as `models.refiner.downscale`, without converting large frames to floats."""
    height, width = frames.shape[1:3]
    small = np.empty((len(frames), ceil(height / factor), ceil(width / factor), frames.shape[-1]), np.uint8)
    for frame, out in zip(frames, small, strict=True):
        padded = cv2.copyMakeBorder(frame, 0, -height % factor, 0, -width % factor, cv2.BORDER_REPLICATE)
        cv2.resize(padded, out.shape[1::-1], out, interpolation=cv2.INTER_AREA)
    return small


def _downscale_flow(flow: Float16[Tensor, "*t h w 2"], factor: int) -> Float16[Tensor, "*t _ _ 2"]:
    """Subsamples the optical flow, and shortens its vectors."""
    vectors = flow.view(torch.int32).reshape(-1, *flow.shape[-3:-1])  # one number is copied faster than a pair
    small = subsample(vectors, factor)
    return small.view(torch.float16).reshape(*flow.shape[:-3], *small.shape[1:], 2) / factor


def _cropped(window: Window, crop: Transform) -> Window:
    cropped = {name: x if name == "faces" else x[:, crop.rows, crop.columns] for name, x in window.items()}
    if "confidence" not in window:
        return cropped
    confidence = crop.confidence(window["confidence"].numpy(), cropped["optical_flow"].float().numpy())
    return cropped | {"confidence": torch.from_numpy(confidence)}
