"""The frames with which a shot begins, if the generator does not begin it by itself."""

from collections.abc import Callable
from dataclasses import dataclass

import numpy as np
import torch
from jaxtyping import UInt8

from pipeline.inference.generate import FrameMaps, require_large_enough
from pipeline.inference.generator import TrainedImageGenerator
from pipeline.inference.step import forward_input
from pipeline.maps.conditions.tensors import maps_as_tensors, tensor_to_frames

FirstFrames = Callable[[list[FrameMaps]], UInt8[np.ndarray, "t h w 3"]]
"""Takes the first maps of a shot, and returns a frame for each."""


def real_frames(frames: np.ndarray) -> FirstFrames:
    return lambda maps: frames[: len(maps)]


@dataclass(frozen=True)
class SingleFrames:
    """Makes each first frame from its own maps, with an image generator."""

    generator: TrainedImageGenerator

    @torch.inference_mode()
    def __call__(self, maps: list[FrameMaps]) -> UInt8[np.ndarray, "t h w 3"]:
        network, kind = self.generator.network, self.generator.kind
        tensors = [*map(maps_as_tensors, maps)]
        stacked = {condition.name: torch.stack([one[condition.name] for one in tensors]) for condition in kind}
        require_large_enough(tuple(next(iter(stacked.values())).shape[1:]), self.generator, "image generator")
        channels = forward_input(network, kind, stacked)
        return tensor_to_frames(network(channels.to(next(network.parameters()).device)[None]).image[0])
