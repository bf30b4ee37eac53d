"""Turns the weights of a trained `unet` generator into those of a `slim` one.

A short training then makes it nearly as good.
"""

from collections.abc import Iterator, Mapping

import torch
from einops import rearrange
from jaxtyping import Float
from torch import Tensor


def slim_weights(unet: Mapping[str, Tensor], slim: Mapping[str, Tensor]) -> dict[str, Tensor]:
    """Returns the weights of `unet` in the shapes of `slim`.

    `slim` are the weights of a new generator.

    The result keeps those that predict motion, at the scales that `unet` has.
    """
    scales = {tuple(name.split(".")[:2]) for name in unet}  # names begin with `scales.NUMBER`
    motion = {
        name: weight for name, weight in slim.items() if ".motion." in name and tuple(name.split(".")[:2]) in scales
    }
    return {**motion, **dict(_convert_weights(unet, slim))}


def _convert_weights(unet: Mapping[str, Tensor], slim: Mapping[str, Tensor]) -> Iterator[tuple[str, Tensor]]:
    for name, weight in unet.items():
        layer, _, kind = name.rpartition(".")
        before, _, up = layer.removesuffix(".0").partition(".ups.")
        narrow, wide = (f"{before}.narrow.{up}", layer) if up else (f"{layer}.0", f"{layer}.1")
        if ".motion." in name:
            continue  # its features came from a decoder that a slim generator does not have
        if f"{narrow}.{kind}" not in slim:
            if name in slim or ".past_encoder." not in name:  # slim generators have no residual blocks there
                yield name, weight
        elif kind == "bias":
            yield f"{narrow}.bias", slim[f"{narrow}.bias"]
            yield f"{wide}.bias", weight
        else:
            channels = len(slim[f"{narrow}.weight"])
            upsampled, skipped = weight.tensor_split([2 * channels if up else weight.shape[1]], dim=1)
            first, second = factorize(upsampled, channels)
            yield f"{narrow}.weight", first
            yield f"{wide}.weight", torch.cat([second, skipped], dim=1)


def factorize(
    weight: Float[Tensor, "out inputs h w"], channels: int
) -> tuple[Float[Tensor, "{channels} inputs 1 1"], Float[Tensor, "out {channels} h w"]]:
    """Returns two convolutions that together do nearly the same as `weight`, with `channels` channels between them."""
    u, sizes, v = torch.linalg.svd(rearrange(weight.float(), "out inputs h w -> (out h w) inputs"), full_matrices=False)
    root = sizes[:channels].sqrt()
    second = rearrange(u[:, :channels] * root, "(out h w) c -> out c h w", out=len(weight), h=weight.shape[2])
    return (root[:, None] * v[:channels])[..., None, None], second.contiguous()
