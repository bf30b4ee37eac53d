"""Generates videos from maps, frame by frame so that memory does not grow, or as a continuation of real frames."""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from itertools import repeat

import numpy as np
import torch
from jaxtyping import Float, Float16, UInt8
from torch import Tensor

from models.frame_generator import AUTOCAST, FrameGenerator
from models.video_generator import Generated, State
from pipeline.errors import InputError
from pipeline.inference.appearances import Appearances
from pipeline.inference.generator import TrainedGenerator, TrainedImageGenerator
from pipeline.inference.references import GUIDANCE, PREFIX, UNWARPED
from pipeline.inference.step import Window, forward_input, next_window, step, unwarped_input
from pipeline.params.extra_maps import INPUT
from pipeline.preprocessing.conditions.extra import ExtraMapCondition
from pipeline.preprocessing.conditions.maps import Maps
from pipeline.preprocessing.conditions.tensors import (
    foreground_from_maps,
    frames_to_tensor,
    guidance_to_tensor,
    maps_as_tensors,
    tensor_to_frames,
)
from pipeline.runtime.prefetch import read_ahead

FrameMaps = dict[str, np.ndarray]
"""The maps of one frame by name, as the stages store them."""

CHECKED_FRAMES = 16
"""The range of a stored input is checked in this many frames."""


@dataclass
class ShotState:
    """What the generator needs to continue a shot."""

    num_frames: int = 0
    first_frames: list[np.ndarray] = field(default_factory=list)
    """Those that were given, until the generator has taken over."""
    window: Window | None = None
    past: tuple[Tensor, ...] | None = None

    def move_to(self, device: str) -> None:
        if self.window:
            self.window = {name: maps.to(device) for name, maps in self.window.items()}
        if self.past:
            self.past = tuple(frames.to(device) for frames in self.past)


def require_suitable(maps: Maps, generator: TrainedGenerator | TrainedImageGenerator, name: str) -> None:
    """Raises InputError if the generator cannot use these maps. Warns of an input outside its range."""
    if maps.kind != generator.kind:
        raise InputError(f"{name}: the maps are {maps.kind}, but the generator was trained on {generator.kind}")
    require_large_enough(maps.picture(0).shape, generator, name)
    for kind in generator.kind:
        if isinstance(kind, ExtraMapCondition) and kind.name == INPUT and kind.dtype != "uint8":
            stored = maps.files()[INPUT][INPUT]
            for t in np.unique(np.linspace(0, len(stored) - 1, CHECKED_FRAMES, dtype=int)).tolist():
                if kind.warn_if_clipped(stored[t], t):
                    break


def require_large_enough(
    shape: tuple[int, ...], generator: TrainedGenerator | TrainedImageGenerator, name: str
) -> None:
    height, width = shape[:2]
    if min(height, width) < generator.network.min_side:
        raise InputError(
            f"{name}: {width}x{height} is too small; "
            f"the generator needs more than {generator.network.min_side - 1} pixels a side"
        )


def read_frame_maps(maps: Maps, frames: range, generator: TrainedGenerator, seed: int = 0) -> Iterator[FrameMaps]:
    """Yields the maps of each frame for `generate`. See `with_appearances` for `seed`."""
    return with_appearances(lambda: maps.read_each_frame(frames), generator, seed)


def with_appearances(
    read: Callable[[], Iterable[FrameMaps]],
    generator: TrainedGenerator,
    seed: int,
    classes: dict[int, int] | None = None,
) -> Iterator[FrameMaps]:
    """Yields the maps of `read`, with the appearance of each pixel if the generator has `train.appearance`.

    With an encoder, it calls `read` twice. `seed` chooses the appearance. `classes`: see `Appearances.sample`.
    """
    if generator.mixtures:
        regions = ((maps["label"], maps["instance"]) for maps in read())
        appearances = Appearances.sample(generator.mixtures, regions, seed, classes)
        yield from (maps | {"appearance": appearances.at_pixels(maps["label"], maps["instance"])} for maps in read())
    elif generator.looks:
        colours = np.array(generator.looks[seed % len(generator.looks)], np.float32).T
        yield from (maps | {"appearance": colours.take(maps["label"], axis=1, mode="clip")} for maps in read())
    else:
        yield from read()


def generate_first_frames(
    generator: TrainedImageGenerator, maps: Maps, frames: range, device: str
) -> UInt8[np.ndarray, "t h w 3"]:
    """Generates the first frames of a video with the image generator, which makes each frame from its own maps."""
    require_suitable(maps, generator, "image generator")
    return generate_single_frames(generator, list(maps.read_each_frame(frames)), device)


@torch.inference_mode()
def generate_single_frames(
    generator: TrainedImageGenerator, maps: list[FrameMaps], device: str
) -> UInt8[np.ndarray, "t h w 3"]:
    stacked = {
        condition.name: np.stack([frame_maps[condition.name] for frame_maps in maps]) for condition in generator.kind
    }
    channels = forward_input(generator.network, generator.kind, maps_as_tensors(stacked))
    return tensor_to_frames(generator.network(channels.to(device)[None]).image[0])


@torch.inference_mode()
def generate(
    generator: TrainedGenerator,
    maps: Iterable[FrameMaps],
    device: str,
    first_frames: UInt8[np.ndarray, "t h w 3"] | None = None,
    optical_flow: Iterable[Float16[np.ndarray, "h w 2"]] | None = None,
    shot: ShotState | None = None,
    seed: int = 0,
) -> Iterator[UInt8[np.ndarray, "h w 3"]]:
    """Yields the frames of a video. `maps` has one item for each frame: see `read_frame_maps`.

    If the generator takes a reference, they must include their guidance: see `ShotGuide`.

    `first_frames`: start with these `past_frames` frames instead of generated ones; there may be fewer if the whole
    video is shorter.
    `optical_flow`: from each frame to the one before, in pixels, if the generator `sees_real_flow`.
    `shot`: the state after the earlier frames of the shot. It is updated.
    `seed`: for a custom generator. Each frame of a shot has its own random numbers, so a resumed run repeats them.
    """
    network = generator.network
    shot = shot or ShotState()
    shot.move_to(device)
    if first_frames is not None and len(first_frames):  # a network without past frames gets none
        shot.first_frames += list(first_frames)
        shot.past = network.start(frames_to_tensor(np.stack(shot.first_frames))[None].to(device)).past
    dtype = _autocast_type(network, device)
    motions = repeat(None) if optical_flow is None else optical_flow
    for stored, motion in zip(read_ahead(maps), motions, strict=False):
        guidance = {"guidance": guidance_to_tensor(stored[GUIDANCE], device)} if network.takes_reference else {}
        given = maps_as_tensors(stored)
        if network.takes_unwarped and UNWARPED in given:
            guidance["reference"] = unwarped_input(given, generator.kind)[None].to(device)
        tensors = {name: values.to(device) for name, values in given.items() if not name.startswith(PREFIX)}
        shot.window = next_window(network, tensors, shot.window)
        shot.num_frames += 1
        if shot.num_frames <= len(shot.first_frames):
            yield shot.first_frames[shot.num_frames - 1]
            continue
        flow = None if motion is None else torch.from_numpy(motion).to(device)
        with torch.autocast(device, dtype, enabled=bool(dtype)), network.running(seed, shot.num_frames):
            rgb, state = step(network, generator.kind, shot.window, State(shot.past), flow, **guidance)
        shot.past = state.past
        shot.first_frames.clear()
        yield np.stack([channel.numpy() for channel in rgb.cpu().unbind(dim=-1)], axis=-1)  # faster than contiguous()


def _autocast_type(network: FrameGenerator, device: str) -> torch.dtype | None:
    """Returns None for float32, which is faster on a CPU, and on a GPU that only emulates bfloat16."""
    dtype = AUTOCAST[network.gpu_precision()] if device == "cuda" else None
    is_emulated = dtype == torch.bfloat16 and not torch.cuda.is_bf16_supported(including_emulation=False)
    return None if is_emulated else dtype


def read_for_prediction(generator: TrainedGenerator, maps: Maps, frames: range) -> Float[Tensor, "t c h w"]:
    """Returns these maps of a clip as `predict_frames` takes them."""
    return forward_input(generator.network, generator.kind, maps_as_tensors(maps.read(frames)))


@torch.inference_mode()
def predict_frames(
    generator: TrainedGenerator, rgb: UInt8[np.ndarray, "seen h w 3"], maps: Float[Tensor, "seen_and_t c h w"]
) -> Generated:
    """Generates the frames after `rgb`. `maps` are those of `rgb` and of the new frames."""
    network = generator.network
    inputs = maps[None, len(rgb) - network.past_frames :].to(next(network.parameters()).device)
    past = frames_to_tensor(rgb[-network.past_frames :])[None].to(inputs.device)
    generated: Generated = network(
        inputs, foreground_from_maps(inputs, generator.kind) if network.foreground else None, past
    )
    return generated


def append_predicted_maps(
    predictor: TrainedGenerator,
    rgb: UInt8[np.ndarray, "seen h w 3"],
    maps: Float[Tensor, "seen c h w"],
    num_frames: int,
) -> Float[Tensor, "seen_and_t c h w"]:
    """Adds the predicted maps of the next frames to `maps`."""
    predicted = predict_frames(predictor, rgb, append_empty_maps(maps, num_frames)).maps
    assert predicted is not None
    return torch.cat([maps, predicted[0].cpu()])


def append_empty_maps(maps: Float[Tensor, "seen c h w"], num_frames: int) -> Float[Tensor, "seen_and_t c h w"]:
    """Adds maps of zeros, for networks that do not see the maps of the frames that they predict."""
    return torch.cat([maps, maps.new_zeros(num_frames, *maps.shape[1:])])
