"""Convert frames and maps between stored arrays and the networks' tensors."""

from collections.abc import Mapping, Sequence

import numpy as np
import torch
from jaxtyping import Bool, Float, UInt8
from torch import Tensor

from models.maps import dilate, foreground_mask, instance_edges, one_hot
from pipeline.conditions.extra import ExtraMapCondition
from pipeline.conditions.maps import MapKind, Maps
from pipeline.io.palettes import VOID

AROUND_BODY = 0.1
"""Pixels up to this distance from the lines of a pose are foreground. It is a fraction of the frame's height."""


def frames_to_tensor(rgb: UInt8[np.ndarray, "*t h w 3"]) -> Float[Tensor, "*t 3 h w"]:
    """Scales colours from 0..255 to -1..1."""
    return torch.from_numpy(rgb).movedim(-1, -3).float() / 127.5 - 1


def tensor_to_frames(image: Float[Tensor, "*t 3 h w"]) -> UInt8[np.ndarray, "*t h w 3"]:
    """Scales colours from -1..1 to 0..255. Values outside are clamped."""
    return (
        ((image.detach().float().cpu() + 1) * 127.5)
        .round()
        .clamp(0, 255)
        .to(torch.uint8)
        .movedim(-3, -1)
        .contiguous()
        .numpy()
    )


def maps_as_tensors(maps: Mapping[str, np.ndarray]) -> dict[str, Tensor]:
    """Converts what `Maps.read` returns. torch has few operations for uint16, so such ids become int32."""
    return {
        name: torch.from_numpy(values.astype(np.int32) if values.dtype == np.uint16 else values)
        for name, values in maps.items()
    }


def network_input(maps: Mapping[str, Tensor], kind: MapKind) -> Float[Tensor, "*t c h w"]:
    """Returns the networks' input, from 0 to 1. `maps` are those of `maps_as_tensors`.
    They are much smaller, so copy them to the device.

    Generators with an encoder also need `appearance`: the features of the instance at each pixel (t features h w).
    """
    marked, drawn = _channels(maps, kind)
    parts = [torch.cat(marked, dim=-3).float()] if marked else []  # bytes are joined faster than numbers
    parts += [part / 255 for part in drawn]
    parts += _scaled(maps, kind)
    parts += [maps["appearance"]] if "appearance" in maps else []
    return torch.cat(parts, dim=-3)


def window_input(maps: Mapping[str, Tensor], kind: MapKind) -> Float[Tensor, "b t c h w"]:
    """Returns the values of `network_input`, stored in the order b h w t c.

    The generator can then join frames without transposing them.
    """
    if kind.has(ExtraMapCondition):  # bytes cannot hold them
        channels = network_input(maps, kind)
        reordered = channels.flatten(1, 2).to(torch.get_default_dtype(), memory_format=torch.channels_last)
        return reordered.view(channels.shape)
    marked, drawn = _channels(maps, kind)
    # bytes are reordered faster than numbers
    joined = torch.cat([*(part.to(torch.uint8) * 255 for part in marked), *drawn], dim=2)
    return (
        joined.flatten(1, 2)
        .to(torch.get_default_dtype(), memory_format=torch.channels_last)
        .div_(255)
        .view(joined.shape)
    )


def _channels(
    maps: Mapping[str, Tensor], kind: MapKind
) -> tuple[list[Bool[Tensor, "*t _ h w"]], list[UInt8[Tensor, "*t _ h w"]]]:
    """Returns the channels that mark classes and borders, and those with levels from 0 to 255, which follow them."""
    marked = [one_hot(maps[one.name], one.channels) for one in kind if one.encoding == "classes"]
    marked += [instance_edges(maps[one.name]) for one in kind if one.encoding == "borders"]
    return marked, [maps[one.name].movedim(-1, -3).contiguous() for one in kind if one.encoding == "levels"]


def _scaled(maps: Mapping[str, Tensor], kind: MapKind) -> list[Float[Tensor, "*t _ h w"]]:
    """Returns the channels of the extra maps."""
    return [
        one.levels(maps[one.name], torch.where).movedim(-1, -3) for one in kind if isinstance(one, ExtraMapCondition)
    ]


def maps_to_tensor(maps: Maps, frames: Sequence[int], kind: MapKind | None = None) -> Float[Tensor, "t c h w"]:
    """Returns the networks' input for these frames of a clip. `kind`: that of the model, for maps of a new video."""
    return network_input(maps_as_tensors(maps.read(frames)), kind or maps.kind)


def foreground_of(maps: Float[Tensor, "*t c h w"], kind: MapKind) -> Float[Tensor, "*t 1 h w"] | None:
    """Returns 1 on the palette's foreground classes, or near the people of poses, and 0 elsewhere.

    None if there are neither.
    """
    if kind.palette and kind.palette.foreground:
        return foreground_mask(maps, kind.palette.foreground)
    if not kind.body_channels:
        return None
    drawn = maps[..., : kind.body_channels, :, :].amax(dim=-3, keepdim=True)
    return dilate((drawn > 0).float(), round(maps.shape[-2] * AROUND_BODY))


def maps_to_picture(maps: Float[Tensor, "c h w"], kind: MapKind) -> UInt8[np.ndarray, "h w 3"]:
    """Draws the networks' input as `Maps.picture` draws the stored maps."""
    split = np.split(maps.detach().float().cpu().numpy(), np.cumsum([one.channels for one in kind]))
    parts = {}
    for one, part in zip(kind, split, strict=False):  # the last part has the features of an encoder
        if one.encoding == "classes":
            parts[one.name] = np.where(part.max(axis=0) > 0, part.argmax(axis=0), VOID).astype(np.uint8)
        elif one.encoding == "levels":
            parts[one.name] = np.round(part * 255).astype(np.uint8).transpose(1, 2, 0)
        elif isinstance(one, ExtraMapCondition):
            parts[one.name] = one.values(part.transpose(1, 2, 0))
    return kind.draw(parts)
