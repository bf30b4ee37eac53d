"""Generates the next frame of a video from its maps and the state of the generator.

The stage `synthesize`, the commands, `vid2vid play` and exported models all take this step.
"""

from collections.abc import Mapping
from typing import Any

import torch
from jaxtyping import Float, UInt8
from torch import Tensor

from models.video_generator import State
from pipeline.conditions.maps import MapKind
from pipeline.conditions.tensors import foreground_from_maps, network_input

Window = dict[str, Tensor]
"""The maps of successive frames by name, as the stages store them."""


def next_window(network: Any, maps: Mapping[str, Tensor], past: Mapping[str, Tensor] | None) -> Window:
    """Returns what the generator sees: the `past_frames` last maps of `past`, then `maps`, those of the new frame.

    The first frame has no past, so its own maps are repeated. With `each_alone`, this is done for every frame.
    """
    if past is None or network.each_alone or not network.past_frames:
        return {name: now[None].repeat(network.past_frames + 1, *[1] * now.ndim) for name, now in maps.items()}
    return {name: torch.cat([past[name][-network.past_frames :], now[None]]) for name, now in maps.items()}


def step(
    network: Any, kind: MapKind, window: Window, state: State, optical_flow: Float[Tensor, "h w 2"] | None = None
) -> tuple[UInt8[Tensor, "h w 3"], State]:
    """Generates the last frame of the window.

    `optical_flow` leads to the frame before, if the network `sees_real_flow`.
    """
    channels = network_input(window, kind)
    foreground = foreground_from_maps(channels[-1:], kind) if network.foreground else None
    motion = [] if optical_flow is None else [optical_flow.movedim(-1, 0)[None].float()]
    frame, state = network.step(channels[None], foreground, state, *motion)
    return ((frame.image[0].float() + 1) * 127.5).round().clamp(0, 255).to(torch.uint8).movedim(0, -1), state
