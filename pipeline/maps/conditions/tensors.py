"""Convert frames and maps between stored arrays and the networks' tensors."""

from collections.abc import Mapping
from itertools import product

import numpy as np
import torch
from jaxtyping import Bool, Float, UInt8
from torch import Tensor

from models.maps import dilate, foreground_mask, instance_edges, one_hot
from models.refiner import downscale, subsample
from pipeline.io.palettes import VOID
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.maps import MapKind

AROUND_BODY = 0.1
"""Pixels up to this distance from the lines of a pose are foreground. It is a fraction of the frame's height."""


def frames_to_tensor(rgb: UInt8[np.ndarray, "*t h w 3"]) -> Float[Tensor, "*t 3 h w"]:
    """Scales colours from 0..255 to -1..1."""
    return torch.from_numpy(rgb).movedim(-1, -3).float() / 127.5 - 1


def tensor_to_frames(image: Float[Tensor, "*t 3 h w"]) -> UInt8[np.ndarray, "*t h w 3"]:
    """Scales colours from -1..1 to 0..255. Values outside are clamped."""
    levels = ((image.detach().float().cpu() + 1) * 127.5).round().clamp(0, 255)
    return levels.to(torch.uint8).movedim(-3, -1).contiguous().numpy()


def maps_as_tensors(maps: Mapping[str, np.ndarray | Tensor]) -> dict[str, Tensor]:
    """Converts what `Maps.read` returns. torch has few operations for uint16, so such ids become int32."""
    return {name: x if isinstance(x, Tensor) else _as_tensor(x) for name, x in maps.items()}


def _as_tensor(values: np.ndarray) -> Tensor:
    return torch.from_numpy(values.astype(np.int32) if values.dtype == np.uint16 else values)


def network_input(maps: Mapping[str, Tensor], kind: MapKind) -> Float[Tensor, "*t c h w"]:
    """Returns the networks' input, from 0 to 1. `maps` are those of `maps_as_tensors`.
    They are much smaller, so copy them to the device.

    With `train.appearance`, they include `appearance`: the features or the colour of each pixel (t features h w).
    """
    marked, drawn = _byte_channels(maps, kind)
    # Bytes are joined faster than numbers. A CPU converts them to floats several times faster than booleans.
    groups = [torch.cat(marked, dim=-3).to(torch.uint8).float()] if marked else []
    groups += [levels / 255 for levels in drawn]
    groups += _extra_map_channels(maps, kind)
    if "appearance" in maps:
        groups.append(maps["appearance"])
    is_ready = len(groups) == 1 and groups[0].is_contiguous()
    return groups[0] if is_ready else torch.cat(groups, dim=-3)


def coarse_input(maps: Mapping[str, Tensor], kind: MapKind, factor: int) -> Float[Tensor, "t c h w"]:
    """Returns `network_input` with height and width divided by `factor`, for the generator before a refiner."""
    channels = []
    for condition in kind:
        values, averaged = maps[condition.name], condition.averaged_channels
        if averaged:
            first = {condition.name: values[..., :averaged]}
            channels.append(_downscale(network_input(first, MapKind(condition)), factor))
        if averaged < condition.channels:
            centres = {condition.name: subsample(values, factor)}
            channels.append(network_input(centres, MapKind(condition))[:, averaged:])
    if "appearance" in maps:
        channels.append(subsample(maps["appearance"].movedim(1, -1), factor).movedim(-1, 1))
    return torch.cat(channels, dim=1)


def _downscale(x: Float[Tensor, "t c h w"], factor: int) -> Float[Tensor, "t c _ _"]:
    """Returns exactly the values of `downscale`. On a CPU, adding slices is several times faster than its pooling."""
    if not _is_eager_on_cpu(x) or x.dtype != torch.float32 or x.shape[-2] % factor or x.shape[-1] % factor:
        return downscale(x, factor)
    total = torch.zeros_like(x[..., ::factor, ::factor])
    for row, column in product(range(factor), repeat=2):
        total += x[..., row::factor, column::factor]
    return total.div_(factor**2)


def window_input(maps: Mapping[str, Tensor], kind: MapKind) -> Float[Tensor, "b t c h w"]:
    """Returns the values of `network_input`, stored in the order b h w t c.

    The generator can then join frames without transposing them.
    """
    if kind.has(ExtraMapCondition):  # bytes cannot hold them
        channels = network_input(maps, kind)
        reordered = channels.flatten(1, 2).to(torch.get_default_dtype(), memory_format=torch.channels_last)
        return reordered.view(channels.shape)
    marked, drawn = _byte_channels(maps, kind)
    # bytes are reordered faster than numbers
    joined = torch.cat([*(mask.to(torch.uint8) * 255 for mask in marked), *drawn], dim=2)
    reordered = joined.flatten(1, 2).to(torch.get_default_dtype(), memory_format=torch.channels_last)
    return reordered.div_(255).view(joined.shape)


def _byte_channels(
    maps: Mapping[str, Tensor], kind: MapKind
) -> tuple[list[Bool[Tensor, "*t _ h w"]], list[UInt8[Tensor, "*t _ h w"]]]:
    """Returns the channels that mark classes and borders, and those with levels from 0 to 255, which follow them."""
    marked = [
        _one_hot(maps[condition.name], condition.channels) for condition in kind if condition.encoding == "classes"
    ]
    marked += [instance_edges(maps[condition.name]) for condition in kind if condition.encoding == "borders"]
    return marked, [
        maps[condition.name].movedim(-1, -3).contiguous() for condition in kind if condition.encoding == "levels"
    ]


def _one_hot(label: UInt8[Tensor, "*t h w"], num_labels: int) -> Bool[Tensor, "*t _ h w"]:
    """Returns the values of `one_hot`. On a CPU, a comparison is vectorized only if it writes bytes."""
    if not _is_eager_on_cpu(label):
        return one_hot(label, num_labels)
    ids = torch.arange(num_labels, dtype=torch.uint8, device=label.device)
    return torch.eq(label.unsqueeze(-3), ids[:, None, None], out=ids.new_empty(0)).view(torch.bool)


def _is_eager_on_cpu(x: Tensor) -> bool:
    """Returns False on a GPU, and while a graph is compiled or exported."""
    return x.is_cpu and not torch.compiler.is_compiling()


def _extra_map_channels(maps: Mapping[str, Tensor], kind: MapKind) -> list[Float[Tensor, "*t _ h w"]]:
    """Returns the channels of the extra maps, each scaled to 0..1 by its range."""
    return [
        _levels(maps[condition.name], condition).movedim(-1, -3)
        for condition in kind
        if isinstance(condition, ExtraMapCondition)
    ]


def _levels(values: Tensor, condition: ExtraMapCondition) -> Tensor:
    if values.is_floating_point() or condition.inverse or condition.reverse:
        return condition.levels(values, torch.where)
    # Integers are never unknown, so they are scaled in place, which is several times faster.
    return values.float().sub_(condition.low).div_(condition.high - condition.low).clamp_(0, 1)


def foreground_from_maps(maps: Float[Tensor, "*t c h w"], kind: MapKind) -> Float[Tensor, "*t 1 h w"] | None:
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
    split = np.split(maps.detach().float().cpu().numpy(), np.cumsum([condition.channels for condition in kind]))
    stored = {}
    for condition, channels in zip(kind, split, strict=False):  # the last channels are the features of an encoder
        if condition.encoding == "classes":
            stored[condition.name] = np.where(channels.max(axis=0) > 0, channels.argmax(axis=0), VOID).astype(np.uint8)
        elif condition.encoding == "levels":
            stored[condition.name] = np.round(channels * 255).astype(np.uint8).transpose(1, 2, 0)
        elif isinstance(condition, ExtraMapCondition):
            stored[condition.name] = condition.values(channels.transpose(1, 2, 0))
    return kind.draw(stored)
