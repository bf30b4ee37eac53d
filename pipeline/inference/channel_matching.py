"""Gives the input channels of a fine-tuned generator the weights of the same classes and maps."""

from collections.abc import Sequence

import torch
from einops import rearrange
from jaxtyping import Float
from torch import Tensor

from pipeline.errors import format_names
from pipeline.io.palettes.class_names import closest_class
from pipeline.maps.conditions.maps import ChannelName, MapKind

MAP_ENCODERS = (".maps_encoder.", ".foreground.encoder.")
"""The parts of each scale whose first layer sees the maps."""


def first_layers(weights: dict[str, Tensor]) -> list[str]:
    """Returns the names of the weights that see the maps. `weights` must be in the order of a network's state."""
    first: dict[str, str] = {}
    for name, weight in weights.items():
        for encoder in MAP_ENCODERS:
            if encoder in name and weight.ndim == 4:
                first.setdefault(name.partition(encoder)[0] + encoder, name)
    return list(first.values())


def names_in(old_kind: MapKind, kind: MapKind) -> list[ChannelName]:
    """Returns the channel names of `kind`. A class that the old model lacks gets the name of its closest one."""
    old_names, names = old_kind.channel_names(), kind.channel_names()
    for id_, name in kind.palette.names().items() if kind.palette else ():  # the classes are the first channels
        if names[id_] not in old_names and old_kind.palette and (match := closest_class(name, old_kind.palette)):
            names[id_] = old_names[match.id]
    return names


def matched_layer(
    old: Float[Tensor, "out old_inputs h w"],
    fresh: Float[Tensor, "out inputs h w"],
    *,
    old_names: Sequence[ChannelName],
    names: Sequence[ChannelName],
    num_frames: int,
) -> Float[Tensor, "out inputs h w"]:
    """Returns `fresh`, with the weights of `old` for each channel that both have.

    A layer sees `num_frames` frames, and may see only the first channels of each.
    """
    old_by_frame, by_frame = (rearrange(x, "out (t c) h w -> out t c h w", t=num_frames) for x in (old, fresh))
    position = {name: number for number, name in enumerate(old_names[: old_by_frame.shape[2]])}
    channels = [
        old_by_frame[:, :, position[name]].to(fresh.dtype) if name in position else by_frame[:, :, number]
        for number, name in enumerate(names[: by_frame.shape[2]])
    ]
    return torch.stack(channels, dim=2).flatten(1, 2)


def describe_matching(old_names: Sequence[ChannelName], names: Sequence[ChannelName]) -> str:
    """Returns which channels start fresh, and which old ones are left over. Empty if there are none."""
    parts = []
    if new := _only_in(names, old_names):
        parts.append(f"these classes and maps are new, and start with random weights: {new}")
    if unused := _only_in(old_names, names):
        parts.append(f"those of the initial model that are not used: {unused}")
    return "; ".join(parts)


def describe_positions(old_names: Sequence[ChannelName], names: Sequence[ChannelName]) -> str:
    """Returns the channels that get the weights of another name if they are loaded by position."""
    pairs = dict.fromkeys((old, new) for (old, _), (new, _) in zip(old_names, names, strict=True) if old != new)
    return format_names([f"{new} gets the weights of {old}" for old, new in pairs], most=3)


def _only_in(names: Sequence[ChannelName], others: Sequence[ChannelName]) -> str:
    return format_names([*dict.fromkeys(name for name, number in names if (name, number) not in others)], most=40)
