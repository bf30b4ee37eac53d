"""Generate videos from maps: frame by frame, so that memory does not grow with the length, or as a continuation of real frames."""

from collections import deque
from collections.abc import Iterable, Iterator
from itertools import repeat

import numpy as np
import torch
from jaxtyping import Float, Float16, UInt8
from torch import Tensor

from models.video_generator import Generated, State
from pipeline.conditions.maps import Maps
from pipeline.conditions.tensors import foreground_of, frames_to_tensor, maps_as_tensors, maps_to_tensor, network_input, tensor_to_frames
from pipeline.errors import InputError
from pipeline.prefetch import ahead
from pipeline.trained.generator import TrainedGenerator, TrainedImageGenerator
from pipeline.trained.looks import Looks


def frames_to_generate(maps: Maps, generator: TrainedGenerator, name: str) -> range:
    """Returns the longest part of a clip without a missing face or person. `name` is for error messages."""
    require_suitable(maps, generator, name)
    return maps.usable_frames(len(maps))


def require_suitable(maps: Maps, generator: TrainedGenerator | TrainedImageGenerator, name: str) -> None:
    """Raises InputError if the generator cannot use these maps."""
    if maps.kind != generator.kind:
        raise InputError(f"{name}: the maps are {maps.kind}, but the generator was trained on {generator.kind}")
    height, width, _ = maps.picture(0).shape
    if min(height, width) <= generator.network.multiple:
        raise InputError(f"{name}: {width}x{height} is too small; the generator needs more than {generator.network.multiple} pixels a side")


def read_one_by_one(maps: Maps, frames: range, generator: TrainedGenerator, seed: int = 0) -> Iterator[dict[str, Tensor]]:
    """Yields the maps of each frame as tensors: `label`, `instance_edge`, `edge` or `pose`, whichever the generator needs.

    `seed` changes the looks of things, if the generator was trained with `train.appearance`.
    """
    looks = None
    if generator.mixtures:
        stored = (maps.read([t]) for t in frames)
        looks = Looks.sample(generator.mixtures, ((one["label"][0], one["instance"][0]) for one in stored), seed)
    for t in frames:
        yield with_looks(maps.read([t]), looks)


def with_looks(maps: dict[str, np.ndarray], looks: Looks | None) -> dict[str, Tensor]:
    """Converts the maps of one or more frames, and adds the features of their instances."""
    return maps_as_tensors(maps) | ({"appearance": looks.of(maps["label"], maps["instance"])} if looks else {})


@torch.inference_mode()
def generate_first_frames(generator: TrainedImageGenerator, maps: Maps, frames: range, device: str) -> UInt8[np.ndarray, "t h w 3"]:
    """Generates the first frames of a video with the image generator, which makes each frame from its own maps."""
    require_suitable(maps, generator, "image generator")
    return tensor_to_frames(generator.network(maps_to_tensor(maps, frames).to(device)[None]).image[0])


@torch.inference_mode()
def generate(
    generator: TrainedGenerator,
    maps: Iterable[dict[str, Tensor]],
    device: str,
    first_frames: UInt8[np.ndarray, "t h w 3"] | None = None,
    optical_flow: Iterable[Float16[np.ndarray, "h w 2"]] | None = None,
) -> Iterator[UInt8[np.ndarray, "h w 3"]]:
    """Yields the frames of a video. `maps` has one item for each frame: see `read_one_by_one`.

    `first_frames`: start with these `past_frames` frames instead of generated ones; there may be fewer if the whole video is shorter.
    `optical_flow`: from each frame to the one before, in pixels, if the generator `sees_real_flow`.
    """
    network, given = generator.network, [] if first_frames is None else list(first_frames)
    state = network.start(frames_to_tensor(np.stack(given))[None].to(device)) if given else State(None)
    window = deque[Tensor](maxlen=network.past_frames + 1)  # the generator sees the maps of the previous frames, too
    faster = device == "cuda" and torch.cuda.is_bf16_supported(including_emulation=False)
    motions = repeat(None) if optical_flow is None else optical_flow
    for t, (stored, motion) in enumerate(zip(ahead(maps), motions, strict=False)):
        now = network_input({name: values.to(device) for name, values in stored.items()}, generator.kind)
        # The first frame has no previous maps, so its own are repeated. With `each_alone`, this is done for every frame.
        window.extend([now] * (network.past_frames + 1 if t == 0 or network.each_alone else 1))
        if t < len(given):
            yield given[t]
            continue
        inputs = [torch.stack(list(window), dim=1), foreground_of(now, generator.kind) if network.foreground else None, state]
        if motion is not None:
            inputs.append(torch.from_numpy(motion).movedim(-1, 0)[None].float().to(device))
        with torch.autocast(device, torch.bfloat16, enabled=faster):
            frame, state = network.step(*inputs)
        yield tensor_to_frames(frame.image)[0]


@torch.inference_mode()
def predict_frames(generator: TrainedGenerator, rgb: UInt8[np.ndarray, "seen h w 3"], maps: Float[Tensor, "seen_and_t c h w"]) -> Generated:
    """Generates the frames after `rgb`. `maps` are those of `rgb` and of the new frames."""
    network = generator.network
    inputs = maps[None, len(rgb) - network.past_frames :].to(next(network.parameters()).device)
    past = frames_to_tensor(rgb[-network.past_frames :])[None].to(inputs.device)
    generated: Generated = network(inputs, foreground_of(inputs, generator.kind) if network.foreground else None, past)
    return generated


def append_predicted_maps(
    predictor: TrainedGenerator, rgb: UInt8[np.ndarray, "seen h w 3"], maps: Float[Tensor, "seen c h w"], num_frames: int
) -> Float[Tensor, "seen_and_t c h w"]:
    """Adds the predicted maps of the next frames to `maps`."""
    predicted = predict_frames(predictor, rgb, append_empty_maps(maps, num_frames)).maps
    assert predicted is not None
    return torch.cat([maps, predicted[0].cpu()])


def append_empty_maps(maps: Float[Tensor, "seen c h w"], num_frames: int) -> Float[Tensor, "seen_and_t c h w"]:
    """For networks that do not see the maps of the frames that they predict."""
    return torch.cat([maps, maps.new_zeros(num_frames, *maps.shape[1:])])
