"""pix2pixHD's generators, which make single images from maps (Wang et al., CVPR 2018)."""

from collections.abc import Callable
from functools import partial
from typing import Any

import torch
from einops import rearrange
from jaxtyping import Float
from torch import Tensor, nn

from models.blocks import Norm, checkpointed, decoder, encoder, head, initialize
from models.compilation import compilable
from models.frame_generator import FrameGenerator
from models.maps import halve_size, pad_to_multiple
from models.video_generator import Generated, State


class GlobalImageGenerator(nn.Module):
    """pix2pixHD's global generator. Height and width must be multiples of `2**downsamplings`."""

    def __init__(
        self, *, map_channels: int, width: int, downsamplings: int, blocks: int, norm: Norm = "instance"
    ) -> None:
        super().__init__()
        trunk = _trunk(map_channels, width=width, downsamplings=downsamplings, blocks=blocks, norm=norm)
        self.layers = nn.Sequential(*trunk, *head(width, 3, nn.Tanh()))
        initialize(self)

    @compilable
    def forward(self, maps: Float[Tensor, "b c h w"]) -> Float[Tensor, "b 3 h w"]:
        image: Tensor = self.layers(maps).float()
        return image


class LocalImageGenerator(nn.Module):
    """pix2pixHD's local enhancer: it runs a global generator at half the size, and refines its features.

    Height and width must be multiples of `2**(downsamplings + 1)`.
    """

    def __init__(
        self,
        *,
        map_channels: int,
        width: int,
        downsamplings: int,
        blocks: int,
        local_blocks: int,
        norm: Norm = "instance",
    ) -> None:
        super().__init__()
        self.trunk = _trunk(map_channels, width=2 * width, downsamplings=downsamplings, blocks=blocks, norm=norm)
        self.stem = encoder(map_channels, width=width, downsamplings=1, blocks=0, norm=norm)
        self.layers = nn.Sequential(
            *decoder(width=width, upsamplings=1, blocks=local_blocks, norm=norm), *head(width, 3, nn.Tanh())
        )
        initialize(self)

    @compilable
    def forward(self, maps: Float[Tensor, "b c h w"], only_finest: bool = False) -> Float[Tensor, "b 3 h w"]:
        """Generates an image. `only_finest`: do not train the global generator."""
        fine = self.stem(maps)
        with torch.set_grad_enabled(torch.is_grad_enabled() and not only_finest):
            coarse = self.trunk(halve_size(maps))
        image: Tensor = self.layers(fine + coarse).float()
        return image


def _trunk(map_channels: int, *, width: int, downsamplings: int, blocks: int, norm: Norm) -> nn.Sequential:
    """Builds the global generator without its output layer."""
    return nn.Sequential(
        *encoder(map_channels, width=width, downsamplings=downsamplings, blocks=blocks, norm=norm),
        *decoder(width=width, upsamplings=downsamplings, blocks=0, norm=norm),
    )


class FrameByFrame(FrameGenerator):
    """Generates each frame of a video alone, with an image generator."""

    each_alone = True
    is_replayable = True

    def __init__(
        self,
        *,
        map_channels: int,
        width: int,
        downsamplings: int,
        blocks: int,
        local_blocks: int,
        norm: Norm = "instance",
        scales: int = 1,
        checkpointing: bool = False,
    ) -> None:
        """Builds pix2pixHD's generator, whose global part has `width` channels at its full size.

        `local_blocks`: number of residual blocks of LocalImageGenerator; 0 = use GlobalImageGenerator.
        `scales`: with more than 1, the global part of LocalImageGenerator gets an output layer, so that phases with
        fewer scales can train it alone.
        """
        super().__init__()
        self.checkpointing = checkpointing
        self.multiple = 2 ** (downsamplings + (1 if local_blocks else 0))
        shared: dict[str, Any] = {
            "map_channels": map_channels,
            "downsamplings": downsamplings,
            "blocks": blocks,
            "norm": norm,
        }
        if local_blocks:
            # LocalImageGenerator doubles this number for its global part.
            self.network: nn.Module = LocalImageGenerator(width=width // 2, local_blocks=local_blocks, **shared)
        else:
            self.network = GlobalImageGenerator(width=width, **shared)
        self.global_head = head(width, 3, nn.Tanh()) if scales > 1 and local_blocks else None
        self.scales, self.has_enhancer = scales, bool(local_blocks)

    def is_global_alone(self, scales: int | None) -> bool:
        """Returns whether a phase with this many scales leaves out the local enhancer."""
        return self.has_enhancer and (scales or self.scales) < self.scales

    def forward(
        self,
        maps: Float[Tensor, "b t c h w"],
        foreground: Float[Tensor, "b t 1 h w"] | None = None,
        past: Float[Tensor, "b past 3 h w"] | State | None = None,
        *,
        scales: int | None = None,
        only_finest: bool = False,
        **_unused: Any,
    ) -> Generated:
        """Generates a frame for each of `maps`. See VideoGenerator for `scales` and `only_finest`."""
        height, width = maps.shape[-2:]
        network: Callable[[Tensor], Tensor] = self.network
        multiple = self.multiple
        if self.is_global_alone(scales):
            network = self._global_image
            multiple //= 2
        elif only_finest and self.has_enhancer:
            network = partial(self.network, only_finest=True)
        batch = pad_to_multiple(maps, multiple).flatten(0, 1)  # b*t c h w
        image = (checkpointed(network, batch) if self.checkpointing else network(batch)).float()
        frames = rearrange(image[..., :height, :width], "(b t) c h w -> b t c h w", t=maps.shape[1])
        return Generated.without_warping(frames)

    @compilable
    def _global_image(self, maps: Float[Tensor, "b c h w"]) -> Float[Tensor, "b 3 h w"]:
        assert self.global_head is not None
        image: Tensor = self.global_head(self.network.get_submodule("trunk")(maps))
        return image
