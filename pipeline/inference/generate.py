"""Generates videos from maps, frame by frame so that memory does not grow, or as a continuation of real frames."""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from functools import partial
from typing import Any

import numpy as np
import torch
from jaxtyping import Float, UInt8
from torch import Tensor

from models.video_generator import Generated, State
from pipeline.errors import InputError
from pipeline.inference.appearances import Appearances
from pipeline.inference.frame_maker import FrameMaker, Pace
from pipeline.inference.generator import TrainedGenerator, TrainedImageGenerator
from pipeline.inference.step import Given, Window, forward_input, next_window
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.maps import Maps
from pipeline.maps.conditions.tensors import (
    foreground_from_maps,
    frames_to_tensor,
    maps_as_tensors,
)
from pipeline.maps.values import warn_if_clipped
from pipeline.params.extra_maps import INPUT
from pipeline.runtime.cuda_graphs import download_later, map_tensors
from pipeline.runtime.prefetch import read_ahead

FrameMaps = dict[str, Any]
"""The maps of one frame by name, as the stages store them. A stream may also have tensors."""

CHECKED_FRAMES = 16
"""The range of a stored input is checked in this many frames."""


@dataclass
class ShotState:
    """What the generator needs to continue a shot."""

    num_frames: int = 0
    first_frames: list[np.ndarray] = field(default_factory=list)
    """Those that were given, until the generator has taken over."""
    window: Window | None = None
    state: State = field(default_factory=lambda: State(None))
    is_compiled: bool | None = None
    """See `FrameMaker.prepare`. It passes to the later shots of a video. None if that is still open."""

    def move_to(self, device: torch.device) -> None:
        self.window, self.state = map_tensors(lambda x: x.to(device), (self.window, self.state))


def require_suitable(maps: Maps, generator: TrainedGenerator | TrainedImageGenerator, name: str) -> None:
    """Raises InputError if the generator cannot use these maps. Warns of an input outside its range."""
    if maps.kind != generator.kind:
        raise InputError(f"{name}: the maps are {maps.kind}, but the generator was trained on {generator.kind}")
    require_large_enough(maps.picture(0).shape, generator, name)
    for kind in generator.kind:
        if isinstance(kind, ExtraMapCondition) and kind.name == INPUT and kind.dtype != "uint8":
            stored = maps.files()[INPUT][INPUT]
            for t in np.unique(np.linspace(0, len(stored) - 1, CHECKED_FRAMES, dtype=int)).tolist():
                if warn_if_clipped(stored[t], kind, f"frame {t} of the input"):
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


@torch.inference_mode()
def generate(
    maker: FrameMaker,
    maps: Iterable[FrameMaps],
    first_frames: UInt8[np.ndarray, "t h w 3"] | None = None,
    *,
    shot: ShotState | None = None,
    seed: int = 0,
    pace: Pace = Pace(),  # noqa: B008  # it is frozen
) -> Iterator[Any]:
    """Yields the frames of a shot, as uint8 `h w 3`. All frames of models of maps come from this loop.

    `maps` has one item for each frame: see `read_frame_maps` and `Given`.

    `first_frames`: start with these `past_frames` frames instead of generated ones; there may be fewer if the whole
    video is shorter.
    `shot`: the state after the earlier frames of the shot. It is updated.
    `seed`: for a custom generator. Each frame of a shot has its own random numbers, so a resumed run repeats them.
    """
    shot = shot or ShotState()
    shot.move_to(maker.device)
    if first_frames is not None and len(first_frames):  # a network without past frames gets none
        shot.first_frames += list(first_frames)
        shot.state = maker.network.start(frames_to_tensor(np.stack(shot.first_frames))[None].to(maker.device))
    overlaps = maker.device.type == "cuda" and not pace.is_live
    tensors = map(partial(_pinned, device=maker.device) if overlaps else _as_tensors, maps)
    frames = _make_each(maker, tensors if pace.is_live else read_ahead(tensors), shot, seed, pace)
    if pace.keeps_on_device:
        yield from frames
    else:
        yield from _download_one_behind(frames) if overlaps else map(_as_array, frames)


def _make_each(maker: FrameMaker, video: Iterable[Given], shot: ShotState, seed: int, pace: Pace) -> Iterator[Tensor]:
    for t, maps in enumerate(video):
        given = {name: x.to(maker.device, non_blocking=maker.device.type == "cuda") for name, x in maps.items()}
        if t == 0:
            is_compiled = maker.prepare(given, pace, shot.is_compiled)
            shot.is_compiled = None if pace.is_live else is_compiled
        shot.num_frames += 1
        if shot.num_frames <= len(shot.first_frames):
            shot.window = next_window(maker.network, given, shot.window)
            yield torch.tensor(shot.first_frames[shot.num_frames - 1])  # a copy, which the caller may change
            continue
        rgb, shot.window, shot.state = maker(given, shot.window, shot.state, seed, shot.num_frames)
        shot.first_frames.clear()
        yield rgb


def _as_tensors(maps: FrameMaps) -> Given:
    """Instance ids are only compared with each other, so they need no copy to a wider type."""
    ids = maps.get("instance")
    is_stored = isinstance(ids, np.ndarray) and ids.dtype == np.uint16
    return maps_as_tensors(maps | {"instance": maps["instance"].view(np.int16)} if is_stored else maps)


def _pinned(maps: FrameMaps, device: torch.device) -> Given:
    with torch.cuda.device(device):  # a new thread would use the first GPU
        return {name: x.pin_memory() for name, x in _as_tensors(maps).items()}


def _as_array(rgb: UInt8[Tensor, "h w 3"]) -> UInt8[np.ndarray, "h w 3"]:
    if rgb.is_cuda or rgb.is_contiguous():
        return rgb.contiguous().cpu().numpy()
    return np.stack([channel.numpy() for channel in rgb.unbind(dim=-1)], axis=-1)  # faster than contiguous()


def _download_one_behind(frames: Iterable[Tensor]) -> Iterator[UInt8[np.ndarray, "h w 3"]]:
    """Waits for a frame only after the next one is launched, so that the GPU always has work."""
    waiting = deque[Callable[[], Tensor]]()
    for rgb in frames:
        waiting.append(download_later(rgb.contiguous()))
        if len(waiting) > 1:
            yield waiting.popleft()().numpy().copy()  # pinned memory is scarce
    yield from (wait().numpy().copy() for wait in waiting)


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
