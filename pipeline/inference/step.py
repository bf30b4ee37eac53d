"""Generates the next frame of a video from its maps and the state of the generator.

The stage `synthesize`, the commands, `vid2vid play` and exported models all take this step.
"""

from collections.abc import Mapping
from typing import Any

import torch
import torch.nn.functional as F
from jaxtyping import Float, UInt8
from torch import Tensor

from models.compilation import compilable
from models.refiner import RefinedGenerator, Refiner, TwoScaleMaps
from models.video_generator import State
from pipeline.inference.appearances import from_table
from pipeline.inference.references import GUIDANCE, PREFIX, UNWARPED, UNWARPED_MAPS
from pipeline.maps.conditions.maps import MapKind
from pipeline.maps.conditions.tensors import coarse_input, foreground_from_maps, network_input

Window = dict[str, Tensor]
"""The maps of successive frames by name, as the stages store them."""
Given = dict[str, Tensor]
"""The maps of one frame. A generator may also need a reference (see references.py), OPTICAL_FLOW or LOOKS."""
OPTICAL_FLOW = "step/optical_flow"
"""To the frame before, in pixels, if the generator `sees_real_flow`."""
LOOKS = "step/looks"
"""One of `appearance_tables`, in place of the map `appearance`."""


@compilable
def advance(
    network: Any, kind: MapKind, given: Given, window: Window | None, state: State
) -> tuple[UInt8[Tensor, "h w 3"], Window, State]:
    """Generates the next frame. From the second frame of a shot on, all its arguments and results keep their shapes."""
    window = next_window(network, given, window)
    seen, guidance = dict(window), {}
    if LOOKS in given:
        seen["appearance"] = from_table(given[LOOKS], window["label"], window.get("instance", 0))
    if network.takes_reference:
        guidance["guidance"] = given[GUIDANCE].movedim(-1, 0)[None] / 255
    if network.takes_unwarped and UNWARPED in given:
        guidance["reference"] = unwarped_input(given, kind)[None]
    rgb, state = step(network, kind, seen, state, given.get(OPTICAL_FLOW), **guidance)
    return rgb, window, state


def next_window(network: Any, given: Mapping[str, Tensor], past: Mapping[str, Tensor] | None) -> Window:
    """Returns what the generator sees: the `past_frames` last maps of `past`, then the `given` ones.

    The first frame has no past, so its own maps are repeated. With `each_alone`, this is done for every frame.
    """
    maps = {name: now for name, now in given.items() if not name.startswith((PREFIX, OPTICAL_FLOW, LOOKS))}
    if past is None or network.each_alone or not network.past_frames:
        return {name: now[None].repeat(network.past_frames + 1, *[1] * now.ndim) for name, now in maps.items()}
    return {name: torch.cat([past[name][-network.past_frames :], now[None]]) for name, now in maps.items()}


def step(
    network: Any,
    kind: MapKind,
    window: Window,
    state: State,
    optical_flow: Float[Tensor, "h w 2"] | None = None,
    **guidance: Tensor,
) -> tuple[UInt8[Tensor, "h w 3"], State]:
    """Generates the last frame of the window.

    `optical_flow` leads to the frame before, if the network `sees_real_flow`.
    A network that `takes_reference` needs the keyword `guidance`, and one that `takes_unwarped` also `reference`.
    """
    maps: Tensor | TwoScaleMaps
    if isinstance(network, RefinedGenerator):
        size = _size(window)
        channels = None if network.coarse is None else coarse_input(window, kind, network.factor(size))[None]
        fine = None if network.refiner is None else _refiner_input(network.refiner, kind, window)
        maps = TwoScaleMaps(size, channels, fine)
    else:
        maps = channels = network_input(window, kind)[None]
    foreground = foreground_from_maps(channels[:, -1], kind) if network.foreground and channels is not None else None
    motion = [] if optical_flow is None else [optical_flow.movedim(-1, 0)[None].float()]
    frame, state = network.step(maps, foreground, state, *motion, **guidance)
    return (frame.image[0].float() + 1).mul_(127.5).round_().clamp_(0, 255).to(torch.uint8).movedim(0, -1), state


def unwarped_input(tensors: Mapping[str, Tensor], kind: MapKind) -> Float[Tensor, "*b c h w"]:
    """Returns the colours of the unwarped reference in [-1, 1], followed by the channels of its maps."""
    maps = {condition.name: tensors[UNWARPED_MAPS + condition.name] for condition in kind}
    return torch.cat([tensors[UNWARPED].movedim(-1, -3) / 127.5 - 1, network_input(maps, kind)], dim=-3)


def forward_input(network: Any, kind: MapKind, window: Window) -> Float[Tensor, "t c h w"]:
    """Returns the maps for `network.forward`, which generates several frames at once.

    A RefinedGenerator averages them. Each coarse pixel is therefore repeated, so that classes are not mixed.
    """
    if not isinstance(network, RefinedGenerator) or kind.is_averaged:
        return network_input(window, kind)
    height, width = _size(window)
    factor = network.factor((height, width))
    return F.interpolate(coarse_input(window, kind, factor), scale_factor=float(factor))[..., :height, :width]


def _refiner_input(refiner: Refiner, kind: MapKind, window: Window) -> Float[Tensor, "1 2 c h w"]:
    last_two = {condition.name: window[condition.name][None, -2:] for condition in kind}
    for condition in kind:
        if condition.encoding == "values":  # all later operations are faster if each channel is contiguous
            last_two[condition.name] = last_two[condition.name].movedim(-1, 2).contiguous().movedim(2, -1)
    label = last_two["label"] if kind.palette else None
    if label is not None and kind.only:
        return refiner.encode(torch.empty(1, 2, 0, *_size(window), device=label.device), label)
    return refiner.encode(network_input(last_two, kind.without_labels()), label)


def _size(window: Window) -> tuple[int, ...]:
    return tuple(next(iter(window.values())).shape[1:3])
